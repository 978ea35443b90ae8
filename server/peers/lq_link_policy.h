/* Policy for peer links: which of two connections to the same peer is kept, the backoff between
 * connection attempts, and log rate limiting. These functions use no clock, socket or random number
 * generator. */
#ifndef LQ_LINK_POLICY_H
#define LQ_LINK_POLICY_H

#include <stdbool.h>
#include <stdint.h>

/* How long a new incoming connection waits for another connection to the same peer to close. This
 * exceeds any round-trip time, so if the peer has closed the other connection, this node knows by
 * then. */
#define LQ_LINK_POLICY_HOLD_MS 1000

/* The existing link counts as alive if it receives data at least this long after the new
 * connection's HELLO. Earlier data proves nothing: a peer closes its link before dialing again, but
 * data may still be unread on the dead link. */
#define LQ_LINK_POLICY_ALIVE_MS 100

enum lq_link_policy {
    LQ_LINK_POLICY_TAKE, /* the new connection becomes the link; close any others */
    LQ_LINK_POLICY_WAIT, /* do not respond yet; decide again later */
    LQ_LINK_POLICY_DROP, /* refuse the new connection and keep the existing one */
};

/* The inputs for deciding on a new incoming connection whose HELLO has arrived. */
struct lq_link_policy_state {
    uint32_t node, peer; /* this node's id and the peer's */
    uint64_t boot;       /* boot counter in the new connection's HELLO */
    uint64_t waited_ms;  /* time since the new connection's HELLO arrived */
    bool is_linked;      /* a link to the peer already exists */
    uint64_t link_boot;  /* boot counter in the existing link's HELLO */
    /* the existing link has received data since the new HELLO; see LQ_LINK_POLICY_ALIVE_MS */
    bool is_link_alive;
    bool awaits_hello_reply; /* this node has dialed the peer and awaits the reply to its HELLO */
};

/* Decides what to do with a new incoming connection.
 *
 * If both nodes dial at once, the connection dialed by the lower id wins. The node with the higher
 * id accepts that connection and closes its own, while the node with the lower id leaves the other
 * connection unanswered.
 *
 * A peer dials only while it has no link. If this node still has one, there are three cases. The
 * peer has lost the link, which will then close or stay silent. Or the peer has restarted, which
 * its boot counter shows. Or the HELLO is a replay by a third party, in which case the link stays
 * alive and is kept. */
enum lq_link_policy lq_link_policy_decide(const struct lq_link_policy_state *state);

/* Returns the delay that follows `delay_ms` (0 before the first attempt), doubling from `min_ms` up
 * to `max_ms`. */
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
