/* Certificate verification. Validity periods are checked before signatures, which are the most
 * expensive part. */
#include "lq_trust_store.h"

#include "lq_clock.h"
#include "lq_mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool lq_tls_fail(struct lq_tls_fault *ret_fault, gnutls_alert_description_t alert,
                 const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(ret_fault->why, sizeof ret_fault->why, format, arguments);
    va_end(arguments);
    ret_fault->alert = alert;
    return false;
}

int64_t lq_trust_store_now_s(void)
{
    return (int64_t)(lq_clock_wall_us() / 1000000);
}

int lq_cert_id_compare(const void *one, const void *other)
{
    return memcmp(one, other, sizeof(struct lq_cert_id));
}

const struct lq_anchors *lq_trust_store_anchors(const struct lq_trust_store *trust,
                                                enum lq_port_kind port)
{
    return port == LQ_PORT_PEER && trust->peers.n > 0 ? &trust->peers : &trust->clients;
}

bool lq_trust_store_check_validity(const struct lq_pem *chain, int64_t *ret_ends_s,
                                   struct lq_tls_fault *ret_fault)
{
    int64_t now_s = lq_trust_store_now_s(), first_s = INT64_MAX;
    for (unsigned i = 0; i < chain->n_certs; i++) {
        const char *which = i == 0 ? "the certificate" : "a certificate in the chain";
        int64_t begins_s = gnutls_x509_crt_get_activation_time(chain->certs[i]);
        int64_t ends_s = gnutls_x509_crt_get_expiration_time(chain->certs[i]);
        char date[LQ_CERTIFICATE_DATE_SIZE];
        if (now_s > ends_s) {
            lq_certificate_date(ends_s, date);
            return lq_tls_fail(ret_fault, GNUTLS_A_CERTIFICATE_EXPIRED, "%s expired at %s", which,
                               date);
        }
        if (now_s < begins_s) {
            lq_certificate_date(begins_s, date);
            return lq_tls_fail(ret_fault, GNUTLS_A_BAD_CERTIFICATE,
                               "%s is not valid before %s: compare the clocks", which, date);
        }
        first_s = ends_s < first_s ? ends_s : first_s;
    }
    *ret_ends_s = first_s;
    return true;
}

static bool has_usage(gnutls_x509_crt_t cert, enum lq_port_kind port,
                      struct lq_tls_fault *ret_fault)
{
    if (!lq_certificate_has_purpose(cert, GNUTLS_KP_TLS_WWW_CLIENT)) {
        return lq_tls_fail(ret_fault, GNUTLS_A_UNSUPPORTED_CERTIFICATE,
                           "the certificate lacks the key usage clientAuth, or digitalSignature");
    }
    return port != LQ_PORT_PEER || lq_certificate_has_purpose(cert, GNUTLS_KP_TLS_WWW_SERVER) ||
           lq_tls_fail(
               ret_fault, GNUTLS_A_UNSUPPORTED_CERTIFICATE,
               "the certificate is for a client, not a node: it lacks the key usage serverAuth");
}

/* Verifies the chain against one CA. Returns 0, or gnutls_certificate_status_t flags. */
static unsigned verify(const struct lq_anchor *anchor, enum lq_port_kind port,
                       const struct lq_pem *chain)
{
    unsigned char server[] = GNUTLS_KP_TLS_WWW_SERVER, client[] = GNUTLS_KP_TLS_WWW_CLIENT;
    gnutls_typed_vdata_st purpose = {GNUTLS_DT_KEY_PURPOSE_OID,
                                     port == LQ_PORT_PEER ? server : client, 0};
    unsigned status = 0;
    return gnutls_x509_trust_list_verify_crt2(anchor->list, chain->certs, chain->n_certs, &purpose,
                                              1, GNUTLS_PROFILE_TO_VFLAGS(GNUTLS_PROFILE_MEDIUM),
                                              &status, NULL) < 0
               ? GNUTLS_CERT_INVALID
               : status;
}

/* Explains a failed verification. `status` is the union of the error flags from all trusted CAs
 * whose name matches the chain's issuer. It is 0 if no CA matches. */
static void explain(unsigned status, gnutls_x509_crt_t cert, struct lq_tls_fault *ret_fault)
{
    if (status == 0 || (status & GNUTLS_CERT_SIGNATURE_FAILURE) != 0) {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_UNKNOWN_CA, "the certificate is %s",
                          gnutls_x509_crt_check_issuer(cert, cert) != 0
                              ? "self-signed"
                              : "from a CA that is not trusted here");
    } else if ((status & GNUTLS_CERT_EXPIRED) != 0) {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_CERTIFICATE_EXPIRED,
                          "the CA of the certificate has expired");
    } else {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_BAD_CERTIFICATE, "the certificate %s",
                          (status & GNUTLS_CERT_INSECURE_ALGORITHM) != 0
                              ? "has a key or signature that is too weak"
                          : (status & GNUTLS_CERT_NOT_ACTIVATED) != 0
                              ? "is from a CA that is not valid yet: compare the clocks"
                              : "violates its issuer's constraints, or is malformed");
    }
}

