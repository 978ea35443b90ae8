/* The requests of one client that have had no answer yet, read from the bytes that its session was
 * given, and which of them an answer is for. */
#ifndef LQ_SESSION_REQUESTS_H
#define LQ_SESSION_REQUESTS_H

#include "lq_frame.h"
#include "session_rig.h"

struct lq_pending_request {
    struct lq_frame frame; /* without its key */
    size_t key_at;         /* offset in the client's requests */
    uint64_t order;        /* of arrival, among all clients */
    uint64_t at_ms;        /* of arrival */
    uint8_t kind;          /* A, R, K, W or P: S is an A; L and X are a K */
    bool is_invalid;       /* a number is out of range: F 2 is the answer */
    uint32_t wait_ms;
    uint32_t lease_ms; /* what it surely is granted: of twins that were open together, the least */
    uint16_t limit;    /* of twins the greatest */
    bool
        has_duplicate; /* same owner and key as another: which of them was answered can't be told */
    bool may_cancel;   /* a C named it: T may come at any time */
    bool must_cancel;  /* and had no other to name: it must be answered in this turn */
};

struct lq_pending {
    const struct lq_rig_client *client;
    size_t n_read;                    /* bytes of its requests */
    struct lq_pending_request *items; /* in the order of arrival */
    size_t n, cap;
    bool has_probed; /* it may get I */
    bool supports_failed;
    bool supports_instance;
    uint8_t fault; /* the code of its faulty frame, behind which nothing counts; or 0 */
};

void lq_pending_init(struct lq_pending *pending, const struct lq_rig_client *client);
void lq_pending_done(struct lq_pending *pending);

/* Reads what the session was given since the last time, as arrived at `now_ms`; `last_order` counts
 * up. */
void lq_pending_read(struct lq_pending *pending, uint64_t now_ms, uint64_t *last_order);

/* Removes the one that this answer may be for at `now_ms`; false when there is none. A T is for one
 * whose wait is over, or that may end before. Of R, K and N the oldest with that token and key is
 * given, whatever it asked for. */
bool lq_pending_take(struct lq_pending *pending, const struct lq_frame *answer, uint64_t now_ms,
                     struct lq_pending_request *ret_request);

const uint8_t *lq_pending_key(const struct lq_pending *pending,
                              const struct lq_pending_request *request);

/* When its wait is over. */
uint64_t lq_pending_deadline_ms(const struct lq_pending_request *request);

/* Whether it is answered in the turn that executes it. */
bool lq_pending_is_immediate(const struct lq_pending_request *request);

#endif
