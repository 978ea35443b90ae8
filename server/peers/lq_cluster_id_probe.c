/* Probes that find out which cluster responds at each address in a list. The probes have their own
 * set of peer links. These links dial the addresses repeatedly, and close each connection after the
 * reply. DNS, TLS and retries work as for ordinary links.
 *
 * A probe is a HELLO message with `is_probe` set. A node of any cluster replies with its own HELLO.
 * Release 0.1.0 does not support probes, so the dialer falls back to a version 1 HELLO. The old
 * node replies with a REFUSAL message, which contains its cluster id. */
#include "lq_links_impl.h"

void lq_cluster_id_probe_finish(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    struct lq_links_peer *peer = conn->peer;
    struct lq_links_user *user = &conn->links->user;
    struct lq_hello hello;
    struct lq_refusal refusal = {0};
    uint32_t node = 0;
    bool has_state;
    if (lq_hello_decode(body, len, &hello)) {
        has_state = !hello.is_blank;
        refusal.cluster = hello.cluster;
        node = hello.from;
    } else { /* an empty node that is waiting to join replies with LQ_REFUSAL_DUPLICATE */
        has_state =
            lq_refusal_decode(body, len, &refusal) && refusal.reason != LQ_REFUSAL_DUPLICATE;
    }
    lq_dialer_stop(peer);
    lq_dialer_schedule(peer, peer->links->options.retry_max_ms);
    lq_links_set_reason(peer, "the peer responded");
    if (has_state) {
        user->wake(user->context);
        user->probed(user->context, peer->address, refusal.cluster, node);
    }
}
