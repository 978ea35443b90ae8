/* TLS configuration of the command line. The client library loads the certificates. This module
 * applies the library's verification rules to the connections made outside the library, by libcurl
 * and by lq_admin_port_match.h. */
#ifndef LQ_CLI_TLS_H
#define LQ_CLI_TLS_H

#include "lq_cli.h"
#include "lq_client_tls.h"

#include <openssl/types.h>

/* Sets `*is_on` from LOQUET_TLS, unless that variable is unset or blank. If its value is invalid,
 * prints the error and returns false. */
bool lq_cli_tls_read_switch(const struct lq_cli *cli, bool *is_on);

/* Returns the configured endpoints and TLS files as client library options. */
struct loquet_options lq_cli_tls_options(const struct lq_cli *cli);

/* Loads the TLS files for connections made by the client library. The caller owns `*ret_tls`, which
 * is NULL if TLS is disabled. On failure, prints the error and returns false; the caller should
 * exit with LQ_EXIT_USAGE. */
bool lq_cli_tls_open(const struct lq_cli *cli, struct lq_client_tls **ret_tls);

/* Loads the process-wide TLS configuration that the functions below use. Call it only once. Fails
 * like lq_cli_tls_open. */
bool lq_cli_tls_init(const struct lq_cli *cli);
bool lq_cli_tls_is_on(void);

/* Gets the whole days until the client certificate expires. Returns false without a certificate, or
 * if it has enough of its lifetime left. */
bool lq_cli_tls_days_left(int *ret_days);

/* The state and result of one TLS handshake. */
struct lq_handshake {
    char host[LQ_HOST_MAX + 1]; /* set by the caller: the name to verify */
    /* the client's side of the handshake is done; the server may still reject the client */
    bool is_complete;
    enum lq_why why; /* why one side rejected the other, or LQ_WHY_NOTHING */
    int code;
};

/* Configures a new SSL context for a single connection. `handshake` must outlive the connection. */
bool lq_cli_tls_apply(SSL_CTX *context, struct lq_handshake *handshake);

/* Returns whether the handshake failed because either side's certificate, or its CA's, has expired. */
bool lq_cli_tls_has_expired(const struct lq_handshake *handshake);

/* Formats `handshake->why` as an error message. */
void lq_cli_tls_explain(const struct lq_handshake *handshake, char *ret_text, size_t cap);

/* Reports that `what` failed because of an ACL or certificate error. Returns LQ_EXIT_DENIED. */
enum lq_exit lq_cli_tls_deny(const struct lq_cli *cli, const char *what, const char *why);

/* Returns a hint to append to an ACL or certificate error. It names the TLS options that are not
 * set, and is "" if there are none. */
const char *lq_cli_tls_advice(const struct lq_cli *cli);

#endif
