/* The operations of an encrypted stream.
 *
 * GnuTLS reads from a memory buffer, and its writes never block on a full socket. Reading a request
 * and writing its response therefore take one system call each, as they do without TLS.
 *
 * The peer cannot decrypt a partial TLS record. Bytes therefore count as written only when the
 * kernel has accepted their whole record. This lets the server know exactly whether a grant was
 * sent, as it does on a plain stream. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_tls_impl.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RECORD_BYTES ((size_t)16384)

/* Bounds on the size of one read. The minimum holds a whole record with its overhead. */
#define CIPHERTEXT_MIN (RECORD_BYTES + 2048 + 5)
#define CIPHERTEXT_MAX ((size_t)65536)

/* Maximum plaintext bytes per write call. */
#define WRITE_MAX (16 * RECORD_BYTES)

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

static bool is_transient(int error)
{
    return error == EAGAIN || error == EINTR;
}

static void drop_front(struct lq_buffer *buffer, size_t len)
{
    buffer->len -= len;
    memmove(buffer->bytes, buffer->bytes + len, buffer->len);
    if (buffer->len == 0) {
        lq_buffer_done(buffer);
    }
}

/* ---- Reading. */

/* The GnuTLS pull callback. During the handshake it reads directly from the socket, so that no
 * application data is read ahead. Afterwards it reads from `ciphertext`. */
static ssize_t pull(void *context, void *bytes, size_t cap)
{
    struct lq_tls *tls = context;
    size_t len = least(cap, tls->ciphertext.len);
    if (!tls->is_established) {
        ssize_t n = recv(tls->fd, bytes, cap, 0);
        const uint8_t *body = bytes;
        bool is_alert = n == 2 && (body[0] == GNUTLS_AL_FATAL || body[1] == GNUTLS_A_USER_CANCELED);
        tls->plaintext_alert = is_alert ? body[1] : 0;
        tls->read_error = n < 0 && !is_transient(errno) ? errno : 0;
        return n;
    }
    if (len == 0) {
        errno = EAGAIN;
        return -1;
    }
    memcpy(bytes, tls->ciphertext.bytes, len);
    tls->ciphertext = (struct lq_view){tls->ciphertext.bytes + len, tls->ciphertext.len - len};
    return (ssize_t)len;
}

/* Decrypts all received bytes. Plaintext beyond `cap` is buffered in `in`. */
static size_t decrypt(struct lq_tls *tls, uint8_t *ret_bytes, size_t cap)
{
    size_t len = 0;
    while (tls->ciphertext.len > 0 && tls->end == LQ_STREAM_OK) {
        size_t before = tls->ciphertext.len;
        gnutls_packet_t packet = NULL;
        gnutls_datum_t plain;
        ssize_t n = gnutls_record_recv_packet(tls->session, &packet);
        if (n > 0) {
            size_t fits = least((size_t)n, cap - len);
            gnutls_packet_get(packet, &plain, NULL);
            memcpy(ret_bytes + len, plain.data, fits);
            len += fits;
            if (fits < (size_t)n) {
                lq_buffer_add(&tls->in, plain.data + fits, (size_t)n - fits);
            }
        } else if (n == 0) {
            tls->end = LQ_STREAM_EOF;
        } else if ((n != GNUTLS_E_AGAIN && n != GNUTLS_E_WARNING_ALERT_RECEIVED) ||
                   tls->ciphertext.len == before) {
            lq_tls_explain(tls, (int)n);
            tls->end = LQ_STREAM_BROKEN;
            tls->read_error = EPROTO;
        }
        gnutls_packet_deinit(packet);
    }
    tls->ciphertext = (struct lq_view){0};
    return len;
}

/* Reads and decrypts once. EOF without close_notify counts as a normal EOF, because the framing
 * already detects truncation. */
static size_t receive(struct lq_tls *tls, uint8_t *ret_bytes, size_t cap)
{
    static _Thread_local uint8_t ciphertext[CIPHERTEXT_MAX];
    ssize_t n = recv(tls->fd, ciphertext,
                     cap < CIPHERTEXT_MIN ? CIPHERTEXT_MIN : least(cap, CIPHERTEXT_MAX), 0);
    if (n > 0) {
        tls->ciphertext = (struct lq_view){ciphertext, (size_t)n};
        return decrypt(tls, ret_bytes, cap);
    }
    if (n == 0 || !is_transient(errno)) {
        tls->end = n == 0 ? LQ_STREAM_EOF : LQ_STREAM_BROKEN;
        tls->read_error = errno;
    }
    return 0;
}

static enum lq_stream_result tls_read(struct lq_stream *stream, uint8_t *ret_bytes, size_t cap,
                                      size_t *ret_len)
{
    struct lq_tls *tls = stream->tls;
    size_t len = least(cap, tls->in.len);
    LQ_CHECK(tls->is_established && cap > 0);
    if (len > 0) {
        memcpy(ret_bytes, tls->in.bytes, len);
        drop_front(&tls->in, len);
    } else if (tls->end == LQ_STREAM_OK) {
        len = receive(tls, ret_bytes, cap);
    }
    *ret_len = len;
    stream->has_input = len > 0 && (tls->in.len > 0 || tls->end != LQ_STREAM_OK);
    if (len > 0) {
        return LQ_STREAM_OK;
    }
    errno = tls->read_error;
    return tls->end == LQ_STREAM_OK ? LQ_STREAM_BLOCKED : tls->end;
}

