/* The TLS handshake, and the error messages that say what the remote side did wrong or rejected. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_revoked_subjects.h"
#include "lq_tls_impl.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

/* Maximum handshake data that an unauthenticated peer can make this side buffer. */
#define HANDSHAKE_BYTES 32768

/* ---- Errors. */

static void record_fault(struct lq_tls *tls, const struct lq_tls_fault *fault)
{
    if (tls->fault == NULL) {
        tls->fault = memcpy(lq_malloc(sizeof *fault), fault, sizeof *fault);
    }
}

static void explain_alert(gnutls_alert_description_t alert, struct lq_tls_fault *ret_fault)
{
    static const struct {
        gnutls_alert_description_t alert;
        const char *words;
    } known[] = {
        {GNUTLS_A_CERTIFICATE_EXPIRED, "expired"},
        {GNUTLS_A_CERTIFICATE_REVOKED, "revoked"},
        {GNUTLS_A_UNKNOWN_CA, "from a CA that it does not trust"},
        {GNUTLS_A_UNSUPPORTED_CERTIFICATE, "having the wrong key usage"},
        {GNUTLS_A_BAD_CERTIFICATE, "for another host, not valid yet, or not trusted"},
        {GNUTLS_A_CERTIFICATE_UNKNOWN, "not trusted, or outside its CA's constraints"},
    };
    const char *name = gnutls_alert_get_name(alert);
    (void)lq_tls_fail(ret_fault, GNUTLS_A_CLOSE_NOTIFY, "received TLS alert: %s",
                      name == NULL ? "unknown" : name);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (known[i].alert == alert) {
            (void)lq_tls_fail(ret_fault, GNUTLS_A_CLOSE_NOTIFY,
                              "the remote side rejected this server's certificate as %s",
                              known[i].words);
        }
    }
}

void lq_tls_explain(struct lq_tls *tls, int code)
{
    struct lq_tls_fault fault = {0};
    gnutls_alert_description_t alert =
        (gnutls_alert_description_t)gnutls_error_to_alert(code, NULL);
    bool is_tls13 = gnutls_protocol_get_version(tls->session) == GNUTLS_TLS1_3;
    if (code == GNUTLS_E_FATAL_ALERT_RECEIVED || code == GNUTLS_E_WARNING_ALERT_RECEIVED) {
        explain_alert(gnutls_alert_get(tls->session), &fault);
    } else if (code == GNUTLS_E_DECRYPTION_FAILED &&
               /* The record could not be decrypted because it is a plaintext alert. OpenSSL sends
                * such alerts during the handshake. */
               tls->plaintext_alert != 0) {
        explain_alert((gnutls_alert_description_t)tls->plaintext_alert, &fault);
    } else if (code == GNUTLS_E_CERTIFICATE_REQUIRED || code == GNUTLS_E_NO_CERTIFICATE_FOUND) {
        (void)lq_tls_fail(&fault,
                          is_tls13 ? GNUTLS_A_CERTIFICATE_REQUIRED : GNUTLS_A_HANDSHAKE_FAILURE,
                          "the remote side presented no certificate");
    } else if (code == GNUTLS_E_UNSUPPORTED_VERSION_PACKET ||
               (code == GNUTLS_E_NO_CIPHER_SUITES && !is_tls13)) {
        (void)lq_tls_fail(&fault, GNUTLS_A_PROTOCOL_VERSION,
                          "the remote side's TLS version or ciphers are too old: see --tls-min");
    } else {
        (void)lq_tls_fail(&fault, alert, "TLS failed: %s", gnutls_strerror(code));
    }
    record_fault(tls, &fault);
}

const struct lq_tls_fault *lq_tls_fault(const struct lq_stream *stream)
{
    return stream->tls == NULL ? NULL : stream->tls->fault;
}

void lq_tls_refuse(struct lq_stream *stream)
{
    struct lq_tls *tls = stream->tls;
    if (tls->fault->alert != GNUTLS_A_CLOSE_NOTIFY) {
        (void)gnutls_alert_send(tls->session, GNUTLS_AL_FATAL, tls->fault->alert);
        (void)lq_tls_flush(tls);
    }
    (void)shutdown(stream->fd, SHUT_WR);
}

/* ---- The peer's certificate. */

/* Imports the peer's chain. `chain` must start zeroed, and the caller frees it even on failure. */
static bool read_chain(gnutls_session_t session, struct lq_pem *chain)
{
    unsigned n = 0;
    const gnutls_datum_t *presented = gnutls_certificate_get_peers(session, &n);
    bool is_read = n <= LQ_CHAIN_MAX;
    chain->certs = lq_calloc(LQ_CHAIN_MAX, sizeof(gnutls_x509_crt_t));
    for (unsigned i = 0; presented != NULL && i < n && is_read; i++) {
        LQ_CHECK(gnutls_x509_crt_init(&chain->certs[chain->n_certs++]) == 0);
        is_read = gnutls_x509_crt_import(chain->certs[i], &presented[i], GNUTLS_X509_FMT_DER) == 0;
    }
    return is_read;
}

static bool verify_peer(struct lq_tls *tls, const struct lq_pem *chain,
                        struct lq_tls_fault *ret_fault)
{
    const char *why;
    lq_free(tls->identity);
    tls->identity = lq_trust_store_verify(tls->trust, tls->port, chain, ret_fault);
    why = lq_revoked_subjects_check(tls->revocations, tls->port, tls->identity);
    if (why != NULL) {
        return lq_tls_fail(ret_fault, GNUTLS_A_CERTIFICATE_REVOKED, "%s", why);
    }
    return tls->identity != NULL &&
           (tls->host == NULL || lq_certificate_matches_host(chain->certs[0], tls->host) ||
            lq_tls_fail(ret_fault, GNUTLS_A_BAD_CERTIFICATE,
                        "the certificate does not name the host %s", tls->host));
}

