/* Builds the error messages for TLS handshakes that either side rejected. */
#include "lq_client_tls_impl.h"
#include "lq_printable.h"

#include <stdio.h>
#include <string.h>

/* Returns why verification of the server's certificate failed. */
static const char *verify_error_text(const struct lq_client_tls_client *client, int verify_result)
{
    switch (verify_result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return "it has expired, or its CA's certificate has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return "it is not valid yet (are the clocks right?)";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return client->server_name[0] != '\0' ? "it does not match server_name"
                                              : "it does not match the host";
    case X509_V_ERR_INVALID_PURPOSE:
        return "it lacks the key usage serverAuth";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        return "it is self-signed, not from a CA that this client trusts";
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return client->paths[LQ_CLIENT_TLS_CA] != NULL
                   ? "it is from a CA that this client does not trust"
                   : "it is from a CA that the system does not trust: set ca on the client";
    default:
        return X509_verify_cert_error_string(verify_result);
    }
}

/* Returns the likely cause of a bad_certificate alert. The alert has several possible causes, so
 * this inspects the client's own certificate. */
static const char *bad_certificate_text(const struct lq_client_tls_client *client)
{
    const X509 *own = SSL_CTX_get0_certificate(client->context);

    if (own != NULL && X509_cmp_current_time(X509_get0_notBefore(own)) > 0) {
        return "it is not valid yet";
    }
    return client->tls.name[0] == '\0' ? "it has no name"
                                       : "it is not valid yet by the server's clock, or malformed";
}

/* Returns why the server rejected the client's certificate (see docs/internals/protocol.md), or NULL if the
 * alert is not about the certificate. */
static const char *alert_text(const struct lq_client_tls_client *client, int alert)
{
    switch (alert) {
    case SSL_AD_CERTIFICATE_EXPIRED:
        return "it has expired";
    case SSL_AD_BAD_CERTIFICATE:
        return bad_certificate_text(client);
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_DECRYPT_ERROR: /* the issuer has the name of a trusted CA, but a different key */
        return "it is from a CA that the server does not trust, or self-signed";
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
        return "it lacks the key usage clientAuth, or this is a peer port";
    case SSL_AD_CERTIFICATE_REVOKED:
        return "it is revoked";
    case SSL_AD_CERTIFICATE_UNKNOWN:
        return "it violates its CA's constraints; if its only name is a plain CN, the server needs "
               "trust_plain_cn";
    case SSL_AD_ACCESS_DENIED:
        return "see the server's log for the reason";
    default:
        return NULL;
    }
}

static void explain_alert(const struct lq_client_tls_client *client, int alert, const char *where,
                          char *ret_text, size_t cap)
{
    const char *problem = alert_text(client, alert);

    if (alert == SSL_AD_CERTIFICATE_REQUIRED) {
        (void)snprintf(ret_text, cap,
                       "%.100s requires a certificate: set cert and key on the client", where);
    } else if (alert == SSL_AD_PROTOCOL_VERSION) {
        (void)snprintf(ret_text, cap, "%.100s does not speak TLS 1.3 or 1.2", where);
    } else if (problem != NULL) {
        (void)snprintf(ret_text, cap, "%.100s refuses this client's certificate: %s", where,
                       problem);
    } else {
        (void)snprintf(ret_text, cap, "%.100s refuses the TLS handshake: %s (alert %d)", where,
                       SSL_alert_desc_string_long(alert), alert);
    }
}

void lq_client_tls_explain(const struct lq_client_tls *tls,
                           const struct lq_operation_outcome *outcome, const char *where,
                           char *ret_text, size_t cap)
{
    const struct lq_client_tls_client *client = (const void *)tls; /* `tls` is the first member */
    char reason[256], all[sizeof reason + sizeof client->problem + 40];

    lq_client_tls_enter();
    if (outcome->why == LQ_WHY_UNTRUSTED) {
        (void)snprintf(reason, sizeof reason, "the certificate of %.100s is not accepted: %s",
                       where, verify_error_text(client, outcome->code));
    } else {
        explain_alert(client, outcome->code, where, reason, sizeof reason);
    }
    lq_client_tls_leave();
    (void)snprintf(all, sizeof all, "%s%s%s", reason,
                   client->problem[0] != '\0' ? "; the old files are still in use: " : "",
                   client->problem);
    lq_printable_copy(ret_text, cap, all, strlen(all));
}