/* ---- Writing. */

static size_t send_some(struct lq_tls *tls, const void *bytes, size_t len)
{
    ssize_t n = send(tls->fd, bytes, len, MSG_NOSIGNAL);
    if (n < 0 && !is_transient(errno)) {
        tls->write_error = errno;
    }
    return n < 0 ? 0 : (size_t)n;
}

/* The GnuTLS push callback. Handshake records are batched, so that they are sent in one TCP
 * segment. */
static ssize_t push(void *context, const void *bytes, size_t len)
{
    struct lq_tls *tls = context;
    size_t sent = tls->is_established && tls->out.len == 0 ? send_some(tls, bytes, len) : 0;
    if (sent < len) {
        lq_buffer_add(&tls->out, (const uint8_t *)bytes + sent, len - sent);
    }
    return (ssize_t)len;
}

enum lq_stream_result lq_tls_flush(struct lq_tls *tls)
{
    if (tls->out.len > 0 && tls->write_error == 0) {
        drop_front(&tls->out, send_some(tls, tls->out.bytes, tls->out.len));
    }
    return tls->write_error != 0 ? LQ_STREAM_BROKEN
           : tls->out.len > 0    ? LQ_STREAM_BLOCKED
                                 : LQ_STREAM_OK;
}

/* Encrypts one record from `views`, starting after the first `skip` bytes. Returns false if no
 * bytes remain. */
static bool encrypt_record(struct lq_tls *tls, const struct lq_view *views, size_t n, size_t skip)
{
    static _Thread_local uint8_t plain[RECORD_BYTES];
    size_t len = 0;
    ssize_t taken;
    for (size_t i = 0; i < n && len < sizeof plain; i++) {
        size_t from = least(skip, views[i].len),
               part = least(views[i].len - from, sizeof plain - len);
        memcpy(plain + len, views[i].bytes + from, part);
        skip -= from;
        len += part;
    }
    if (len == 0) {
        return false;
    }
    taken = gnutls_record_send(tls->session, plain, len);
    if (taken > 0) {
        tls->out_plain_len = (size_t)taken;
    } else {
        tls->write_error = EPROTO;
    }
    return true;
}

static enum lq_stream_result tls_write(struct lq_stream *stream, const struct lq_view *views,
                                       size_t n, size_t *ret_len)
{
    struct lq_tls *tls = stream->tls;
    enum lq_stream_result result;
    size_t len = 0;
    LQ_CHECK(tls->is_established);
    while ((result = lq_tls_flush(tls)) == LQ_STREAM_OK) {
        len += tls->out_plain_len;
        tls->out_plain_len = 0;
        if (len >= WRITE_MAX || !encrypt_record(tls, views, n, len)) {
            break;
        }
    }
    *ret_len = len;
    return len > 0 ? LQ_STREAM_OK : result;
}

/* ---- Setup and teardown. */

/* Sends the close_notify alert, unless a TLS record is partially sent. In that case, sending the
 * alert would first send the rest of the record. The caller was never told that the record was
 * written, so the peer must not receive all of it. */
static void tls_shutdown(struct lq_stream *stream)
{
    if (stream->tls->is_established && stream->tls->out.len == 0) {
        (void)gnutls_bye(stream->tls->session, GNUTLS_SHUT_WR);
    }
    (void)shutdown(stream->fd, SHUT_WR);
}

static void free_tls(struct lq_tls *tls)
{
    gnutls_deinit(tls->session);
    lq_trust_store_drop(tls->trust);
    lq_buffer_done(&tls->in);
    lq_buffer_done(&tls->out);
    lq_free(tls->host);
    lq_free(tls->identity);
    lq_free(tls->fault);
    lq_free(tls);
}

static void tls_close(struct lq_stream *stream)
{
    free_tls(stream->tls);
    (void)close(stream->fd);
    *stream = (struct lq_stream){.fd = -1};
}

void lq_tls_abandon(struct lq_stream *stream, struct lq_buffer *ret_alert)
{
    struct lq_tls *tls = stream->tls;
    if (tls->fault->alert != GNUTLS_A_CLOSE_NOTIFY) {
        (void)gnutls_alert_send(tls->session, GNUTLS_AL_FATAL, tls->fault->alert);
    }
    *ret_alert = tls->out;
    lq_buffer_init(&tls->out);
    free_tls(tls);
    *stream = lq_stream_of(stream->fd);
}

struct lq_tls *lq_tls_wrap(struct lq_stream *stream, struct lq_trust_store *trust, unsigned flags)
{
    static const struct lq_stream_ops ops = {
        .read = tls_read, .write = tls_write, .shutdown = tls_shutdown, .close = tls_close};
    struct lq_tls *tls = lq_calloc(1, sizeof *tls);
    LQ_CHECK(stream->tls == NULL);
    tls->fd = stream->fd;
    tls->trust = lq_trust_store_hold(trust);
    LQ_CHECK(gnutls_init(&tls->session, flags | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS) == 0);
    LQ_CHECK(gnutls_priority_set(tls->session, trust->priority) == 0);
    LQ_CHECK(gnutls_credentials_set(tls->session, GNUTLS_CRD_CERTIFICATE, trust->credentials) == 0);
    gnutls_transport_set_ptr(tls->session, tls);
    gnutls_transport_set_pull_function(tls->session, pull);
    gnutls_transport_set_push_function(tls->session, push);
    stream->ops = &ops;
    stream->tls = tls;
    return tls;
}
