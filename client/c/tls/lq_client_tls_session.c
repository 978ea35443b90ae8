/* One TLS connection. OpenSSL works on two memory BIOs and never touches the socket. This avoids
 * SIGPIPE, and lets the client know exactly which bytes were sent.
 *
 * An encrypted record cannot be withdrawn, because the next record depends on it. Frames therefore
 * stay in the core, definitely unsent, until no output is buffered and the socket is writable. They
 * are then encrypted as one record. They count as sent unless the write reports that the connection
 * is gone, since a server cannot use a partial record.
 *
 * All received data is decrypted immediately, because poll does not report data that is buffered in
 * user space. No close_notify is sent or required, because frames are self-delimiting. */
#include "lq_client_tls_impl.h"
#include "lq_mem.h"
#include "lq_socket.h"
#include "lq_time.h"

#include <errno.h>
#include <openssl/err.h>
#include <string.h>

_Static_assert(LQ_CONNECTION_OUT_MAX <= SSL3_RT_MAX_PLAIN_LENGTH, "one write is one record");

struct lq_client_tls_session {
    struct lq_core *core;
    struct lq_connection *connection;
    SSL *ssl;
    BIO *in, *out;   /* owned by `ssl` */
    size_t out_sent; /* bytes of `out` that the kernel has accepted */
    int fd;
    bool is_full;      /* the kernel did not accept all of `out` */
    bool has_received; /* the server has sent at least one byte */
    bool has_content;  /* application data has arrived, so the server accepted the client */
};

static void lose(struct lq_client_tls_session *session, enum lq_why why, int code)
{
    lq_core_lost(session->core, session->connection, lq_time_now_ms(), why, code);
}

/* Writes as much buffered output as the kernel accepts. Returns 0, or an errno if the connection is
 * broken. */
static int flush(struct lq_client_tls_session *session)
{
    char *bytes = NULL;
    size_t len = (size_t)BIO_get_mem_data(session->out, &bytes);
    ssize_t n;

    if (len == 0) {
        return 0;
    }
    n = send(session->fd, bytes + session->out_sent, len - session->out_sent, MSG_NOSIGNAL);
    if (n < 0 && !lq_socket_is_temporary(errno)) {
        return errno;
    }
    session->out_sent += n > 0 ? (size_t)n : 0;
    session->is_full = session->out_sent < len;
    if (!session->is_full) {
        session->out_sent = 0;
        (void)BIO_reset(session->out);
    }
    return 0;
}

/* Handles the failure `result` of an OpenSSL call. Closes the connection, unless OpenSSL only needs
 * more input. */
static void handle_ssl_error(struct lq_client_tls_session *session, int result)
{
    int error = SSL_get_error(session->ssl, result);
    int alert = ERR_GET_REASON(ERR_peek_error()) - SSL_AD_REASON_OFFSET;
    long verify_result = SSL_get_verify_result(session->ssl);

    if (error == SSL_ERROR_WANT_READ) {
        return;
    }
    (void)flush(session); /* send the client's alert, so that the server can log it */
    if (error == SSL_ERROR_ZERO_RETURN) {
        lose(session, LQ_WHY_EOF, 0);
    } else if (verify_result != X509_V_OK) {
        lose(session, LQ_WHY_UNTRUSTED, (int)verify_result);
    } else if (!session->has_content && alert > 0 && alert <= UINT8_MAX &&
               alert != SSL_AD_INTERNAL_ERROR && alert != SSL_AD_BAD_RECORD_MAC) {
        lose(session, LQ_WHY_TLS_ALERT, alert);
    } else {
        lose(session, LQ_WHY_BROKEN, EPROTO);
    }
}

/* ---- Reading. */

static void continue_handshake(struct lq_client_tls_session *session)
{
    int result = SSL_connect(session->ssl);

    if (result == 1) {
        lq_core_connected(session->core, session->connection, lq_time_now_ms());
    } else {
        handle_ssl_error(session, result);
    }
}

static void decrypt(struct lq_client_tls_session *session)
{
    while (lq_core_is_open(session->connection) &&
           (BIO_pending(session->in) > 0 || SSL_has_pending(session->ssl) == 1)) {
        size_t cap;
        uint8_t *space = lq_core_input_buffer(session->core, session->connection, &cap);
        int n = SSL_read(session->ssl, space, (int)cap);
        if (n <= 0) {
            handle_ssl_error(session, n);
            return;
        }
        session->has_content = true;
        lq_core_received(session->core, session->connection, (size_t)n, lq_time_now_ms());
    }
}

static void handle_input(struct lq_client_tls_session *session, const uint8_t *bytes, int len)
{
    if (!session->has_received && bytes[0] != SSL3_RT_HANDSHAKE && bytes[0] != SSL3_RT_ALERT) {
        lose(session, LQ_WHY_NO_TLS, 0);
        return;
    }
    session->has_received = true;
    if (BIO_write(session->in, bytes, len) != len) {
        lose(session, LQ_WHY_BROKEN, ENOMEM);
        return;
    }
    if (!lq_core_is_open(session->connection)) {
        continue_handshake(session);
    }
    decrypt(session);
}

