/* Probes: links that dial their members over and over, only to learn which cluster answers.
 *
 * A probe is a hello marked as a question, which a node of any cluster answers with its own hello.
 * Release 0.1.0 knows no questions; the dialler falls back to its hello, and the refusal names the
 * cluster. Name lookup, TLS and retries are those of ordinary links. */
#include "lq_links_impl.h"

void lq_instance_probe_finish(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    struct lq_links_peer *peer = conn->peer;
    struct lq_links_user *user = &conn->links->user;
    struct lq_hello hello;
    struct lq_refusal refusal = {0};
    bool has_state;
    if (lq_hello_decode(body, len, &hello)) {
        has_state = !hello.is_blank;
        refusal.cluster = hello.cluster;
    } else { /* ANOTHER is what an empty node says while it waits */
        has_state = lq_refusal_decode(body, len, &refusal) && refusal.reason != LQ_REFUSAL_ANOTHER;
    }
    lq_dialer_stop(peer);
    lq_dialer_schedule(peer, peer->links->options.retry_max_ms);
    lq_links_set_reason(peer, "it answered");
    if (has_state) {
        user->wake(user->context);
        user->probed(user->context, peer->address, refusal.cluster);
    }
}
