/* Which EXPIRE commands the leader puts ahead of a client's command, so that the command meets no
 * lease that is over at the entry's stamp.
 *
 * The leader's table lacks the entries in flight, and these can make it wrong in two ways:
 *   - A lease that looks expired may have been renewed, released or expired by them.
 *   - A lease that they grant or shorten may be over already. No lease is shorter than
 *     LQ_LEASE_MIN_MS, so this takes an entry that has been in flight for at least that long.
 *
 * From level 3 on, one EXPIRE ends all expired leases of its key, whatever token it names. That covers
 * both cases. Below level 3, an EXPIRE does nothing unless the lease of its own token is over. So the
 * leader names every token that looks expired. If there are too many, or in the second case, the
 * command waits until nothing is in flight and the table is exact. */
#ifndef LQ_EXPIRY_H
#define LQ_EXPIRY_H

#include "lq_command.h"
#include "lq_table.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_replica;

/* What the leader knows about leases while it builds one entry. */
struct lq_expiry {
    const struct lq_table *table;
    uint64_t time_ms;   /* the entry's stamp */
    bool is_exact;      /* no commands are in flight */
    bool is_any_due;    /* the table has a lease that is over */
    bool is_any_unseen; /* a lease that was granted or renewed in flight may be over */
};

struct lq_expiry lq_expiry_at(const struct lq_replica *replica, uint64_t time_ms);

/* Whether no command of this entry needs an EXPIRE. */
static inline bool lq_expiry_is_idle(const struct lq_expiry *expiry)
{
    return !expiry->is_any_due && !expiry->is_any_unseen;
}

/* Lists the tokens to expire ahead of `command`, at most `max` (1 or more) of them; token 0 stands for
 * a lease that the table does not show. Returns false if the command has to wait until all entries in
 * flight are applied. */
bool lq_expiry_plan(const struct lq_expiry *expiry, const struct lq_command *command, size_t max,
                    struct lq_expired *ret_expired);

#endif