static void read_socket(struct lq_client_tls_session *session)
{
    uint8_t bytes[LQ_CONNECTION_IN_MAX];

    for (int i = 0; i < LQ_READS_PER_ITERATION && !lq_core_is_closed(session->connection); i++) {
        ssize_t n = recv(session->fd, bytes, sizeof bytes, 0);
        if (n > 0) {
            handle_input(session, bytes, (int)n);
        } else if (n == 0) {
            lose(session, LQ_WHY_EOF, 0);
        } else if (!lq_socket_is_temporary(errno)) {
            lose(session, LQ_WHY_BROKEN, errno);
        }
        if (n < (ssize_t)sizeof bytes) {
            return;
        }
    }
}

/* ---- Writing. */

/* Flushes the buffered output. Returns false if the connection was lost. */
static bool write_socket(struct lq_client_tls_session *session)
{
    int code = flush(session);

    if (code != 0) {
        read_socket(session); /* the server may have sent an alert with the reason */
        lose(session, LQ_WHY_BROKEN, code);
    }
    return code == 0;
}

/* Encrypts and writes one record. Returns whether another record may follow. */
static bool write_record(struct lq_client_tls_session *session)
{
    size_t len;
    const uint8_t *bytes =
        lq_core_output(session->core, session->connection, lq_time_now_ms(), &len);

    if (len == 0) {
        return false;
    }
    if (session->is_full || !lq_socket_is_writable(session->fd)) {
        lq_core_full(session->core, session->connection);
        return false;
    }
    if (SSL_write(session->ssl, bytes, (int)len) != (int)len) {
        lose(session, LQ_WHY_BROKEN, EPROTO);
        return false;
    }
    if (!write_socket(session)) {
        return false;
    }
    lq_core_wrote(session->core, session->connection, len);
    return true;
}

/* ---- Session setup, and the functions that the I/O driver calls. */

/* Sets the name or address that the server's certificate must match. Strips the zone of
 * "fe80::1%eth0" and the trailing dot of "example.org.", since certificates contain neither. */
static bool expect_host(SSL *ssl, const char *host)
{
    char name[LQ_HOST_MAX + 1];
    size_t len = strcspn(host, "%");
    bool is_address;

    len -= len > 0 && host[len - 1] == '.';
    if (len == 0 || len > LQ_HOST_MAX || host[0] == '.') {
        /* OpenSSL would match an empty name with any host, and a name with a leading dot with any
         * subdomain. */
        return false;
    }
    memcpy(name, host, len);
    name[len] = '\0';
    is_address = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1;
    ERR_clear_error();
    return is_address ||
           (SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, name) == 1);
}

static bool set_up(struct lq_client_tls_session *session, SSL_CTX *context, const char *host)
{
    session->ssl = SSL_new(context);
    if (session->ssl == NULL) {
        return false;
    }
    session->in = BIO_new(BIO_s_mem());
    session->out = BIO_new(BIO_s_mem());
    SSL_set_bio(session->ssl, session->in, session->out);
    return session->in != NULL && session->out != NULL && expect_host(session->ssl, host);
}

struct lq_client_tls_session *lq_client_tls_session_begin(SSL_CTX *context, struct lq_core *core,
                                                          struct lq_connection *connection, int fd,
                                                          const char *host)
{
    struct lq_client_tls_session *session = lq_malloc(sizeof *session);

    *session = (struct lq_client_tls_session){.core = core, .connection = connection, .fd = fd};
    lq_core_tls_started(core, connection, lq_time_now_ms());
    lq_client_tls_enter();
    if (set_up(session, context, host)) {
        continue_handshake(session);
        (void)write_socket(session);
    } else {
        lose(session, LQ_WHY_DIAL, EPROTO);
    }
    lq_client_tls_leave();
    return session;
}

void lq_client_tls_session_receive(struct lq_client_tls_session *session)
{
    lq_client_tls_enter();
    read_socket(session);
    if (!lq_core_is_closed(session->connection)) {
        (void)write_socket(session);
    }
    lq_client_tls_leave();
}

void lq_client_tls_session_transmit(struct lq_client_tls_session *session)
{
    lq_client_tls_enter();
    while (write_record(session)) {
    }
    lq_client_tls_leave();
}

bool lq_client_tls_session_is_full(const struct lq_client_tls_session *session)
{
    return session->is_full;
}

void lq_client_tls_session_end(struct lq_client_tls_session *session)
{
    lq_client_tls_enter();
    SSL_free(session->ssl);
    lq_client_tls_leave();
    lq_free(session);
}
