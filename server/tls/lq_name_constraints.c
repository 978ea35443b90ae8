/* GnuTLS parses all constraints and names, and matches address ranges and every exclusion that is
 * not a DNS name. Its path verification accepts some forbidden names, so they are checked here:
 *
 * - It ignores permitted URIs and directory names, a client's CN, and the names of CAs.
 * - It allows any IPv6 address if only IPv4 ranges are permitted, and vice versa.
 * - It allows a wildcard that covers an excluded host.
 * - In Debian 12, it misses an excluded DNS name that differs in case, and drops the permitted names
 *   of a CA below one that only excludes. Each CA is therefore checked on its own.
 *
 * An ACL sees names as text, without their type. A name is therefore checked against the constraints
 * for its type, and also against those for the type that its text looks like. */
#include "lq_name_constraints.h"

#include "lq_buffer.h"
#include "lq_certificate.h"
#include "lq_check.h"

#include <ctype.h>
#include <string.h>

static bool has(gnutls_datum_t text, const char *part)
{
    return memmem(text.data, text.size, part, strlen(part)) != NULL;
}

static bool ends_with(gnutls_datum_t text, gnutls_datum_t end)
{
    for (size_t i = 1; i <= end.size; i++) {
        if (i > text.size || tolower(text.data[text.size - i]) != tolower(end.data[end.size - i])) {
            return false;
        }
    }
    return true;
}

/* A base that starts with a dot matches only subdomains. */
static bool host_matches(gnutls_datum_t host, gnutls_datum_t base, bool includes_subdomains)
{
    host.size -= host.size > 0 && host.data[host.size - 1] == '.';
    return ends_with(host, base) &&
           (base.size == 0 || host.size == base.size || base.data[0] == '.' ||
            (includes_subdomains && host.data[host.size - base.size - 1] == '.'));
}

/* Returns whether `name` is a wildcard that covers the host `base`. */
static bool wildcard_covers(gnutls_datum_t name, gnutls_datum_t base)
{
    return name.size > 2 && name.data[0] == '*' &&
           ends_with(base, (gnutls_datum_t){name.data + 1, name.size - 1}) &&
           memchr(base.data, '.', base.size - (name.size - 1)) == NULL;
}

/* A URI does not match if user information or escapes make its host ambiguous. */
static bool uri_matches(gnutls_datum_t uri, gnutls_datum_t base)
{
    char *host = strchr((char *)uri.data, ':');
    if (host == NULL || strncmp(host, "://", 3) != 0 || memchr(uri.data, 0, uri.size) != NULL) {
        return false;
    }
    host += 3;
    uri = (gnutls_datum_t){(uint8_t *)host, (unsigned)strcspn(host, ":/?#")};
    return uri.size > 0 && strcspn(host, "/?#") == strcspn(host, "/?#@%[") &&
           host_matches(uri, base, false);
}

/* Appends a distinguished name in RFC 4514 form without its insignificant spaces. In the result, a
 * comma precedes each component, and occurs nowhere else. */
static gnutls_datum_t normalize(gnutls_datum_t name, struct lq_buffer *out)
{
    bool has_space = false;
    lq_buffer_add(out, ",", 1);
    for (unsigned i = 0; i < name.size; i++) {
        bool is_escaped = name.data[i] == '\\' && i + 1 < name.size;
        uint8_t byte = name.data[i += is_escaped];
        if (byte != ' ') {
            bool ends_value = !is_escaped && (byte == ',' || byte == '+');
            lq_buffer_add(out, " ", has_space && !ends_value && out->bytes[out->len - 1] != '=');
            lq_buffer_add(out, "\\", is_escaped);
            lq_buffer_add(out, is_escaped && byte == ',' ? (const void *)"." : &byte, 1);
        }
        has_space = byte == ' ';
    }
    return (gnutls_datum_t){out->bytes, (unsigned)out->len};
}

/* The text of a distinguished name has the most general component last. */
static bool directory_matches(gnutls_datum_t name, gnutls_datum_t base)
{
    struct lq_buffer one = {0}, other = {0};
    bool matches = base.size == 0 || ends_with(normalize(name, &one), normalize(base, &other));
    lq_buffer_done(&one);
    lq_buffer_done(&other);
    return matches;
}

static bool is_permitted(gnutls_x509_name_constraints_t all, unsigned type, gnutls_datum_t name)
{
    gnutls_datum_t base;
    unsigned kind;
    bool has_type = false;
    for (unsigned i = 0; gnutls_x509_name_constraints_get_permitted(all, i, &kind, &base) >= 0;
         i++) {
        if (kind == type && (type == GNUTLS_SAN_DNSNAME ? host_matches(name, base, true)
                             : type == GNUTLS_SAN_URI   ? uri_matches(name, base)
                             : type == GNUTLS_SAN_DN    ? directory_matches(name, base)
                                                        : base.size == 2 * name.size)) {
            return true; /* for an address, this shows only that its family is permitted */
        }
        has_type = has_type || kind == type;
    }
    return !has_type;
}

