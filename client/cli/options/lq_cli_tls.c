#include "lq_cli_tls.h"

#include "lq_check.h"
#include "lq_error_text.h"
#include "lq_number.h"
#include "lq_output.h"

#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\r\n"

static struct lq_client_tls *process_tls; /* NULL if TLS is disabled */

/* ---- Loading certificates. */

bool lq_cli_tls_read_switch(const struct lq_cli *cli, bool *is_on)
{
    static const char *const words[] = {"0", "1", "false", "true", "no", "yes", "off", "on"};
    const char *text = getenv("LOQUET_TLS");

    text = text == NULL ? "" : text + strspn(text, BLANKS);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (lq_number_is_word(text, words[i])) {
            *is_on = i % 2 == 1;
            return true;
        }
    }
    if (*text != '\0') {
        (void)lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                          "LOQUET_TLS: invalid value '%.40s': expected 1 or 0", text);
    }
    return *text == '\0';
}

struct loquet_options lq_cli_tls_options(const struct lq_cli *cli)
{
    return (struct loquet_options){.size = sizeof(struct loquet_options),
                                   .endpoints = cli->endpoints.text,
                                   .cert = cli->cert,
                                   .key = cli->key,
                                   .ca = cli->ca == NULL && cli->tls ? LOQUET_SYSTEM_CA : cli->ca};
}

bool lq_cli_tls_open(const struct lq_cli *cli, struct lq_client_tls **ret_tls)
{
    struct loquet_options options = lq_cli_tls_options(cli);
    struct loquet_why why;

    if (lq_client_tls_open(&options, ret_tls, &why)) {
        return true;
    }
    (void)lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                      "%s. TLS files are set with --cert, --key and --ca, with LOQUET_TLS_CERT and "
                      "related variables, or in a configuration file",
                      why.text);
    return false;
}

bool lq_cli_tls_init(const struct lq_cli *cli)
{
    /* libcurl hands its SSL_CTX to this program, so both must use the same ABI. */
    static const char expected[] = "OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) ".";
    const char *library;

    LQ_CHECK(process_tls == NULL);
    if (!lq_cli_tls_open(cli, &process_tls)) {
        return false;
    }
    library = curl_version_info(CURLVERSION_NOW)->ssl_version;
    bool is_other_library =
        process_tls != NULL && (library == NULL || strstr(library, expected) != library);
    if (is_other_library) {
        (void)lq_out_fail(
            cli, "invalid", LQ_EXIT_USAGE,
            "TLS to admin ports requires libcurl built with OpenSSL %d, but it has %s. "
            "Build loquet again with such a libcurl: on Debian, libcurl4-openssl-dev",
            OPENSSL_VERSION_MAJOR, library == NULL ? "no TLS" : library);
        return false;
    }
    return true;
}

bool lq_cli_tls_is_on(void)
{
    return process_tls != NULL;
}

bool lq_cli_tls_days_left(int *ret_days)
{
    const X509 *own =
        process_tls == NULL ? NULL : SSL_CTX_get0_certificate(lq_client_tls_context(process_tls));
    int seconds, age_days;

    if (own == NULL || ASN1_TIME_diff(ret_days, &seconds, NULL, X509_get0_notAfter(own)) != 1) {
        return false;
    }
    *ret_days -= seconds < 0;
    /* A short-lived certificate deserves a warning only in the last fifth of its lifetime. The first
     * days do not count, because issuers backdate certificates. */
    return *ret_days < 0 ||
           (ASN1_TIME_diff(&age_days, &seconds, X509_get0_notBefore(own), NULL) == 1 &&
            age_days >= 2 && age_days >= 4 * *ret_days);
}

/* ---- Per-connection setup. */

/* Returns true for TLS alerts that mean the server rejected this client, as opposed to a broken
 * connection. */
static bool is_refusal(int alert)
{
    return (alert >= SSL_AD_HANDSHAKE_FAILURE && alert <= SSL_AD_ACCESS_DENIED) ||
           alert == SSL_AD_DECRYPT_ERROR || alert == SSL_AD_PROTOCOL_VERSION ||
           alert == SSL_AD_CERTIFICATE_REQUIRED;
}

/* Records why a handshake failed. libcurl reports most of these failures with the same
 * error code. */