/* Verifies the peer's certificate chain. If the peer sends no certificate, GnuTLS may not call this
 * callback at all. That case is therefore checked at the end of the handshake. */
static int on_certificate(gnutls_session_t session)
{
    struct lq_tls *tls = gnutls_transport_get_ptr(session);
    struct lq_tls_fault fault = {0};
    struct lq_pem chain = {0};
    bool is_good = read_chain(session, &chain)
                       ? chain.n_certs == 0 || verify_peer(tls, &chain, &fault)
                       : lq_tls_fail(&fault, GNUTLS_A_BAD_CERTIFICATE,
                                     "the certificate is malformed, or its chain is longer than 8");
    lq_pem_done(&chain);
    if (!is_good) {
        record_fault(tls, &fault);
    }
    return is_good ? 0 : GNUTLS_E_CERTIFICATE_ERROR;
}

const struct lq_identity *lq_tls_identity(const struct lq_stream *stream)
{
    return stream->tls == NULL || !stream->tls->is_established ? NULL : stream->tls->identity;
}

bool lq_tls_matches_host(const struct lq_stream *stream, const char *host)
{
    struct lq_pem chain = {0};
    bool matches = lq_tls_identity(stream) != NULL && read_chain(stream->tls->session, &chain) &&
                   chain.n_certs > 0 && lq_certificate_matches_host(chain.certs[0], host);
    lq_pem_done(&chain);
    return matches;
}

/* ---- The handshake. */

static bool needs_certificate(const struct lq_tls *tls)
{
    return tls->port == LQ_PORT_PEER || (tls->port == LQ_PORT_CLIENT && tls->trust->clients.n > 0);
}

static void prepare(struct lq_tls *tls, enum lq_port_kind port)
{
    tls->port = port;
    gnutls_session_set_verify_function(tls->session, on_certificate);
    gnutls_handshake_set_max_packet_length(tls->session, HANDSHAKE_BYTES);
    gnutls_handshake_set_timeout(tls->session, 0); /* the caller enforces the timeout */
}

void lq_tls_accept(struct lq_stream *stream, struct lq_trust_store *trust, enum lq_port_kind port)
{
    struct lq_tls *tls = lq_tls_wrap(stream, trust, GNUTLS_SERVER);
    prepare(tls, port);
    if (lq_trust_store_anchors(trust, port)->n > 0) {
        gnutls_certificate_server_set_request(
            tls->session, needs_certificate(tls) ? GNUTLS_CERT_REQUIRE : GNUTLS_CERT_REQUEST);
    }
}

void lq_tls_dial(struct lq_stream *stream, struct lq_trust_store *trust, const char *host)
{
    struct lq_tls *tls =
        lq_tls_wrap(stream, trust, GNUTLS_CLIENT | GNUTLS_FORCE_CLIENT_CERT | GNUTLS_KEY_SHARE_TOP);
    prepare(tls, LQ_PORT_PEER);
    tls->host = memcpy(lq_malloc(strlen(host) + 1), host, strlen(host) + 1);
}

void lq_tls_set_revocations(struct lq_stream *stream, const struct lq_revocations *set)
{
    stream->tls->revocations = set;
}

bool lq_tls_has_responded(const struct lq_stream *stream)
{
    return (int)gnutls_handshake_get_last_out(stream->tls->session) != -1;
}

bool lq_tls_is_canceled(const struct lq_stream *stream)
{
    return gnutls_alert_get(stream->tls->session) == GNUTLS_A_USER_CANCELED ||
           stream->tls->plaintext_alert == GNUTLS_A_USER_CANCELED;
}

enum lq_handshake_result lq_tls_handshake_step(struct lq_stream *stream)
{
    struct lq_tls *tls = stream->tls;
    int code = tls->is_established ? 0 : gnutls_handshake(tls->session);
    bool lacks_valid_certificate =
        code == 0 && (tls->fault != NULL || (tls->identity == NULL && needs_certificate(tls)));
    if (lacks_valid_certificate) {
        code = GNUTLS_E_CERTIFICATE_REQUIRED;
    }
    if (code == GNUTLS_E_PREMATURE_TERMINATION || code == GNUTLS_E_PULL_ERROR ||
        code == GNUTLS_E_SESSION_EOF) {
        errno = tls->read_error;
        return LQ_HANDSHAKE_CLOSED;
    }
    if (code != 0 && code != GNUTLS_E_AGAIN && code != GNUTLS_E_INTERRUPTED) {
        lq_tls_explain(tls, code);
        return LQ_HANDSHAKE_FAILED;
    }
    tls->is_established = code == 0;
    if (lq_tls_flush(tls) == LQ_STREAM_BROKEN) {
        errno = tls->write_error;
        return LQ_HANDSHAKE_CLOSED;
    }
    if (tls->out.len > 0 || !tls->is_established) {
        return tls->out.len > 0 ? LQ_HANDSHAKE_WANT_WRITE : LQ_HANDSHAKE_WANT_READ;
    }
    gnutls_credentials_clear(
        tls->session); /* so that a long-lived connection does not pin an old trust store */
    lq_trust_store_drop(tls->trust);
    tls->trust = NULL;
    tls->revocations = NULL;
    return LQ_HANDSHAKE_DONE;
}
