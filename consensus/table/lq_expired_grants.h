/* Remembers the most recently expired grants, in order to recognize a holder that returns. An expiry
 * alone is no loss, because a minimum hold ends in the same way. The record is not replicated. */
#ifndef LQ_EXPIRED_GRANTS_H
#define LQ_EXPIRED_GRANTS_H

#include <stdbool.h>
#include <stdint.h>

struct lq_expired_grants;

struct lq_expired_grants *lq_expired_grants_new(void);
void lq_expired_grants_free(struct lq_expired_grants *grants);

/* Remembers a grant, unless it is known already. Beyond LQ_EXPIRED_GRANTS_MAX, the oldest is
 * forgotten. Keys are compared by hash only. */
void lq_expired_grants_add(struct lq_expired_grants *grants, uint64_t token, uint64_t key_hash);

/* Notes that the holder of a grant has returned. Returns true if the grant is remembered, and this is
 * its holder's first return. `token` may be any number that a client sent. */
bool lq_expired_grants_note_return(struct lq_expired_grants *grants, uint64_t token,
                                   uint64_t key_hash);

#endif