static void on_handshake_event(const SSL *ssl, int where, int value)
{
    struct lq_handshake *handshake = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    long verdict = SSL_get_verify_result(ssl);

    if (where == SSL_CB_HANDSHAKE_DONE) {
        handshake->is_complete = true;
    } else if (verdict != X509_V_OK) {
        handshake->why = LQ_WHY_UNTRUSTED;
        handshake->code = (int)verdict;
    } else if (where == SSL_CB_READ_ALERT && is_refusal(value & 0xFF)) {
        handshake->why = LQ_WHY_TLS_ALERT;
        handshake->code = value & 0xFF;
    } else if (!handshake->is_complete &&
               ERR_GET_REASON(ERR_peek_error()) == SSL_R_WRONG_VERSION_NUMBER) {
        handshake->why = LQ_WHY_NO_TLS;
    }
}

/* Sets the host that the server certificate must match. An IPv6 zone ("%eth0") or a trailing dot is
 * stripped first, because certificates contain neither. */
static bool expect_host(X509_VERIFY_PARAM *checks, char *host)
{
    size_t len = strcspn(host, "%");
    bool is_address;

    host[len - (len > 0 && host[len - 1] == '.')] = '\0';
    if (host[0] == '\0' || host[0] == '.') {
        /* OpenSSL matches any host to an empty name, and any subdomain to a name with a leading
         * dot. */
        return false;
    }
    is_address = X509_VERIFY_PARAM_set1_ip_asc(checks, host) == 1;
    ERR_clear_error();
    return is_address || X509_VERIFY_PARAM_set1_host(checks, host, 0) == 1;
}

static bool copy_certificate(SSL_CTX *context, SSL_CTX *model)
{
    X509 *own = SSL_CTX_get0_certificate(model);
    STACK_OF(X509) *chain = NULL;

    (void)SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    return own == NULL ||
           (SSL_CTX_get0_chain_certs(model, &chain) == 1 &&
            SSL_CTX_use_cert_and_key(context, own, SSL_CTX_get0_privatekey(model), chain, 1) == 1);
}

bool lq_cli_tls_apply(SSL_CTX *context, struct lq_handshake *handshake)
{
    SSL_CTX *model = lq_client_tls_context(process_tls);

    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, SSL_CTX_get_verify_callback(model));
    SSL_CTX_set_info_callback(context, on_handshake_event);
    /* Use a separate verify store, because libcurl may add the system CAs to the default store. */
    return SSL_CTX_set1_verify_cert_store(context, SSL_CTX_get_cert_store(model)) == 1 &&
           SSL_CTX_set_app_data(context, handshake) == 1 &&
           SSL_CTX_set_min_proto_version(context, SSL_CTX_get_min_proto_version(model)) == 1 &&
           SSL_CTX_set_cipher_list(context, LQ_CLIENT_TLS_CIPHERS) == 1 &&
           SSL_CTX_set1_param(context, SSL_CTX_get0_param(model)) == 1 &&
           expect_host(SSL_CTX_get0_param(context), handshake->host) &&
           copy_certificate(context, model);
}

/* ---- Error messages. */

bool lq_cli_tls_has_expired(const struct lq_handshake *handshake)
{
    return (handshake->why == LQ_WHY_UNTRUSTED && handshake->code == X509_V_ERR_CERT_HAS_EXPIRED) ||
           (handshake->why == LQ_WHY_TLS_ALERT && handshake->code == SSL_AD_CERTIFICATE_EXPIRED);
}

void lq_cli_tls_explain(const struct lq_handshake *handshake, char *ret_text, size_t cap)
{
    struct lq_operation_outcome outcome = {
        .result = LOQUET_CLOSED, .why = handshake->why, .code = handshake->code};

    if (outcome.why == LQ_WHY_UNTRUSTED || outcome.why == LQ_WHY_TLS_ALERT) {
        process_tls->calls->explain(process_tls, &outcome, "the server", ret_text, cap);
    } else {
        lq_error_text(&outcome, "the server", ret_text, cap);
    }
}

const char *lq_cli_tls_advice(const struct lq_cli *cli)
{
    if (cli->cert != NULL) {
        return "";
    }
    if (cli->ca == NULL && cli->tls) {
        return " (TLS is enabled by --tls, LOQUET_TLS or the setting 'tls'; --ca, --cert and --key "
               "are "
               "not set)";
    }
    return cli->ca == NULL ? " (--ca, --cert and --key are not set)"
                           : " (--cert and --key are not set)";
}

enum lq_exit lq_cli_tls_deny(const struct lq_cli *cli, const char *what, const char *why)
{
    return lq_out_fail(cli, "denied", LQ_EXIT_DENIED, "%s: %s%s", what, why,
                       lq_cli_tls_advice(cli));
}
