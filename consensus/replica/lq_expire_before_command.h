/* Decides which EXPIRE commands the leader puts before a client command. They ensure that the
 * client command never sees a lease that has ended by the timestamp of its log entry.
 *
 * The leader's lock table does not reflect the entries in flight (appended but not yet applied), so
 * it can be wrong in two ways:
 *
 * - A lease that looks expired may have been renewed, released or expired by an entry in flight.
 * - An entry in flight may grant or shorten a lease, and that lease may already have ended. This
 *   can happen only after the entry has been in flight for LQ_LEASE_MIN_MS, the shortest lease.
 *
 * From feature level 3 on, one EXPIRE ends all expired leases on its key, regardless of the token
 * that it names. That covers both cases.
 *
 * Below level 3, an EXPIRE ends only the lease of the token that it names, and only if that lease
 * has expired. The leader therefore adds one EXPIRE for every token that looks expired. This is not
 * enough if there are too many such tokens, or in the second case above. The client command then
 * waits until all entries are applied and the table is up to date. */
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
