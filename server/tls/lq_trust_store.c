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

const struct lq_anchors *lq_trust_store_anchors(const struct lq_trust_store *trust,
                                                enum lq_port_kind port)
{
    return port == LQ_PORT_PEER && trust->peers.n > 0 ? &trust->peers : &trust->clients;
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

/* Builds the identity. Returns NULL if the certificate has no name or cannot be read. */
static struct lq_identity *identity_of(const struct lq_trust_path *path, const char *names)
{
    const struct lq_anchor *anchor = path->anchor;
    size_t n_ids = LQ_CERT_IDS * ((size_t)path->n_certs + 1), names_len = strlen(names);
    struct lq_identity *identity =
        lq_malloc(sizeof *identity + n_ids * sizeof(struct lq_cert_id) + names_len + 1);
    bool is_valid = names_len > 0;
    identity->names = memcpy(identity->ids + n_ids, names, names_len + 1);
    identity->expiry = lq_certificate_expiry(path->certs[0], lq_trust_store_now_s());
    identity->ends_s = anchor->expiry.ends_s;
    identity->has_plain_cn = path->has_plain_cn;
    identity->n_ids = n_ids;
    memcpy(identity->ids, anchor->ids, sizeof anchor->ids);
    for (size_t i = 0; i < path->n_certs && is_valid; i++) {
        int64_t ends_s = gnutls_x509_crt_get_expiration_time(path->certs[i]);
        identity->ends_s = ends_s < identity->ends_s ? ends_s : identity->ends_s;
        is_valid = lq_certificate_ids(path->certs[i],
                                      i + 1 < path->n_certs ? path->certs[i + 1] : anchor->cert,
                                      identity->ids + LQ_CERT_IDS * (i + 1));
    }
    if (!is_valid) {
        lq_free(identity);
        return NULL;
    }
    return identity;
}

bool lq_trust_store_is_revoked(const struct lq_trust_store *trust, const struct lq_cert_id *id)
{
    return trust->n_revoked > 0 &&
           bsearch(id, trust->revoked, trust->n_revoked, sizeof *id, lq_cert_id_compare) != NULL;
}

static bool is_revoked(const struct lq_trust_store *trust, const struct lq_identity *identity)
{
    for (size_t i = 0; i < identity->n_ids; i++) {
        if (lq_trust_store_is_revoked(trust, &identity->ids[i])) {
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
    struct lq_trust_path path;
    struct lq_identity *identity;
    bool has_path;
    lq_certificate_names(chain->certs[0], names);
    (void)snprintf(ret_fault->names, sizeof ret_fault->names, "%.*s", LQ_TLS_WHY_MAX - 1, names);
    if (!lq_trust_path_check_validity(chain->certs, 1, ret_fault)) {
        return NULL;
    }
    has_path =
        lq_trust_path_find(lq_trust_store_anchors(trust, port), port, chain, &path, ret_fault);
    /* If there are several problems, report an unknown CA first, and wrong key usage second. */
    bool is_unknown_ca = !has_path && ret_fault->alert == GNUTLS_A_UNKNOWN_CA;
    if (is_unknown_ca || !has_usage(chain->certs[0], port, ret_fault) || !has_path) {
        return NULL;
    }
    identity = identity_of(&path, names);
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

const char *lq_trust_store_recheck(struct lq_trust_store *trust, enum lq_port_kind port,
                                   const struct lq_identity *identity)
{
    const struct lq_anchors *anchors = lq_trust_store_anchors(trust, port);
    if (is_revoked(trust, identity)) {
        return "the certificate is revoked";
    }
    for (size_t i = 0; i < anchors->n; i++) {
        struct lq_anchor *anchor = &anchors->items[i];
        if (lq_cert_id_compare(&anchor->ids[0], &identity->ids[0]) == 0) {
            anchor->is_limiting |= identity->expiry.ends_s >= anchor->expiry.ends_s;
            return identity->has_plain_cn && !anchors->trusts_plain_cn ? LQ_TLS_WHY_PLAIN_CN : NULL;
        }
    }
    return "the certificate is from a CA that is no longer trusted here";
}

struct lq_trust_store *lq_trust_store_hold(struct lq_trust_store *trust)
{
    atomic_fetch_add(&trust->n_refs, 1);
    return trust;
}

static void free_anchors(struct lq_anchors *anchors)
{
    for (size_t i = 0; i < anchors->n; i++) {
        gnutls_x509_trust_list_deinit(anchors->items[i].list, 0);
    }
    lq_free(anchors->items);
    lq_pem_done(&anchors->pem);
}

void lq_trust_store_drop(struct lq_trust_store *trust)
{
    if (trust == NULL || atomic_fetch_sub(&trust->n_refs, 1) > 1) {
        return;
    }
    gnutls_certificate_free_credentials(trust->credentials);
    gnutls_priority_deinit(trust->priority);
    free_anchors(&trust->clients);
    free_anchors(&trust->peers);
    lq_free(trust->revoked);
    lq_free(trust->own);
    lq_acl_free(trust->rights);
    lq_free(trust->rights_text.data);
    lq_bearer_tokens_free(trust->http_tokens);
    lq_free(trust);
}
