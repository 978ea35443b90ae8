/* What lq_tls.c and lq_tls_handshake.c share. */
#ifndef LQ_TLS_IMPL_H
#define LQ_TLS_IMPL_H

#include "lq_buffer.h"
#include "lq_tls.h"

struct lq_tls {
    gnutls_session_t session;
    int fd;
    bool is_established;
    uint8_t
        plaintext_alert; /* the latest record of the handshake was this alert, not encrypted; else 0 */
    enum lq_stream_result end; /* of the input, behind `in`; OK: it has none yet */
    int read_error, write_error;
    struct lq_view ciphertext;    /* during a read: what came, and is not decrypted yet */
    struct lq_buffer in;          /* decrypted, and more than was asked for */
    struct lq_buffer out;         /* encrypted, and not taken by the kernel */
    size_t out_plain_len;         /* what that stands for */
    struct lq_trust_store *trust; /* until the handshake is done */
    enum lq_port_kind port;
    char *host; /* NULL: it came in */
    struct lq_identity *identity;
    struct lq_tls_fault *fault;
};

/* Makes the session, as GNUTLS_SERVER or GNUTLS_CLIENT. */
struct lq_tls *lq_tls_wrap(struct lq_stream *stream, struct lq_trust_store *trust, unsigned flags);

/* OK: the kernel has all that was encrypted. */
enum lq_stream_result lq_tls_flush(struct lq_tls *tls);

/* Words an error of GnuTLS, unless there is a fault already. */
void lq_tls_explain(struct lq_tls *tls, int code);

#endif
