/* GnuTLS checks name constraints too, but accepts some forbidden names
 * (docs/internals/decisions/0036-certificate-lifecycle.md). Its parsers are not used either: they end a list
 * of constraints or names at an empty directory name, without an error.
 *
 * An ACL sees names as text, without their type. A name is therefore checked against the constraints
 * for its type, and also against those for the type that its text looks like. */
#include "lq_name_constraints.h"

#include "lq_distinguished_name.h"

#include <ctype.h>
#include <string.h>

#define PERMITTED_TAG 0xa0
#define EXCLUDED_TAG  0xa1

struct constraints {
    struct lq_der permitted, excluded; /* GeneralSubtree elements */
    bool is_root;
};

static bool has(struct lq_der text, const char *part)
{
    return memmem(text.at, text.len, part, strlen(part)) != NULL;
}

static bool ends_with(struct lq_der text, struct lq_der end)
{
    for (size_t i = 1; i <= end.len; i++) {
        if (i > text.len || tolower(text.at[text.len - i]) != tolower(end.at[end.len - i])) {
            return false;
        }
    }
    return true;
}

/* A base that starts with a dot matches only subdomains. */
static bool host_matches(struct lq_der host, struct lq_der base, bool includes_subdomains)
{
    host.len -= host.len > 0 && host.at[host.len - 1] == '.';
    return ends_with(host, base) &&
           (base.len == 0 || host.len == base.len || base.at[0] == '.' ||
            (includes_subdomains && host.at[host.len - base.len - 1] == '.'));
}

/* Returns whether `name` is a wildcard that covers the host `base`. */
static bool wildcard_covers(struct lq_der name, struct lq_der base)
{
    return name.len > 2 && name.at[0] == '*' &&
           ends_with(base, (struct lq_der){name.at + 1, name.len - 1}) &&
           memchr(base.at, '.', base.len - (name.len - 1)) == NULL;
}

/* Finds the host of a URI. Returns false if there is none, or if user information or escapes make
 * it ambiguous. */
static bool find_host(struct lq_der uri, struct lq_der *ret_host)
{
    const uint8_t *end = uri.at + uri.len, *start = memchr(uri.at, ':', uri.len), *at, *port = NULL;
    if (start == NULL || end - start < 3 || memcmp(start, "://", 3) != 0) {
        return false;
    }
    start += 3;
    for (at = start; at < end && *at != '/' && *at != '?' && *at != '#'; at++) {
        if (*at == '@' || *at == '%' || *at == '[') {
            return false;
        }
        port = port == NULL && *at == ':' ? at : port;
    }
    *ret_host = (struct lq_der){start, (size_t)((port == NULL ? at : port) - start)};
    return ret_host->len > 0;
}

/* `base` is a network address followed by its mask. */
static bool address_matches(struct lq_der address, struct lq_der base)
{
    bool matches = base.len == 2 * address.len;
    for (size_t i = 0; i < address.len && matches; i++) {
        matches = ((address.at[i] ^ base.at[i]) & base.at[address.len + i]) == 0;
    }
    return matches;
}

static bool matches(uint8_t type, struct lq_der name, struct lq_der base, bool is_exclusion)
{
    struct lq_der host;
    switch (type) {
    case LQ_DER_NAME_DNS:
        return host_matches(name, base, true) || (is_exclusion && wildcard_covers(name, base));
    case LQ_DER_NAME_URI:
        return find_host(name, &host) ? host_matches(host, base, false) : is_exclusion;
    case LQ_DER_NAME_IP:
        return address_matches(name, base);
    default:
        return lq_distinguished_name_is_within(name, base);
    }
}

/* Returns whether one list of subtrees allows the name. */
static bool list_allows(struct lq_der subtrees, bool is_exclusion, uint8_t type, struct lq_der name)
{
    struct lq_der subtree, base;
    bool has_type = false;
    uint8_t tag;
    while (subtrees.len > 0) {
        if (!lq_der_take(&subtrees, LQ_DER_SEQUENCE, &subtree) ||
            !lq_der_next(&subtree, &tag, &base)) {
            return false;
        }
        if (tag == type && matches(type, name, base, is_exclusion)) {
            return !is_exclusion;
        }
        has_type = has_type || tag == type;
    }
    return is_exclusion || !has_type;
}

static bool allows(const struct constraints *constraints, uint8_t type, struct lq_der name)
{
    return list_allows(constraints->permitted, false, type, name) &&
           list_allows(constraints->excluded, true, type, name);
}

