/* Path building: a depth-first search through a presented chain. GnuTLS verifies each candidate.
 * On its own, it follows only one path, so it rejects a chain with an expired or untrusted
 * cross-certificate that is not needed. Nor does it return the path, which revocation needs. */
#include "lq_name_constraints.h"
#include "lq_trust_store.h"

/* Bounds on the work for a chain that was crafted to have many paths. */
#define STEPS_MAX         32
#define VERIFICATIONS_MAX 8

struct search {
    const struct lq_anchors *anchors;
    const struct lq_pem *chain;
    enum lq_port_kind port;
    struct lq_trust_path path;
    unsigned n_verifications;
    struct lq_tls_fault *fault;
};

bool lq_trust_path_check_validity(gnutls_x509_crt_t *certs, unsigned n,
                                  struct lq_tls_fault *ret_fault)
{
    int64_t now_s = lq_trust_store_now_s();
    for (unsigned i = 0; i < n; i++) {
        const char *which = i == 0 ? "the certificate" : "a certificate in the chain";
        int64_t begins_s = gnutls_x509_crt_get_activation_time(certs[i]);
        int64_t ends_s = gnutls_x509_crt_get_expiration_time(certs[i]);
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
    }
    return true;
}

/* Explains a failed verification. `status` is 0 if no path leads to a trusted CA. */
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
    } else if ((status & GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE) != 0) {
        (void)lq_tls_fail(
            ret_fault, GNUTLS_A_CERTIFICATE_UNKNOWN,
            "its CA's key usage, path length or name constraints forbid the certificate");
    } else {
        (void)lq_tls_fail(ret_fault, GNUTLS_A_BAD_CERTIFICATE, "the certificate %s",
                          (status & GNUTLS_CERT_INSECURE_ALGORITHM) != 0
                              ? "has a key or signature that is too weak"
                          : (status & GNUTLS_CERT_NOT_ACTIVATED) != 0
                              ? "is from a CA that is not valid yet: compare the clocks"
                              : "or one of its CAs is malformed, or has the wrong key usage");
    }
}

/* Verifies the path with GnuTLS. Returns 0, or gnutls_certificate_status_t flags. */
static unsigned verify(struct lq_trust_path *path, enum lq_port_kind port)
{
    unsigned char server[] = GNUTLS_KP_TLS_WWW_SERVER, client[] = GNUTLS_KP_TLS_WWW_CLIENT;
    gnutls_typed_vdata_st purpose = {GNUTLS_DT_KEY_PURPOSE_OID,
                                     port == LQ_PORT_PEER ? server : client, 0};
    unsigned status = 0;
    return gnutls_x509_trust_list_verify_crt2(
               path->anchor->list, path->certs, path->n_certs, &purpose, 1,
               GNUTLS_PROFILE_TO_VFLAGS(GNUTLS_PROFILE_MEDIUM), &status, NULL) < 0
               ? GNUTLS_CERT_INVALID
               : status;
}

/* Returns the worst verdict of any CA in the path on any certificate below it. */
static enum lq_names_verdict check_constraints(const struct lq_trust_path *path)
{
    enum lq_names_verdict worst = LQ_NAMES_ALLOWED;
    for (unsigned above = 1; above <= path->n_certs; above++) {
        gnutls_x509_crt_t ca = above < path->n_certs ? path->certs[above] : path->anchor->cert;
        for (unsigned below = 0; below < above; below++) {
            enum lq_names_verdict one =
                lq_name_constraints_check(ca, path->certs[below], below == 0);
            worst = one > worst ? one : worst;
        }
    }
    return worst;
}

/* Checks a complete path. Of several failures, keeps the first that is not a wrong signature. */
static bool is_valid(struct search *search)
{
    struct lq_trust_path *path = &search->path;
    struct lq_tls_fault fault = *search->fault;
    if (lq_trust_path_check_validity(path->certs, path->n_certs, &fault)) {
        unsigned status = verify(path, search->port);
        enum lq_names_verdict names;
        search->n_verifications++;
        if ((status & (GNUTLS_CERT_SIGNER_NOT_FOUND | GNUTLS_CERT_SIGNATURE_FAILURE)) != 0) {
            return false;
        }
        names = check_constraints(path);
        path->has_plain_cn = names == LQ_NAMES_PLAIN_CN;
        if (names == LQ_NAMES_FORBIDDEN) {
            (void)lq_tls_fail(&fault, GNUTLS_A_CERTIFICATE_UNKNOWN,
                              "the certificate has a name that its CA's name constraints forbid");
        } else if (status != 0) {
            explain(status, path->certs[0], &fault);
        } else if (path->has_plain_cn && !search->anchors->trusts_plain_cn) {
            (void)lq_tls_fail(&fault, GNUTLS_A_CERTIFICATE_UNKNOWN, LQ_TLS_WHY_PLAIN_CN);
        } else {
            return true;
        }
    }
    if (search->fault->alert == GNUTLS_A_UNKNOWN_CA) {
        *search->fault = fault;
    }
    return false;
}

/* Tries to complete the path with each trusted CA. */
static bool complete(struct search *search)
{
    struct lq_trust_path *path = &search->path;
    gnutls_x509_crt_t last = path->certs[path->n_certs - 1];
    for (size_t i = 0; i < search->anchors->n && search->n_verifications < VERIFICATIONS_MAX; i++) {
        path->anchor = &search->anchors->items[i];
        bool reaches_anchor =
            gnutls_x509_crt_check_issuer(last, path->anchor->cert) != 0 ||
            (path->n_certs == 1 && gnutls_x509_crt_equals(last, path->anchor->cert) != 0);
        if (reaches_anchor && is_valid(search)) {
            return true;
        }
    }
    return false;
}

static bool extends(const struct lq_trust_path *path, gnutls_x509_crt_t cert)
{
    for (unsigned i = 0; i < path->n_certs; i++) {
        if (path->certs[i] == cert) {
            return false;
        }
    }
    return gnutls_x509_crt_check_issuer(path->certs[path->n_certs - 1], cert) != 0;
}

bool lq_trust_path_find(const struct lq_anchors *anchors, enum lq_port_kind port,
                        const struct lq_pem *chain, struct lq_trust_path *ret_path,
                        struct lq_tls_fault *ret_fault)
{
    struct search search = {anchors, chain,    port, {.certs = {chain->certs[0]}, .n_certs = 1},
                            0,       ret_fault};
    struct lq_trust_path *path = &search.path;
    unsigned tried[LQ_CHAIN_MAX + 1] = {0}; /* per path length: the chain index tried last */
    bool is_found;
    explain(0, chain->certs[0], ret_fault);
    is_found = complete(&search);
    for (unsigned n_steps = 0; !is_found && path->n_certs > 0 && n_steps < STEPS_MAX;) {
        unsigned next = ++tried[path->n_certs];
        if (next >= chain->n_certs || path->n_certs == LQ_CHAIN_MAX) {
            path->n_certs--;
        } else if (extends(path, chain->certs[next])) {
            path->certs[path->n_certs++] = chain->certs[next];
            tried[path->n_certs] = 0;
            n_steps++;
            is_found = complete(&search);
        }
    }
    if (is_found) {
        *ret_path = *path;
    }
    return is_found;
}
