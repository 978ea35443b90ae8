/* TLS for peer links: the dialer's handshake, and the check that a peer's certificate matches the
 * host in its member address. Incoming connections have already completed their TLS handshake
 * (lq_peer_listener.c).
 *
 * An operator enables TLS in stages (docs/security.md, "Enable TLS without downtime"). While a node
 * still accepts plain connections, it also dials without TLS, because other nodes may not have a
 * certificate yet. Once it stops accepting them, it dials with TLS. Two nodes can connect if they
 * are at most one stage apart: both nodes dial, and only one of the attempts needs to succeed. */
#include "lq_clock.h"
#include "lq_links_impl.h"

#include <errno.h>
#include <stdio.h>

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

/* ---- Incoming connections. */

bool lq_links_tls_matches_peer(const struct lq_conn *conn, const struct lq_links_peer *peer)
{
    struct lq_address address;
    return conn->stream.tls == NULL || peer == NULL || peer->address[0] == '\0' ||
           (lq_address_parse(peer->address, &address) &&
            lq_tls_matches_host(&conn->stream, address.host));
}

uint8_t lq_links_tls_authorize(const struct lq_conn *conn, uint32_t node)
{
    struct lq_security *security = conn->links->options.security;
    const struct lq_links_peer *peer = lq_links_find(conn->links, node);
    const struct lq_identity *identity = lq_tls_identity(&conn->stream);
    char why[LQ_TLS_WHY_MAX + LQ_ADDRESS_MAX], host[LQ_ADDRESS_TEXT_SIZE];
    lq_conn_host(conn, host);
    if (identity == NULL && !lq_security_allows_plain(security)) {
        lq_security_refused(security, LQ_PORT_PEER, host, "", "the peer did not use TLS");
        return LQ_REFUSAL_NEEDS_TLS;
    }
    if (identity != NULL && !lq_links_tls_matches_peer(conn, peer)) {
        (void)snprintf(why, sizeof why, "the certificate does not name the host of node %u, at %s",
                       (unsigned)node, peer->address);
        lq_security_refused(security, LQ_PORT_PEER, host, identity->names, why);
        return LQ_REFUSAL_WRONG_HOST;
    }
    return 0;
}

/* ---- After a trust store change. */

void lq_links_check_certificates(struct lq_links *links)
{
    struct lq_list *at = links->conns.next;
    while (at != &links->conns) {
        struct lq_conn *conn = LQ_CONTAINER(at, struct lq_conn, in_conns);
        const char *why = lq_security_recheck(links->options.security, LQ_PORT_PEER, &conn->stream);
        if (why != NULL) {
            lq_conn_end(conn, LQ_END_BROKEN, why);
        }
        /* restart from the head, because ending one connection may close others */
        at = why == NULL ? at->next : links->conns.next;
    }
}
