/* TLS over a stream (lq_stream.h): the handshake, and then the stream's operations. A stream belongs
 * to one thread at a time. */
#ifndef LQ_TLS_H
#define LQ_TLS_H

#include "lq_stream.h"
#include "lq_trust_store.h"

/* Begins every handshake, and no frame, hello or HTTP request. */
#define LQ_TLS_FIRST_BYTE 0x16

enum lq_shake {
    LQ_SHAKE_DONE,
    LQ_SHAKE_READ,           /* go on when the descriptor can be read */
    LQ_HANDSHAKE_WANT_WRITE, /* or written */
    LQ_SHAKE_FAILED,         /* one side refuses the other: see lq_tls_fault */
    LQ_HANDSHAKE_CLOSED,     /* the other side left without a word; errno is 0 unless it broke */
};

/* Put TLS over a plain stream of which nothing was read; closing the stream frees all. Who dials
 * looks for a node at `host`. */
void lq_tls_accept(struct lq_stream *stream, struct lq_trust_store *trust, enum lq_port_kind port);
void lq_tls_dial(struct lq_stream *stream, struct lq_trust_store *trust, const char *host);

/* Goes on with the handshake. Nothing may be read or written before DONE, nor after another end. */
enum lq_shake lq_tls_shake(struct lq_stream *stream);

/* Why the handshake or a read failed; NULL if not because of TLS. */
const struct lq_tls_fault *lq_tls_fault(const struct lq_stream *stream);

/* After FAILED: sends the alert, and no more. */
void lq_tls_refuse(struct lq_stream *stream);

/* Lives as long as the stream. NULL: it is plain, no certificate was asked for, or on the admin port
 * none was shown. */
const struct lq_identity *lq_tls_identity(const struct lq_stream *stream);

/* Whether the other side's certificate is for that host. */
bool lq_tls_matches_host(const struct lq_stream *stream, const char *host);

#endif
