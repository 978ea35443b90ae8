/* Private declarations shared by the files that implement lq_client_tls.h.
 *
 *     lq_client_tls.c          the client's certificate files, and when they are reloaded
 *     lq_client_tls_context.c  loading of those files into an SSL_CTX
 *     lq_client_tls_session.c  one connection
 *     lq_client_tls_errors.c   error messages for rejected handshakes
 *     lq_client_tls_fork.c     fork and exit safety */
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
    SSL_CTX *context;                              /* used for new connections */
    char *paths[LQ_CLIENT_TLS_N_FILES];            /* absolute paths; NULL if not configured */
    struct stat file_stats[LQ_CLIENT_TLS_N_FILES]; /* taken just before `context` was loaded */
    char server_name[LQ_HOST_MAX + 1];             /* "" selects the endpoint's host */
    char problem[256]; /* why the current files could not be loaded, or "" */
};

/* Call lq_client_tls_enter before using OpenSSL and lq_client_tls_leave afterwards. Such pairs must
 * not be nested. Both functions clear the thread's OpenSSL error queue. */
void lq_client_tls_enter(void);
void lq_client_tls_leave(void);

/* Loads the files into a new context, which the caller owns. On failure, returns NULL and sets
 * `client->problem`. */
SSL_CTX *lq_client_tls_context_new(struct lq_client_tls_client *client);

/* Writes the first name in the client certificate of `context` to `ret_name`, or "" if there is
 * none. The name is formatted as servers display it (docs/operate/access.md). */
void lq_client_tls_context_name(const SSL_CTX *context, char *ret_name, size_t cap);

/* These functions implement struct lq_client_tls_calls. The server's certificate must
 * match `host`. */
struct lq_client_tls_session *lq_client_tls_session_begin(SSL_CTX *context, struct lq_core *core,
                                                          struct lq_connection *connection, int fd,
                                                          const char *host);
void lq_client_tls_session_receive(struct lq_client_tls_session *session);
void lq_client_tls_session_transmit(struct lq_client_tls_session *session);
bool lq_client_tls_session_is_full(const struct lq_client_tls_session *session);
void lq_client_tls_session_end(struct lq_client_tls_session *session);
void lq_client_tls_explain(const struct lq_client_tls *tls,
                           const struct lq_operation_outcome *outcome, const char *where,
                           char *ret_text, size_t cap);

#endif
