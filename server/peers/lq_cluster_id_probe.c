/* Instance probes find out which cluster responds at each of a list of addresses. They use a
 * separate set of links, which dials the addresses repeatedly and never keeps a connection. A probe
 * is a HELLO with `is_probe` set, to which a node of any cluster replies with its own HELLO.
 * Release 0.1.0 does not support probes, so the dialer falls back to a version 1 HELLO and learns
 * the cluster from the REFUSAL. DNS, TLS and retries work as for ordinary links. */
#include "lq_links_impl.h"

void lq_cluster_id_probe_finish(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    struct lq_links_peer *peer = conn->peer;
    struct lq_links_user *user = &conn->links->user;
    struct lq_hello hello;
    struct lq_refusal refusal = {0};
    bool has_state;
    if (lq_hello_decode(body, len, &hello)) {
        has_state = !hello.is_blank;
        refusal.cluster = hello.cluster;
    } else { /* an empty node that is waiting to join replies with LQ_REFUSAL_DUPLICATE */
        has_state =
            lq_refusal_decode(body, len, &refusal) && refusal.reason != LQ_REFUSAL_DUPLICATE;
    }
    lq_dialer_stop(peer);
    lq_dialer_schedule(peer, peer->links->options.retry_max_ms);
    lq_links_set_reason(peer, "the peer responded");
    if (has_state) {
        user->wake(user->context);
        user->probed(user->context, peer->address, refusal.cluster);
    }
}
