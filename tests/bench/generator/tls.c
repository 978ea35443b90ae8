/* TLS for benchmark connections, using OpenSSL. */
#include "tls.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>

#define HANDSHAKE_MS 10000
#define RECORD_BYTES 16384

static SSL_CTX *make_context(const char *ca)
{
    const char *cert = getenv("LOQUET_TLS_CERT"), *key = getenv("LOQUET_TLS_KEY");
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context == NULL || cert == NULL || key == NULL ||
        SSL_CTX_load_verify_file(context, ca) != 1 ||
        SSL_CTX_use_certificate_chain_file(context, cert) != 1 ||
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1) {
        SSL_CTX_free(context);
        return NULL;
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_NO_AUTO_CHAIN);
    (void)signal(SIGPIPE, SIG_IGN);
    return context;
}

int lq_bench_tls_start(struct lq_bench_conn *conn)
{
    static SSL_CTX *context;
    const char *ca = getenv("LOQUET_TLS_CA");
    int result;
    if (ca == NULL || ca[0] == '\0')
        return 0;
    if (context == NULL)
        context = make_context(ca);
    conn->tls = SSL_new(context);
    if (conn->tls == NULL || SSL_set_fd(conn->tls, conn->fd) != 1)
        return lq_bench_conn_fail(conn, "cannot use the files of LOQUET_TLS_CERT, _KEY and _CA");
    while ((result = SSL_connect(conn->tls)) != 1) {
        if (SSL_get_error(conn->tls, result) != SSL_ERROR_WANT_READ ||
            poll(&(struct pollfd){conn->fd, POLLIN, 0}, 1, HANDSHAKE_MS) != 1)
            return lq_bench_conn_fail(conn, "the TLS handshake failed");
    }
    return 0;
}

void lq_bench_tls_done(struct lq_bench_conn *conn)
{
    SSL_free(conn->tls);
    conn->tls = NULL;
}

static ssize_t failure(const struct lq_bench_conn *conn)
{
    int error = SSL_get_error(conn->tls, 0);
    errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
    return -1;
}

ssize_t lq_bench_tls_receive(struct lq_bench_conn *conn)
{
    size_t end = conn->in_len, len;
    do {
        if (end == conn->in_size) {
            uint8_t *more = realloc(conn->in, end + RECORD_BYTES);
            if (more == NULL)
                return -1;
            conn->in = more;
            conn->in_size += RECORD_BYTES;
        }
        if (SSL_read_ex(conn->tls, conn->in + end, conn->in_size - end, &len) != 1)
            break;
        end += len;
    } while (SSL_has_pending(conn->tls));
    return end > conn->in_len ? (ssize_t)(end - conn->in_len) : failure(conn);
}

ssize_t lq_bench_tls_send(struct lq_bench_conn *conn)
{
    size_t len;
    return SSL_write_ex(conn->tls, conn->out, conn->out_len, &len) == 1 ? (ssize_t)len
                                                                        : failure(conn);
}
