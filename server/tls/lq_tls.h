/* TLS on top of a stream (lq_stream.h): the handshake and the encrypted stream operations. Only one
 * thread may use a stream at a time. */
#ifndef LQ_TLS_H
#define LQ_TLS_H

#include "lq_buffer.h"
#include "lq_revocation.h"
#include "lq_stream.h"
#include "lq_trust_store.h"

/* The first byte of every TLS handshake. No client frame, peer HELLO or HTTP request starts with
 * it. */
#define LQ_TLS_FIRST_BYTE 0x16

enum lq_handshake_result {
    LQ_HANDSHAKE_DONE,
    LQ_HANDSHAKE_WANT_READ,  /* call again when the socket is readable */
    LQ_HANDSHAKE_WANT_WRITE, /* call again when the socket is writable */
    LQ_HANDSHAKE_FAILED,     /* one side rejected the other; see lq_tls_fault */
    LQ_HANDSHAKE_CLOSED, /* the peer closed without an alert; errno is 0 unless the socket failed */
};

/* These functions add TLS, as server or client, to a plain stream from which nothing has been read.
 * Closing the stream frees the TLS state. lq_tls_dial expects a node certificate for `host`. */
void lq_tls_accept(struct lq_stream *stream, struct lq_trust_store *trust, enum lq_port_kind port);
void lq_tls_dial(struct lq_stream *stream, struct lq_trust_store *trust, const char *host);

/* Makes the handshake also refuse the subjects of `set`, which may be NULL and must stay valid until
 * the handshake has ended. */
void lq_tls_set_revocations(struct lq_stream *stream, const struct lq_revocations *set);

/* Advances the handshake. The stream may be read or written only after this has returned DONE. */
enum lq_handshake_result lq_tls_handshake_step(struct lq_stream *stream);

/* Returns whether the handshake has sent a message. A server sends its first message once the
 * ClientHello is complete. */
bool lq_tls_has_responded(const struct lq_stream *stream);

/* Returns whether a handshake failed because the remote side canceled it, as Java does on closing. */
bool lq_tls_is_canceled(const struct lq_stream *stream);

/* Returns the TLS error that failed the handshake or a read, or NULL if there was none. */
const struct lq_tls_fault *lq_tls_fault(const struct lq_stream *stream);

/* Sends the alert for a FAILED handshake, and shuts down the write side. */
void lq_tls_refuse(struct lq_stream *stream);

/* Frees the TLS state of a FAILED handshake, which makes the stream plain again. Stores the alert
 * that lq_tls_refuse would have sent in `ret_alert`, which the caller must free. */
void lq_tls_abandon(struct lq_stream *stream, struct lq_buffer *ret_alert);

/* Returns the peer's verified identity, which lives as long as the stream. Returns NULL if the
 * stream is plain, no certificate was requested, or an admin or HTTP client presented none. */
const struct lq_identity *lq_tls_identity(const struct lq_stream *stream);

/* Returns whether the peer's certificate matches `host`, or any host if that is NULL. */
bool lq_tls_matches_host(const struct lq_stream *stream, const char *host);

#endif
