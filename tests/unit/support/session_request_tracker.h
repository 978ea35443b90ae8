/* Tracks one client's pending requests by decoding the bytes that its session received, and matches
 * responses to them. */
#ifndef LQ_SESSION_REQUEST_TRACKER_H
#define LQ_SESSION_REQUEST_TRACKER_H

#include "lq_frame.h"
#include "session_lock_invariants.h"
#include "session_rig.h"
#include "session_watch_checker.h"

struct lq_pending_request {
    struct lq_frame frame; /* `frame.key` is no longer valid; use `key_at` */
    size_t key_at;         /* offset of the key in the client's `requests` */
    uint64_t order;        /* arrival sequence number across all clients */
    uint64_t at_ms;        /* arrival time */
    /* the opcode, with SHARE, VALUE and CLAIM mapped to ACQUIRE, and EXTEND and EXTEND_ONLY to RENEW */
    uint8_t kind;
    bool is_invalid; /* a field is out of range; expect FAILED with LQ_REASON_RANGE */
    uint32_t wait_ms;
    uint32_t lease_ms; /* shortest lease among pending acquires with this owner and key */
    uint16_t limit;    /* largest holder limit among acquires with this owner and key */
    /* Another acquire has the same owner and key, so their responses cannot be told apart. */
    bool has_duplicate;
    bool may_cancel;  /* a CANCEL matched it, so TIMEOUT is allowed at any time */
    bool must_cancel; /* a CANCEL matched only this request, so TIMEOUT is due at once */
};

struct lq_pending {
    const struct lq_rig_client *client;
    size_t n_read;                    /* bytes of the client's `requests` decoded so far */
    struct lq_pending_request *items; /* in arrival order */
    size_t n, cap;
    struct lq_tracked_watches watches; /* these are not in `items` */
    bool has_probed;                   /* the client has opted in to INFO frames */
    bool supports_failed;
    bool supports_instance;
    bool has_claimed; /* the client has sent a CLAIM */
    uint8_t fault;    /* error code of a malformed frame, or 0; later input is ignored */
};

void lq_pending_init(struct lq_pending *pending, const struct lq_rig_client *client);
void lq_pending_done(struct lq_pending *pending);

/* Decodes the input that the session received since the last call, with arrival time `now_ms`.
 * Increments `*last_order` for each request, and tells `grants` which attempts were given up. */
void lq_pending_read(struct lq_pending *pending, uint64_t now_ms, uint64_t *last_order,
                     struct lq_grants *grants);

/* Finds the request that matches the response `answer`, received at `now_ms`. Removes the request
 * and stores it in `ret_request`. Returns false if no request matches.
 *
 * A TIMEOUT response matches an acquire only if the acquire's wait has expired or is allowed to end
 * early. A response to a release or renewal, including NOT_HELD, matches the oldest request with
 * the same token and key. The opcode of that request does not matter. */
bool lq_pending_take(struct lq_pending *pending, const struct lq_frame *answer, uint64_t now_ms,
                     struct lq_pending_request *ret_request);

const uint8_t *lq_pending_key(const struct lq_pending *pending,
                              const struct lq_pending_request *request);

/* Returns the time at which the request's wait expires. */
uint64_t lq_pending_deadline_ms(const struct lq_pending_request *request);

/* Returns true if the request never waits, so it must get its response in the event loop iteration
 * that executes it. */
bool lq_pending_is_immediate(const struct lq_pending_request *request);

#endif
