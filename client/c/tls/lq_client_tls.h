/* The interface to the client's TLS layer, which tls/ implements. It is not thread-safe.
 *
 * The client's I/O code calls TLS only through a table of function pointers. Only loquet_open_with
 * and loquet_uv_open_with refer to the functions that set up TLS. A program that calls neither of
 * the two can therefore link the static library without OpenSSL. */
#ifndef LQ_CLIENT_TLS_H
#define LQ_CLIENT_TLS_H

#include "lq_api_args.h"
#include "lq_core.h"

/* The cipher suites for TLS 1.2, which only a proxy in front of the servers would choose. */
#define LQ_CLIENT_TLS_CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20:!aNULL:!PSK"

struct lq_client_tls;
struct lq_client_tls_session; /* the TLS state of one connection */

/* The TLS operations on a connection. As in lq_socket.h, no function blocks, and all failures are
 * reported to the client's state machine (struct lq_core). */
struct lq_client_tls_calls {
    /* Starts the TLS handshake on `fd`, a socket that is connected to `host`. First reloads the
     * certificate files if they have changed. The caller must free the returned session, even if
     * the connection fails. */
    struct lq_client_tls_session *(*begin)(struct lq_client_tls *tls, struct lq_core *core,
                                           struct lq_connection *connection, int fd,
                                           const char *host);
    /* Writes any buffered output and reads available input. Calls lq_core_connected when the
     * handshake completes. */
    void (*receive)(struct lq_client_tls_session *session);
    /* See lq_socket_transmit. */
    void (*transmit)(struct lq_client_tls_session *session);
    /* Returns whether the session has buffered output that the kernel did not accept. */
    bool (*is_full)(const struct lq_client_tls_session *session);
    /* Frees a session without sending anything, since after a fork the connection may belong to
     * another process. */
    void (*end)(struct lq_client_tls_session *session);
    /* Writes the error message for LQ_WHY_UNTRUSTED or LQ_WHY_TLS_ALERT. */
    void (*explain)(const struct lq_client_tls *tls, const struct lq_operation_outcome *outcome,
                    const char *where, char *ret_text, size_t cap);
    void (*close)(struct lq_client_tls *tls);
};

/* A client's TLS configuration: its certificate and its trust store. */
struct lq_client_tls {
    const struct lq_client_tls_calls *calls;
    char name[128]; /* the first name in the client certificate, truncated; "" if none */
};

static inline bool lq_client_tls_is_given(const char *option)
{
    return option != NULL && option[0] != '\0';
}

static inline bool lq_client_tls_is_wanted(const struct loquet_options *options)
{
    return lq_client_tls_is_given(options->cert) || lq_client_tls_is_given(options->key) ||
           lq_client_tls_is_given(options->ca) || lq_client_tls_is_given(options->server_name);
}

/* Loads the files that the options name. The caller owns `*ret_tls`, which is NULL if the options
 * do not enable TLS. On failure, returns false and fills in `ret_why`, which may be NULL. */
bool lq_client_tls_open(const struct loquet_options *options, struct lq_client_tls **ret_tls,
                        struct loquet_why *ret_why);

/* Like lq_client_tls_open, but `options` may come from a program that was built against another
 * version of the library. `ret_options` receives a copy of the options in this version's layout.
 *
 * This function is inline so that a program needs to link OpenSSL only if it calls the function. */
static inline bool lq_client_tls_read_options(const struct loquet_options *options,
                                              struct loquet_options *ret_options,
                                              struct lq_client_tls **ret_tls,
                                              struct loquet_why *ret_why)
{
    const char *problem = lq_api_args_read_options(options, ret_options);

    if (problem != NULL) {
        (void)lq_api_args_refuse(problem, ret_why);
        return false;
    }
    return lq_client_tls_open(ret_options, ret_tls, ret_why);
}

/* Returns the SSL_CTX for connections that the client's state machine (struct lq_core) does not
 * manage. First reloads the certificate files if they have changed. The context verifies the
 * server's certificate, but does not check its host name. The context stays valid until the next
 * connection is made or this function is called again. This function exists only in builds with
 * OpenSSL. */
struct ssl_ctx_st *lq_client_tls_context(struct lq_client_tls *tls);

/* Frees the TLS configuration. `tls` may be NULL. */
static inline void lq_client_tls_close(struct lq_client_tls *tls)
{
    if (tls != NULL) {
        tls->calls->close(tls);
    }
}

#endif
