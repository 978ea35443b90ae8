/* Who asks: the name of a client (lq_name.h), shared by its session and all requests that came after
 * it was given. It lives as long as any of them, since a grant for a client that is gone is released
 * in its name. */
#ifndef LQ_CALLER_H
#define LQ_CALLER_H

#include <stddef.h>
#include <stdint.h>

struct lq_caller {
    uint32_t n_users;
    uint8_t len;
    uint8_t name[];
};

/* Makes one with a single user; NULL, which stands for nobody, if the name would be empty. `known` is
 * what the server knows, `claim` what the client says. */
struct lq_caller *lq_caller_new(const uint8_t *known, size_t known_len, const uint8_t *claim,
                                size_t claim_len);

void lq_caller_free(struct lq_caller *caller);

/* One more user, or one less; nobody has none. */
static inline struct lq_caller *lq_caller_hold(struct lq_caller *caller)
{
    if (caller != NULL) {
        caller->n_users++;
    }
    return caller;
}

static inline void lq_caller_drop(struct lq_caller *caller)
{
    if (caller != NULL && --caller->n_users == 0) {
        lq_caller_free(caller);
    }
}

#endif
