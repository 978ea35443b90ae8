/* Policy for peer links: which of two connections to the same peer is kept, the backoff between
 * connection attempts, and log rate limiting. These functions use no clock, socket or random number
 * generator. */
#ifndef LQ_LINK_TIEBREAK_BACKOFF_H
#define LQ_LINK_TIEBREAK_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

/* If a peer connects while an older connection to it exists, this node waits up to this long for
 * the older connection to close, plus a round trip. Otherwise two distant nodes that dial at once
 * would each close the connection that the other has chosen. */
#define LQ_LINK_POLICY_HOLD_MS 1000

/* The wait must end well before the peer gives up on its HELLO. */
#define LQ_LINK_POLICY_HOLD_MAX_MS 2500

/* When a peer sends a HELLO on a new connection, the existing link to that peer may be dead. The
 * link counts as alive only if data arrives on it this many milliseconds after the HELLO, or later.
 * Data that arrives sooner proves nothing, because the peer may have sent the data before closing
 * the link. */
#define LQ_LINK_POLICY_ALIVE_MS 100

enum lq_link_policy {
    LQ_LINK_POLICY_TAKE, /* the new connection becomes the link; close any others */
    LQ_LINK_POLICY_WAIT, /* do not respond yet; decide again later */
    LQ_LINK_POLICY_DROP, /* refuse the new connection and keep the existing one */
};

/* The inputs for deciding on a new incoming connection whose HELLO has arrived. */
struct lq_link_policy_state {
    uint32_t node, peer;    /* this node's id and the peer's */
    uint64_t boot;          /* boot counter in the new connection's HELLO */
    uint64_t waited_ms;     /* time since the new connection's HELLO arrived */
    uint64_t round_trip_ms; /* of the new connection; 0 if unknown */
    bool is_linked;         /* a link to the peer already exists */
    uint64_t link_boot;     /* boot counter in the existing link's HELLO */
    /* the existing link has received data since the new HELLO; see LQ_LINK_POLICY_ALIVE_MS */
    bool is_link_alive;
    bool awaits_hello_reply; /* this node has dialed the peer and awaits the reply to its HELLO */
};

/* Decides what to do with a new incoming connection.
 *
 * If both nodes dial at once, the connection dialed by the node with the lower id wins. The node
 * with the higher id accepts that connection and closes its own. The node with the lower id does
 * not respond on the losing connection.
 *
 * A peer dials only while it has no link. If this node still has a link to that peer, there are
 * three possible causes:
 * - The peer has lost the link. The link will then close or stay silent.
 * - The peer has restarted. The boot counter in its HELLO shows this.
 * - A third party has replayed the HELLO. The link then stays alive and is kept. */
enum lq_link_policy lq_link_policy_decide(const struct lq_link_policy_state *state);

/* Returns the next backoff delay, given the previous delay `delay_ms`. Pass 0 to get the first
 * delay. Delays start at `min_ms` and double up to `max_ms`. */
uint64_t lq_backoff_next(uint64_t delay_ms, uint64_t min_ms, uint64_t max_ms);

/* Returns a delay between half of `delay_ms` and all of it, chosen by `random`. */
uint64_t lq_backoff_jitter(uint64_t delay_ms, uint64_t random);

/* ---- Rate limiting of repeated log messages. */

#define LQ_LIMITER_ITEMS 16
#define LQ_LIMITER_KEY   64

struct lq_limiter {
    struct {
        char key[LQ_LIMITER_KEY];
        uint64_t until_ms;
    } items[LQ_LIMITER_ITEMS];
};

/* Returns whether a message with `key` may be logged at `now_ms`, and if so records it. The result
 * is false if the key was logged in the last `period_ms`, or if all slots hold other recent keys.
 * Keys are truncated to LQ_LIMITER_KEY - 1 bytes. */
bool lq_limiter_allows(struct lq_limiter *limiter, const char *key, uint64_t now_ms,
                       uint64_t period_ms);

/* Returns whether a message with `key` was logged recently enough that a repeat is suppressed. */
bool lq_limiter_is_suppressed(const struct lq_limiter *limiter, const char *key, uint64_t now_ms);

#endif
