/* TLS for peer links: the dialer's handshake, and changes of certificates. Incoming connections have
 * already completed their TLS handshake (lq_peer_listener.c).
 *
 * An operator enables TLS in stages (docs/install/by-hand.md, "Enable TLS without downtime"). While a node
 * still accepts plain connections, it also dials without TLS, because other nodes may not have a
 * certificate yet. Once it stops accepting them, it dials with TLS. Two nodes can connect if they
 * are at most one stage apart: both nodes dial, and only one of the attempts needs to succeed. */
#include "lq_clock.h"
#include "lq_links_impl.h"

#include <errno.h>

/* Links are reestablished with a new certificate at least this far apart, plus jitter. */
#define RENEW_GAP_MS    200
#define RENEW_JITTER_MS 1000

/* ---- Dialing. */

bool lq_links_tls_dial(struct lq_conn *conn)
{
    struct lq_security *security = conn->links->options.security;
    struct lq_address address = {0};
    if (lq_security_allows_plain(security)) {
        return false;
    }
    /* cannot fail, because the address was already parsed for the DNS lookup */
    (void)lq_address_parse(conn->peer->address, &address);
    lq_tls_dial(&conn->stream, security->trust, address.host);
    conn->is_verified = true; /* otherwise the handshake fails */
    conn->own_expiry = security->trust->expiry;
    lq_conn_move(conn, LQ_CONN_CONNECTING, lq_clock_ms() + LQ_HELLO_TIMEOUT_MS);
    return true;
}

/* If the stream had a TLS error, ends the connection and returns true. The error is copied first,
 * because lq_conn_end frees the stream that holds it. */
bool lq_links_tls_end(struct lq_conn *conn)
{
    const struct lq_tls_fault *stream_fault = lq_tls_fault(&conn->stream);
    if (stream_fault != NULL) {
        struct lq_tls_fault fault = *stream_fault;
        lq_conn_end(conn, LQ_END_BAD, fault.why);
    }
    return stream_fault != NULL;
}

void lq_links_tls_handshake(struct lq_conn *conn)
{
    enum lq_handshake_result result = lq_tls_handshake_step(&conn->stream);
    const char *why;
    switch (result) {
    case LQ_HANDSHAKE_WANT_READ:
    case LQ_HANDSHAKE_WANT_WRITE:
        conn->handshake_wants_read = result == LQ_HANDSHAKE_WANT_READ;
        lq_conn_move(conn, LQ_CONN_CONNECTING, conn->deadline_ms);
        break;
    case LQ_HANDSHAKE_FAILED:
        lq_tls_refuse(&conn->stream);
        (void)lq_links_tls_end(conn);
        break;
    case LQ_HANDSHAKE_CLOSED:
        lq_conn_end(conn, errno == ECONNRESET || errno == EPIPE ? LQ_END_RESET : LQ_END_CLOSED,
                    "the peer disconnected during the TLS handshake: it is stopping, or has no "
                    "certificate");
        break;
    case LQ_HANDSHAKE_DONE:
        why = lq_security_recheck(conn->links->options.security, LQ_PORT_PEER, &conn->stream);
        if (why == NULL) {
            lq_dialer_send_hello(conn);
        } else {
            lq_conn_end(conn, LQ_END_BAD, why);
        }
        break;
    }
}

const char *lq_links_tls_refusal(uint8_t reason)
{
    return reason == LQ_REFUSAL_NEEDS_TLS ? "the peer requires TLS, but this node connects without "
                                            "it because cert is unset or plain is set"
           : reason == LQ_REFUSAL_WRONG_HOST
               ? "the peer rejected this node's certificate, which does not match the host in this "
                 "node's member address"
               : NULL;
}

const struct lq_identity *lq_links_identity(const struct lq_links *links, uint32_t node)
{
    const struct lq_links_peer *peer = lq_links_find(links, node);
    return peer == NULL || peer->link == NULL ? NULL : lq_tls_identity(&peer->link->stream);
}

/* ---- After a trust store change. */

/* The peer closes a link when the certificate that this node presented on it expires. If all nodes
 * have the same expiry, all links would close at once. So this node reconnects earlier, one link at a
 * time, and before the peer would warn of the expiry. It does not reconnect at once, because the
 * peer may not have the CA of the new certificate yet. */
static void schedule_renewal(struct lq_conn *conn)
{
    struct lq_links *links = conn->links;
    struct lq_expiry old = conn->own_expiry;
    int64_t in_s = old.warn_s - (old.ends_s - old.warn_s) / 2 - 2 - lq_trust_store_now_s();
    if (conn->stream.tls != NULL && conn->renew_ms == LQ_NEVER &&
        links->options.security->trust->expiry.ends_s > old.ends_s) {
        conn->renew_ms = lq_clock_ms() + (in_s > 0 ? 1000 * (uint64_t)in_s : 0) +
                         lq_links_random(links) % RENEW_JITTER_MS;
        lq_links_wake_at(links, conn->renew_ms);
    }
}

void lq_links_tls_renew(struct lq_links *links, uint64_t now_ms)
{
    bool is_calm = true;
    for (struct lq_list *at = links->peers.next; at != &links->peers; at = at->next) {
        is_calm &=
            LQ_CONTAINER(at, struct lq_links_peer, in_peers)->since_ms + RENEW_GAP_MS <= now_ms;
    }
    for (struct lq_list *at = links->peers.next; at != &links->peers; at = at->next) {
        struct lq_conn *link = LQ_CONTAINER(at, struct lq_links_peer, in_peers)->link;
        if (link == NULL || link->renew_ms > now_ms) {
            continue;
        }
        if (is_calm) {
            lq_conn_end(link, LQ_END_CLOSED, "reconnecting with this node's new certificate");
            is_calm = false;
        } else {
            link->renew_ms = now_ms + RENEW_GAP_MS + lq_links_random(links) % RENEW_GAP_MS;
        }
    }
}

void lq_links_check_certificates(struct lq_links *links)
{
    struct lq_list *at = links->conns.next;
    while (at != &links->conns) {
        struct lq_conn *conn = LQ_CONTAINER(at, struct lq_conn, in_conns);
        const char *why = lq_security_recheck(links->options.security, LQ_PORT_PEER, &conn->stream);
        if (why != NULL) {
            lq_conn_end(conn, LQ_END_BROKEN, why);
        } else {
            schedule_renewal(conn);
        }
        /* restart from the head, because ending one connection may close others */
        at = why == NULL ? at->next : links->conns.next;
    }
    lq_peer_summary_update_settings(links); /* the other files may have changed too */
}