static bool allows_alternative(const struct constraints *constraints, uint8_t type,
                               struct lq_der name)
{
    switch (type) {
    case LQ_DER_NAME_DNS:
        return allows(constraints, type, name) &&
               (!has(name, ":") || allows(constraints, LQ_DER_NAME_URI, name));
    case LQ_DER_NAME_URI:
        return allows(constraints, type, name) &&
               (has(name, ":") || allows(constraints, LQ_DER_NAME_DNS, name));
    case LQ_DER_NAME_IP:
    case LQ_DER_NAME_DIRECTORY:
        return allows(constraints, type, name);
    default: /* Loquet does not use other names */
        return true;
    }
}

/* Checks the CN of a certificate without DNS names. A root CA may issue any plain CN, because the
 * operator trusts it directly. */
static enum lq_names_verdict check_common_name(const struct constraints *constraints,
                                               gnutls_x509_crt_t cert, bool is_identity)
{
    uint8_t text[LQ_CERTIFICATE_NAME_BYTES];
    struct lq_der name = {text, lq_certificate_common_name(cert, text)};
    if (has(name, "://")) {
        return !is_identity || allows(constraints, LQ_DER_NAME_URI, name) ? LQ_NAMES_ALLOWED
                                                                          : LQ_NAMES_FORBIDDEN;
    }
    if (name.len == 0 || allows(constraints, LQ_DER_NAME_DNS, name)) {
        return LQ_NAMES_ALLOWED;
    }
    if (has(name, ".") && !has(name, " ") && !has(name, "@")) {
        return LQ_NAMES_FORBIDDEN;
    }
    return is_identity && !constraints->is_root ? LQ_NAMES_PLAIN_CN : LQ_NAMES_ALLOWED;
}

static bool allows_subject(const struct constraints *constraints, gnutls_x509_crt_t cert)
{
    gnutls_datum_t subject = {0};
    bool is_allowed = gnutls_x509_crt_get_raw_dn(cert, &subject) >= 0 &&
                      (subject.size <= 2 || allows(constraints, LQ_DER_NAME_DIRECTORY,
                                                   (struct lq_der){subject.data, subject.size}));
    gnutls_free(subject.data);
    return is_allowed;
}

/* Reads an extension that is a SEQUENCE, and treats a missing one as empty. The caller frees
 * `ret_bytes`, which must start zeroed. */
static bool read_extension(gnutls_x509_crt_t cert, const char *oid, gnutls_datum_t *ret_bytes,
                           struct lq_der *ret_items)
{
    unsigned is_critical;
    int code = gnutls_x509_crt_get_extension_by_oid2(cert, oid, 0, ret_bytes, &is_critical);
    *ret_items = (struct lq_der){0};
    return code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE ||
           (code >= 0 && lq_der_take(&(struct lq_der){ret_bytes->data, ret_bytes->size},
                                     LQ_DER_SEQUENCE, ret_items));
}

static enum lq_names_verdict check_names(const struct constraints *constraints,
                                         gnutls_x509_crt_t cert, bool is_leaf)
{
    gnutls_datum_t bytes = {0};
    struct lq_der names, name;
    bool has_dns = false, has_uri = false;
    bool is_allowed = read_extension(cert, GNUTLS_X509EXT_OID_SAN, &bytes, &names);
    while (is_allowed && names.len > 0) {
        uint8_t type = 0;
        is_allowed =
            lq_der_next(&names, &type, &name) && allows_alternative(constraints, type, name);
        has_dns = has_dns || type == LQ_DER_NAME_DNS;
        has_uri = has_uri || type == LQ_DER_NAME_URI;
    }
    gnutls_free(bytes.data);
    if (!is_allowed || !allows_subject(constraints, cert)) {
        return LQ_NAMES_FORBIDDEN;
    }
    return is_leaf && !has_dns ? check_common_name(constraints, cert, !has_uri) : LQ_NAMES_ALLOWED;
}

enum lq_names_verdict lq_name_constraints_check(gnutls_x509_crt_t ca, gnutls_x509_crt_t cert,
                                                bool is_leaf)
{
    struct constraints constraints = {0};
    gnutls_datum_t bytes = {0};
    struct lq_der lists;
    bool is_read = read_extension(ca, GNUTLS_X509EXT_OID_NAME_CONSTRAINTS, &bytes, &lists);
    enum lq_names_verdict verdict = is_read ? LQ_NAMES_ALLOWED : LQ_NAMES_FORBIDDEN;
    /* RFC 5280 exempts a certificate that a CA has issued to itself to change its key. */
    bool must_check = is_read && lists.len > 0 && (is_leaf || !lq_certificate_is_self_issued(cert));
    if (must_check) {
        constraints.is_root = lq_certificate_is_self_issued(ca);
        (void)lq_der_take(&lists, PERMITTED_TAG, &constraints.permitted);
        (void)lq_der_take(&lists, EXCLUDED_TAG, &constraints.excluded);
        verdict = lists.len == 0 ? check_names(&constraints, cert, is_leaf) : LQ_NAMES_FORBIDDEN;
    }
    gnutls_free(bytes.data);
    return verdict;
}
