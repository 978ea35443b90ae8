/* Declarations shared by lq_tls.c and lq_tls_handshake.c. */
#ifndef LQ_TLS_IMPL_H
#define LQ_TLS_IMPL_H

#include "lq_buffer.h"
#include "lq_tls.h"

struct lq_tls {
    gnutls_session_t session;
    int fd;
    bool is_established;
    /* the alert code if the latest handshake record was an unencrypted alert, or 0 */
    uint8_t plaintext_alert;
    /* EOF or failure to report once the buffered plaintext has been read; LQ_STREAM_OK if the input
     * has not ended */
    enum lq_stream_result end;
    int read_error, write_error;
    struct lq_view ciphertext;    /* during a read: received bytes not decrypted yet */
    struct lq_buffer in;          /* decrypted bytes that did not fit in the caller's buffer */
    struct lq_buffer out;         /* encrypted bytes that the kernel has not accepted yet */
    size_t out_plain_len;         /* plaintext length of the record in `out` */
    struct lq_trust_store *trust; /* held until the handshake is done */
    const struct lq_revocations *revocations; /* for the handshake; may be NULL */
    enum lq_port_kind port;
    char *host; /* the dialed host; NULL for an incoming connection */
    struct lq_identity *identity;
    struct lq_tls_fault *fault;
};

/* Creates the TLS session. `flags` includes GNUTLS_SERVER or GNUTLS_CLIENT. */
struct lq_tls *lq_tls_wrap(struct lq_stream *stream, struct lq_trust_store *trust, unsigned flags);

/* Writes pending ciphertext. Returns LQ_STREAM_OK once the kernel has accepted all of it. */
enum lq_stream_result lq_tls_flush(struct lq_tls *tls);

/* Records a message for the GnuTLS error `code`, unless an error is already recorded. */
void lq_tls_explain(struct lq_tls *tls, int code);

#endif
