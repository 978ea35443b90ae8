/* The certificates of this process. The client library reads them, and its rules for a server's
 * certificate also hold for the connections that it does not make: those of libcurl and of lq_server_nonce.h. */
#ifndef LQ_CLI_TLS_H
#define LQ_CLI_TLS_H

#include "lq_cli.h"
#include "lq_client_tls.h"

#include <openssl/types.h>

/* The endpoints and files that were given, for the library. */
struct loquet_options lq_cli_tls_options(const struct lq_cli *cli);

/* Reads the files for a driver: `ret_tls` is the caller's, NULL without TLS. False after saying what is
 * wrong; exit with LQ_EXIT_USAGE then. */
bool lq_cli_tls_open(const struct lq_cli *cli, struct lq_client_tls **ret_tls);

/* The same for all that follows here, until the process ends. Once. */
bool lq_cli_tls_init(const struct lq_cli *cli);
bool lq_cli_tls_is_on(void);

/* Whole days until our own certificate ends. False: there is none. */
bool lq_cli_tls_days_left(int *ret_days);

/* What became of one handshake. */
struct lq_handshake {
    char host[LQ_HOST_MAX + 1]; /* the caller's to set: what the server's certificate must name */
    bool is_over;               /* on our side; the server may still refuse */
    enum lq_why why;            /* one side does not accept the other; or LQ_WHY_NOTHING */
    int code;
};

/* Sets up a new context for one connection, which `handshake` must outlive. */
bool lq_cli_tls_apply(SSL_CTX *context, struct lq_handshake *handshake);

/* Puts `why` into words. */
void lq_cli_tls_explain(const struct lq_handshake *handshake, char *ret_text, size_t cap);

/* Says that `what` is so because of a right or a certificate. Returns LQ_EXIT_DENIED. */
enum lq_exit lq_cli_tls_deny(const struct lq_cli *cli, const char *what, const char *why);

/* To follow such a message: the options that were not given, or "". */
const char *lq_cli_tls_advice(const struct lq_cli *cli);

#endif
