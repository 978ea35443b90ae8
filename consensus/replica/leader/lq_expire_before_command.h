/* Decides which EXPIRE commands the leader puts before a client command. The goal is that a client
 * command never sees an expired lease. A lease counts as expired if it has ended by the timestamp
 * of the command's log entry.
 *
 * The leader's lock table does not reflect the entries in flight (appended but not yet applied).
 * The table can therefore be wrong in two ways:
 * 1. A lease looks expired, but an entry in flight has already renewed, released or expired it.
 * 2. An entry in flight grants or shortens a lease, and that lease has already ended. This requires
 *    the entry to have been in flight for at least LQ_LEASE_MIN_MS, the shortest lease.
 *
 * From feature level 3 on, one EXPIRE ends all expired leases on its key, whichever token it names.
 * That covers both cases.
 *
 * Below level 3, an EXPIRE affects only the lease of the token that it names, and has no effect if
 * that lease has not expired. The leader therefore adds one EXPIRE for every token that looks
 * expired. This method fails in case 2, and also if too many tokens look expired. The client
 * command then waits until all entries are applied and the table is up to date. */
#ifndef LQ_EXPIRE_BEFORE_COMMAND_H
#define LQ_EXPIRE_BEFORE_COMMAND_H

#include "lq_command.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_replica;

/* What the leader knows about leases while it builds one entry. */
struct lq_expiry {
    const struct lq_table *table;
    uint64_t time_ms;   /* the entry's timestamp */
    bool is_exact;      /* no commands are in flight */
    bool is_any_due;    /* the table has an expired lease */
    bool is_any_unseen; /* an unapplied entry may grant or renew a lease that has already ended */
};

struct lq_expiry lq_expiry_at(const struct lq_replica *replica, uint64_t time_ms);

/* Returns whether no command in this entry needs an EXPIRE. */
static inline bool lq_expiry_is_idle(const struct lq_expiry *expiry)
{
    return !expiry->is_any_due && !expiry->is_any_unseen;
}

/* Lists in `ret_expired` the tokens that need an EXPIRE command ahead of `command`, at most `max`
 * of them (`max` >= 1). Token 0 stands for a lease that is not in the table yet. Returns false if
 * the command must wait until all entries in flight are applied. */
bool lq_expiry_plan(const struct lq_expiry *expiry, const struct lq_command *command, size_t max,
                    struct lq_expired *ret_expired);

#endif