/* A URI must be followed by a null byte. */
static bool allows(gnutls_x509_name_constraints_t all, gnutls_x509_subject_alt_name_t type,
                   gnutls_datum_t name)
{
    gnutls_datum_t base;
    unsigned kind;
    if (type != GNUTLS_SAN_DNSNAME) {
        return is_permitted(all, type, name) &&
               gnutls_x509_name_constraints_check(all, type, &name);
    }
    for (unsigned i = 0; gnutls_x509_name_constraints_get_excluded(all, i, &kind, &base) >= 0;
         i++) {
        if (kind == type && (host_matches(name, base, true) || wildcard_covers(name, base))) {
            return false;
        }
    }
    return is_permitted(all, type, name);
}

static bool allows_alternative(gnutls_x509_name_constraints_t all, int type, gnutls_datum_t name)
{
    switch (type) {
    case GNUTLS_SAN_DNSNAME:
    case GNUTLS_SAN_URI:
        return allows(all, (gnutls_x509_subject_alt_name_t)type, name) &&
               allows(all, has(name, ":") ? GNUTLS_SAN_URI : GNUTLS_SAN_DNSNAME, name);
    case GNUTLS_SAN_IPADDRESS:
    case GNUTLS_SAN_DN:
        return allows(all, (gnutls_x509_subject_alt_name_t)type, name);
    default: /* an error, or a name that Loquet does not use */
        return type >= 0;
    }
}

/* Checks the CN of a certificate without DNS names. */
static enum lq_names_verdict check_common_name(gnutls_x509_name_constraints_t all,
                                               gnutls_x509_crt_t cert, bool is_identity)
{
    uint8_t text[LQ_CERTIFICATE_NAME_BYTES];
    gnutls_datum_t name = {text, (unsigned)lq_certificate_common_name(cert, text)};
    text[name.size] = '\0';
    if (has(name, "://")) {
        return !is_identity || allows(all, GNUTLS_SAN_URI, name) ? LQ_NAMES_ALLOWED
                                                                 : LQ_NAMES_FORBIDDEN;
    }
    if (name.size == 0 || allows(all, GNUTLS_SAN_DNSNAME, name)) {
        return LQ_NAMES_ALLOWED;
    }
    if (has(name, ".") && !has(name, " ") && !has(name, "@")) {
        return LQ_NAMES_FORBIDDEN;
    }
    return is_identity ? LQ_NAMES_PLAIN_CN : LQ_NAMES_ALLOWED;
}

static enum lq_names_verdict check_names(gnutls_x509_name_constraints_t all, gnutls_x509_crt_t cert,
                                         bool is_leaf)
{
    gnutls_datum_t subject = {0};
    int code = gnutls_x509_crt_get_dn3(cert, &subject, 0);
    bool has_dns = false, has_uri = false;
    bool is_allowed = code < 0 ? code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE
                               : allows(all, GNUTLS_SAN_DN, subject);
    gnutls_free(subject.data);
    for (unsigned i = 0; is_allowed; i++) {
        uint8_t text[LQ_CERTIFICATE_NAMES_SIZE];
        size_t len = sizeof text;
        int type = gnutls_x509_crt_get_subject_alt_name(cert, i, text, &len, NULL);
        if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
            return is_leaf && !has_dns ? check_common_name(all, cert, !has_uri) : LQ_NAMES_ALLOWED;
        }
        is_allowed = allows_alternative(all, type, (gnutls_datum_t){text, (unsigned)len});
        has_dns = has_dns || type == GNUTLS_SAN_DNSNAME;
        has_uri = has_uri || type == GNUTLS_SAN_URI;
    }
    return LQ_NAMES_FORBIDDEN;
}

enum lq_names_verdict lq_name_constraints_check(gnutls_x509_crt_t ca, gnutls_x509_crt_t cert,
                                                bool is_leaf)
{
    gnutls_x509_name_constraints_t all;
    enum lq_names_verdict verdict = LQ_NAMES_ALLOWED;
    int code;
    LQ_CHECK(gnutls_x509_name_constraints_init(&all) == 0);
    code = gnutls_x509_crt_get_name_constraints(ca, all, 0, NULL);
    /* RFC 5280 exempts a certificate that a CA has issued to itself to change its key. */
    if (code != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE &&
        (is_leaf || !lq_certificate_is_self_issued(cert))) {
        verdict = code < 0 ? LQ_NAMES_FORBIDDEN : check_names(all, cert, is_leaf);
    }
    gnutls_x509_name_constraints_deinit(all);
    /* A root CA may issue any plain CN, because the operator trusts it directly. */
    return verdict == LQ_NAMES_PLAIN_CN && lq_certificate_is_self_issued(ca) ? LQ_NAMES_ALLOWED
                                                                             : verdict;
}
