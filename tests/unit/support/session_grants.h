/* What the answers of all clients together say about locks, and that it is sound: a token is given
 * once; a key's tokens grow; a key never has more holders than the smallest of their limits, not counting
 * those that released it, were past their lease, or could not hear of their grant. Answers are noted as a turn made them, in any order,
 * and judged at its end. Tokens are taken to begin at 1. */
#ifndef LQ_SESSION_GRANTS_H
#define LQ_SESSION_GRANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_grant {
    uint64_t deadline_ms;
    uint32_t lease_ms;
    uint16_t limit;
    bool is_known;    /* an A told of it */
    bool is_released; /* an R told of that */
    bool is_lost;     /* nobody heard of it: the server may have released it */
    bool is_renewed;  /* in this turn */
    uint16_t key_len;
    uint8_t *key; /* owned */
};

/* What the acquire asked for, and when it was granted. */
struct lq_grant_terms {
    uint64_t now_ms;
    uint32_t lease_ms;
    uint16_t limit;
};

/* An answer R or K of this turn. */
struct lq_grant_change {
    uint64_t token;
    uint64_t now_ms; /* K; R: 0 */
    uint32_t lease_ms;
};

struct lq_grants {
    struct lq_grant *by_token;
    size_t n;
    uint64_t *fresh; /* tokens of this turn */
    size_t n_fresh;
    struct lq_grant_change *changes;
    size_t n_changes, cap_changes;
    uint64_t last_token; /* the highest that was told in an earlier turn */
};

void lq_grants_init(struct lq_grants *grants);
void lq_grants_done(struct lq_grants *grants);

/* An answer A. Returns what is not sound, or NULL. */
const char *lq_grants_granted(struct lq_grants *grants, uint64_t token, const uint8_t *key,
                              uint16_t key_len, const struct lq_grant_terms *terms);

/* An answer K; `lease_ms` 0: for as long as the lease it has. */
void lq_grants_renewed(struct lq_grants *grants, uint64_t token, uint64_t now_ms,
                       uint32_t lease_ms);

/* An answer R. */
void lq_grants_released(struct lq_grants *grants, uint64_t token);

/* Nobody heard of this grant. */
void lq_grants_lost(struct lq_grants *grants, uint64_t token);

/* All answers of a turn at `now_ms` were noted. Returns what is not sound, or NULL. */
const char *lq_grants_check(struct lq_grants *grants, uint64_t now_ms);

#endif
