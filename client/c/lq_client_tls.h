/* TLS under the core's channels. The driver reaches it only through a table, and only
 * loquet_open_with and its twin refer to lq_client_tls_open: so a program that calls neither links the
 * archive without OpenSSL. tls/ has what is behind the table. Not thread-safe. */
#ifndef LQ_CLIENT_TLS_H
#define LQ_CLIENT_TLS_H

#include "lq_core.h"

struct lq_client_tls;
struct lq_client_tls_session; /* one connection */

/* As in lq_socket.h, nothing blocks, and all failures are reported to the core. */
struct lq_client_tls_calls {
    /* Begins the handshake on a socket that was connected to `host`, after reading the files again if
     * they have changed. The session is the caller's, even if the channel is lost. */
    struct lq_client_tls_session *(*begin)(struct lq_client_tls *tls, struct lq_core *core,
                                           struct lq_channel *channel, int fd, const char *host);
    /* Writes what was left over, and reads what has come. Ends the handshake with
     * lq_core_connected. */
    void (*receive)(struct lq_client_tls_session *session);
    /* See lq_socket_transmit. */
    void (*transmit)(struct lq_client_tls_session *session);
    /* Whether bytes are left over that the kernel did not take. */
    bool (*is_full)(const struct lq_client_tls_session *session);
    /* Frees a session. Sends nothing: after a fork the connection may be another process's. */
    void (*end)(struct lq_client_tls_session *session);
    /* Puts LQ_WHY_UNTRUSTED and LQ_WHY_ALERT into words. */
    void (*explain)(const struct lq_client_tls *tls, const struct lq_operation_outcome *outcome,
                    const char *where, char *ret_text, size_t cap);
    void (*close)(struct lq_client_tls *tls);
};

/* A client's certificate, and whom it trusts. */
struct lq_client_tls {
    const struct lq_client_tls_calls *calls;
    char name[128]; /* the first in the certificate, cut to fit; "": there is none */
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

/* Reads the files that the options name. `ret_tls` is the caller's, NULL if they ask for no TLS.
 * False: `ret_why` (or NULL) says what is wrong. */
bool lq_client_tls_open(const struct loquet_options *options, struct lq_client_tls **ret_tls,
                        struct loquet_why *ret_why);

/* For connections that are not the core's: the SSL_CTX, after reading the files again if they have
 * changed. It checks all but the host, and is valid until the next connection or call. Only in a
 * build with OpenSSL. */
struct ssl_ctx_st *lq_client_tls_context(struct lq_client_tls *tls);

/* NULL is fine. */
static inline void lq_client_tls_close(struct lq_client_tls *tls)
{
    if (tls != NULL) {
        tls->calls->close(tls);
    }
}

#endif
