/* What the files behind lq_client_tls.h share. Nobody else includes this.
 *
 *   lq_client_tls.c          a client's files, and when they are read
 *   lq_client_tls_context.c  what is in them
 *   lq_client_tls_session.c  one connection
 *   lq_client_tls_errors.c    why it was refused
 *   lq_client_tls_fork.c    OpenSSL in a process that forks and exits as it likes
 */
#ifndef LQ_CLIENT_TLS_IMPL_H
#define LQ_CLIENT_TLS_IMPL_H

#include "lq_client_limits.h"
#include "lq_client_tls.h"

#include <openssl/ssl.h>
#include <sys/stat.h>

enum lq_client_tls_file { LQ_CLIENT_TLS_CERT, LQ_CLIENT_TLS_KEY, LQ_CLIENT_TLS_CA };
#define LQ_CLIENT_TLS_N_FILES 3

struct lq_client_tls_client {
    struct lq_client_tls tls;
    SSL_CTX *context;                              /* for new connections */
    char *paths[LQ_CLIENT_TLS_N_FILES];            /* absolute; NULL: none */
    struct stat file_stats[LQ_CLIENT_TLS_N_FILES]; /* from just before `context` was read */
    char server_name[LQ_HOST_MAX + 1];             /* "": the host of the endpoint */
    char problem[256]; /* why the files as they are now are not used; or "" */
};

/* All calls of OpenSSL stand between these two, which do not nest. The thread's queue of OpenSSL's
 * errors is empty after each. */
void lq_client_tls_enter(void);
void lq_client_tls_leave(void);

/* Reads the files into a new context, which is the caller's. NULL: `client->fault` says why. */
SSL_CTX *lq_client_tls_context_new(struct lq_client_tls_client *client);

/* The first name in a context's certificate, as servers show it (docs/security.md); or "". */
void lq_client_tls_context_name(const SSL_CTX *context, char *ret_name, size_t cap);

/* See struct lq_client_tls_calls. The server's certificate must name `host`. */
struct lq_client_tls_session *lq_client_tls_session_begin(SSL_CTX *context, struct lq_core *core,
                                                          struct lq_channel *channel, int fd,
                                                          const char *host);
void lq_client_tls_session_receive(struct lq_client_tls_session *session);
void lq_client_tls_session_transmit(struct lq_client_tls_session *session);
bool lq_client_tls_session_is_full(const struct lq_client_tls_session *session);
void lq_client_tls_session_end(struct lq_client_tls_session *session);
void lq_client_tls_explain(const struct lq_client_tls *tls,
                           const struct lq_operation_outcome *outcome, const char *where,
                           char *ret_text, size_t cap);

#endif