static const struct lq_anchor *find_anchor(const struct lq_trust_store *trust,
                                           enum lq_port_kind port, const struct lq_pem *chain,
                                           struct lq_tls_fault *ret_fault)
{
    const struct lq_anchors *anchors = lq_trust_store_anchors(trust, port);
    unsigned faults = 0;
    for (size_t i = 0; i < anchors->n; i++) {
        unsigned status = verify(&anchors->items[i], port, chain);
        if (status == 0) {
            return &anchors->items[i];
        }
        faults |= (status & GNUTLS_CERT_SIGNER_NOT_FOUND) != 0 ? 0 : status;
    }
    explain(faults, chain->certs[0], ret_fault);
    return NULL;
}

/* Builds the identity. Returns NULL if the certificate has no name or cannot be read. */
static struct lq_identity *identity_of(const struct lq_pem *chain, const struct lq_anchor *anchor,
                                       const char *names, int64_t ends_s)
{
    size_t n_ids = 2 * ((size_t)chain->n_certs + 1), names_len = strlen(names);
    struct lq_identity *identity =
        lq_malloc(sizeof *identity + n_ids * sizeof(struct lq_cert_id) + names_len + 1);
    bool is_valid = names_len > 0;
    identity->names = memcpy(identity->ids + n_ids, names, names_len + 1);
    identity->ends_s = anchor->ends_s < ends_s ? anchor->ends_s : ends_s;
    identity->n_ids = n_ids;
    memcpy(identity->ids, anchor->ids, sizeof anchor->ids);
    for (size_t i = 0; i < chain->n_certs && is_valid; i++) {
        is_valid = lq_certificate_ids(chain->certs[i], identity->ids + 2 * (i + 1));
    }
    if (!is_valid) {
        lq_free(identity);
        return NULL;
    }
    return identity;
}

static bool is_revoked(const struct lq_trust_store *trust, const struct lq_identity *identity)
{
    for (size_t i = 0; i < identity->n_ids && trust->n_revoked > 0; i++) {
        if (bsearch(&identity->ids[i], trust->revoked, trust->n_revoked, sizeof(struct lq_cert_id),
                    lq_cert_id_compare) != NULL) {
            return true;
        }
    }
    return false;
}

struct lq_identity *lq_trust_store_verify(const struct lq_trust_store *trust,
                                          enum lq_port_kind port, const struct lq_pem *chain,
                                          struct lq_tls_fault *ret_fault)
{
    char names[LQ_CERTIFICATE_NAMES_SIZE];
    const struct lq_anchor *anchor;
    struct lq_identity *identity;
    int64_t ends_s = 0;
    lq_certificate_names(chain->certs[0], names);
    (void)snprintf(ret_fault->names, sizeof ret_fault->names, "%.*s", LQ_TLS_WHY_MAX - 1, names);
    if (!lq_trust_store_check_validity(chain, &ends_s, ret_fault)) {
        return NULL;
    }
    anchor = find_anchor(trust, port, chain, ret_fault);
    /* If there are several problems, report an unknown CA first, and wrong key usage second. */
    if ((anchor == NULL && ret_fault->alert == GNUTLS_A_UNKNOWN_CA) ||
        !has_usage(chain->certs[0], port, ret_fault) || anchor == NULL) {
        return NULL;
    }
    identity = identity_of(chain, anchor, names, ends_s);
    if (identity == NULL) {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_BAD_CERTIFICATE,
                          "the certificate has no name (URI, DNS or CN), or is malformed");
    } else if (is_revoked(trust, identity)) {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_CERTIFICATE_REVOKED, "the certificate is revoked");
        lq_free(identity);
        return NULL;
    }
    return identity;
}

const char *lq_trust_store_recheck(const struct lq_trust_store *trust, enum lq_port_kind port,
                                   const struct lq_identity *identity)
{
    const struct lq_anchors *anchors = lq_trust_store_anchors(trust, port);
    if (lq_trust_store_now_s() > identity->ends_s) {
        return "the certificate has expired";
    }
    if (is_revoked(trust, identity)) {
        return "the certificate is revoked";
    }
    for (size_t i = 0; i < anchors->n; i++) {
        if (lq_cert_id_compare(&anchors->items[i].ids[0], &identity->ids[0]) == 0) {
            return NULL;
        }
    }
    return "the certificate is from a CA that is no longer trusted here";
}
