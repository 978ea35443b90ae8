/* A reference-counted client name (lq_holder_name.h), shared by a session and by the requests that
 * arrived after the name was set. It can outlive the session, because a grant for a disconnected
 * client is released under that client's name. */
#ifndef LQ_CALLER_NAME_H
#define LQ_CALLER_NAME_H

#include <stddef.h>
#include <stdint.h>

struct lq_caller {
    uint32_t n_users;
    uint8_t len;
    uint8_t name[];
};

/* Creates a client name with one reference. `known` is the client's address or verified identity,
 * and `claim` is the name that the client reports. Returns NULL (an anonymous client) if the name
 * would be empty. */
struct lq_caller *lq_caller_new(const uint8_t *known, size_t known_len, const uint8_t *claim,
                                size_t claim_len);

/* Creates the name of a client that has not reported one yet. `address` is "" if the identity is the
 * address. */
struct lq_caller *lq_caller_new_at(const char *identity, size_t identity_len, const char *address);

/* Creates a name with the identity and address of `before`, which may be NULL, and a new
 * self-reported name. */
struct lq_caller *lq_caller_renamed(const struct lq_caller *before, const uint8_t *claim,
                                    size_t claim_len);

void lq_caller_free(struct lq_caller *caller);

/* Add and drop a reference. Both functions accept NULL. */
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
