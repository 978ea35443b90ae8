#include "lq_certificate.h"

#include "lq_buffer.h"
#include "lq_check.h"
#include "lq_der.h"
#include "lq_distinguished_name.h"

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define NAME_BYTES LQ_CERTIFICATE_NAME_BYTES

#define WARN_MAX_S (INT64_C(14) * 86400)

/* The warning period is at most this fraction of the lifetime. Issuers renew a certificate with a
 * half or a third of its lifetime left, and SPIRE replaces a CA with a sixth left. */
#define WARN_FRACTION    5
#define CA_WARN_FRACTION 8

/* Issuers backdate certificates by up to a day. That time does not count toward the lifetime. */
#define BACKDATING_MAX_S (INT64_C(25) * 3600)

/* Maximum numbers of names examined in a certificate. */
#define NAMES_MAX        256
#define COMMON_NAMES_MAX 16

struct lq_cert_id lq_cert_id_of(const void *bytes, size_t len)
{
    struct lq_cert_id id;
    LQ_CHECK(gnutls_hash_fast(GNUTLS_DIG_SHA256, len == 0 ? "" : bytes, len, id.bytes) == 0);
    return id;
}

int lq_cert_id_compare(const void *one, const void *other)
{
    return memcmp(one, other, sizeof(struct lq_cert_id));
}

struct lq_cert_id lq_certificate_serial_id(const struct lq_cert_id *issuer, const uint8_t *serial,
                                           size_t len)
{
    struct lq_cert_id parts[2] = {*issuer};
    for (; len > 1 && serial[0] == 0; len--) { /* issuers disagree about leading zeros */
        serial++;
    }
    parts[1] = lq_cert_id_of(serial, len);
    return lq_cert_id_of(parts, sizeof parts);
}

/* ---- Key IDs. */

/* The digests by which a revocation can name a certificate's public key.
 *
 * Each is the SHA-256 digest of the DER public key as a library writes it. The server and its
 * revocation file use GnuTLS, while `loquet revoke --certificate` and the openssl command use OpenSSL.
 * Revocations of both kinds are stored, so a key must match both. The libraries agree on every key
 * that GnuTLS accepts, except in the parameters of an RSA-PSS key:
 * - OpenSSL gives each hash algorithm a NULL parameter, and GnuTLS none. RFC 4055 allows both.
 * - If the certificate omits the mask generation function, so does OpenSSL, but GnuTLS adds one. */

#define TAG_CONSTRUCTED 0x20
#define TAG_MASK        0xa1 /* maskGenAlgorithm in RSASSA-PSS-params */
#define TAG_NONE        0

/* Returns whether `oid` is that of a SHA-2 or SHA-3 algorithm, 2.16.840.1.101.3.4.2.N. */
static bool is_hash(struct lq_der oid)
{
    static const uint8_t arc[] = {0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02};
    return oid.len == sizeof arc + 1 && memcmp(oid.at, arc, sizeof arc) == 0;
}

static void add_element(struct lq_buffer *out, uint8_t tag, struct lq_der body)
{
    uint8_t n_bytes = 0;
    for (size_t rest = body.len < 0x80 ? 0 : body.len; rest > 0; rest >>= 8) {
        n_bytes++;
    }
    lq_buffer_add(out, (uint8_t[]){tag, (uint8_t)(n_bytes == 0 ? body.len : 0x80U + n_bytes)}, 2);
    while (n_bytes-- > 0) {
        *lq_buffer_extend(out, 1) = (uint8_t)(body.len >> (8 * n_bytes));
    }
    lq_buffer_add(out, body.at, body.len);
}

/* Copies a key without the elements that have `omitted_tag`, and adds OpenSSL's NULL parameters.
 * GnuTLS wrote the input, which bounds the recursion. */
static void recode(struct lq_der in, uint8_t omitted_tag, struct lq_buffer *out)
{
    struct lq_der body;
    uint8_t tag;
    while (lq_der_next(&in, &tag, &body)) {
        struct lq_buffer inner = {0};
        if (tag == omitted_tag) {
            continue;
        }
        if ((tag & TAG_CONSTRUCTED) != 0) {
            recode(body, omitted_tag, &inner);
            body = (struct lq_der){inner.bytes, inner.len};
        }
        add_element(out, tag, body);
        if (tag == LQ_DER_OID && is_hash(body) && in.len == 0) {
            lq_buffer_add(out, (uint8_t[]){LQ_DER_NULL, 0}, 2);
        }
        lq_buffer_done(&inner);
    }
}

static struct lq_cert_id openssl_id(gnutls_datum_t key, uint8_t omitted_tag)
{
    struct lq_buffer recoded = {0};
    struct lq_cert_id id;
    recode((struct lq_der){key.data, key.size}, omitted_tag, &recoded);
    id = lq_cert_id_of(recoded.bytes, recoded.len);
    lq_buffer_done(&recoded);
    return id;
}

/* Computes the digest of GnuTLS, followed by those of OpenSSL with and without the mask generation
 * function. They may be equal. Returns false if the key cannot be read. */
static bool key_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[LQ_KEY_IDS])
{
    gnutls_pubkey_t key = NULL;
    gnutls_datum_t der = {0};
    size_t len = sizeof ret_ids[0].bytes;
    bool is_read;
    if (gnutls_x509_crt_get_key_id(cert, GNUTLS_KEYID_USE_SHA256, ret_ids[0].bytes, &len) < 0) {
        return false;
    }
    if (gnutls_x509_crt_get_pk_algorithm(cert, NULL) != GNUTLS_PK_RSA_PSS) {
        ret_ids[1] = ret_ids[2] = ret_ids[0];
        return true;
    }
    is_read = gnutls_pubkey_init(&key) >= 0 && gnutls_pubkey_import_x509(key, cert, 0) >= 0 &&
              gnutls_pubkey_export2(key, GNUTLS_X509_FMT_DER, &der) >= 0;
    if (is_read) {
        ret_ids[1] = openssl_id(der, TAG_NONE);
        ret_ids[2] = openssl_id(der, TAG_MASK);
    }
    gnutls_free(der.data);
    gnutls_pubkey_deinit(key);
    return is_read;
}

/* ---- Reading a certificate. */

/* Returns the digest of the issuer's key identifier. Without one, it hashes the id of the issuer's
 * name once more, to match what lq_crl.c records for that case. */
static struct lq_cert_id issuer_key_id(gnutls_x509_crt_t cert, gnutls_x509_crt_t issuer,
                                       const struct lq_cert_id *name_id)
{
    uint8_t bytes[LQ_CERTIFICATE_KEY_ID_BYTES];
    size_t len = sizeof bytes;
    if (issuer == NULL || gnutls_x509_crt_get_subject_key_id(issuer, bytes, &len, NULL) < 0) {
        len = sizeof bytes;
        if (gnutls_x509_crt_get_authority_key_id(cert, bytes, &len, NULL) < 0) {
            return lq_cert_id_of(name_id, sizeof *name_id);
        }
    }
    return lq_cert_id_of(bytes, len);
}

bool lq_certificate_ids(gnutls_x509_crt_t cert, gnutls_x509_crt_t issuer,
                        struct lq_cert_id ret_ids[LQ_CERT_IDS])
{
    uint8_t serial[64];
    size_t serial_len = sizeof serial;
    struct lq_cert_id issuer_id;
    gnutls_datum_t name;
    if (!key_ids(cert, ret_ids) || gnutls_x509_crt_get_serial(cert, serial, &serial_len) < 0 ||
        gnutls_x509_crt_get_raw_issuer_dn(cert, &name) < 0) {
        return false;
    }
    issuer_id = lq_distinguished_name_id((struct lq_der){name.data, name.size});
    gnutls_free(name.data);
    ret_ids[LQ_KEY_IDS] = lq_certificate_serial_id(&issuer_id, serial, serial_len);
    issuer_id = issuer_key_id(cert, issuer, &issuer_id);
    ret_ids[LQ_KEY_IDS + 1] = lq_certificate_serial_id(&issuer_id, serial, serial_len);
    return true;
}

struct lq_expiry lq_certificate_expiry(gnutls_x509_crt_t cert, int64_t received_s)
{
    int64_t begins_s = gnutls_x509_crt_get_activation_time(cert);
    int64_t ends_s = gnutls_x509_crt_get_expiration_time(cert), period_s;
    if (received_s > begins_s && received_s <= begins_s + BACKDATING_MAX_S && received_s < ends_s) {
        begins_s = received_s;
    }
    period_s = (ends_s - begins_s) /
               (gnutls_x509_crt_get_ca_status(cert, NULL) > 0 ? CA_WARN_FRACTION : WARN_FRACTION);
    return (struct lq_expiry){ends_s, ends_s - (period_s < WARN_MAX_S ? period_s : WARN_MAX_S)};
}

struct lq_expiry lq_expiry_earlier(struct lq_expiry one, struct lq_expiry other)
{
    return (struct lq_expiry){one.ends_s < other.ends_s ? one.ends_s : other.ends_s,
                              one.warn_s < other.warn_s ? one.warn_s : other.warn_s};
}

bool lq_certificate_is_self_issued(gnutls_x509_crt_t cert)
{
    gnutls_datum_t subject = {0}, issuer = {0};
    bool is_same = gnutls_x509_crt_get_raw_dn(cert, &subject) >= 0 &&
                   gnutls_x509_crt_get_raw_issuer_dn(cert, &issuer) >= 0 &&
                   subject.size == issuer.size &&
                   memcmp(subject.data, issuer.data, subject.size) == 0;
    gnutls_free(subject.data);
    gnutls_free(issuer.data);
    return is_same;
}

static void add_name(char names[LQ_CERTIFICATE_NAMES_SIZE], const uint8_t *name, size_t len)
{
    char word[3 * NAME_BYTES + 2];
    size_t used = strlen(names), at = 0;
    if (used > 0) {
        word[at++] = ' ';
    }
    for (size_t i = 0; i < len; i++) {
        if (name[i] <= ' ' || name[i] == 0x7f) {
            at += (size_t)snprintf(word + at, 4, "%%%02X", name[i]);
        } else {
            word[at++] = (char)name[i];
        }
    }
    if (len > 0 && at < LQ_CERTIFICATE_NAMES_SIZE - used) {
        memcpy(names + used, word, at);
        names[used + at] = '\0';
    }
}

/* Appends the certificate's URI and DNS subject alternative names to `names`. Returns true only if
 * it is certain that the certificate has no such names. */
static bool add_other_names(gnutls_x509_crt_t cert, char names[LQ_CERTIFICATE_NAMES_SIZE])
{
    bool has_none = true;
    for (unsigned i = 0; i < NAMES_MAX; i++) {
        uint8_t name[NAME_BYTES];
        size_t len = sizeof name;
        int kind = gnutls_x509_crt_get_subject_alt_name(cert, i, name, &len, NULL);
        bool is_name = kind == GNUTLS_SAN_DNSNAME || kind == GNUTLS_SAN_URI;
        if (kind == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
            return has_none;
        }
        if (is_name) {
            add_name(names, name, len);
        }
        has_none = has_none && !is_name && kind >= 0;
    }
    return false;
}

size_t lq_certificate_common_name(gnutls_x509_crt_t cert,
                                  uint8_t ret_name[LQ_CERTIFICATE_NAME_BYTES])
{
    size_t kept = 0;
    for (unsigned index = 0; index < COMMON_NAMES_MAX; index++) {
        uint8_t name[NAME_BYTES];
        size_t len = sizeof name;
        int code =
            gnutls_x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, index, 0, name, &len);
        if (code < 0) {
            return code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE ? kept : 0;
        }
        kept = 0;
        for (size_t i = 0; i < len; i++) { /* remove the RFC 4514 escapes that GnuTLS adds */
            i += name[i] == '\\' && i + 1 < len;
            ret_name[kept++] = name[i];
        }
    }
    return 0;
}

void lq_certificate_names(gnutls_x509_crt_t cert, char ret_names[LQ_CERTIFICATE_NAMES_SIZE])
{
    uint8_t name[NAME_BYTES];
    ret_names[0] = '\0';
    if (add_other_names(cert, ret_names)) {
        add_name(ret_names, name, lq_certificate_common_name(cert, name));
    }
}

/* GnuTLS allows every purpose if the extension is missing, so check first that it exists. */
bool lq_certificate_has_purpose(gnutls_x509_crt_t cert, const char *purpose)
{
    unsigned usage;
    return (gnutls_x509_crt_get_key_usage(cert, &usage, NULL) < 0 ||
            (usage & GNUTLS_KEY_DIGITAL_SIGNATURE) != 0) &&
           gnutls_x509_crt_get_key_purpose_oid(cert, 0, NULL, &(size_t){0}, NULL) ==
               GNUTLS_E_SHORT_MEMORY_BUFFER &&
           gnutls_x509_crt_check_key_purpose(cert, purpose, GNUTLS_KP_FLAG_DISALLOW_ANY) != 0;
}

/* GnuTLS falls back to the CN if the certificate has no DNS name or IP address. The CN must be
 * ignored, so check first that such a name exists. */
bool lq_certificate_matches_host(gnutls_x509_crt_t cert, const char *host)
{
    int kind = 0;
    for (unsigned i = 0; i < NAMES_MAX && kind != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE; i++) {
        uint8_t name[NAME_BYTES];
        size_t len = sizeof name;
        kind = gnutls_x509_crt_get_subject_alt_name(cert, i, name, &len, NULL);
        if (kind == GNUTLS_SAN_DNSNAME || kind == GNUTLS_SAN_IPADDRESS) {
            return host == NULL || gnutls_x509_crt_check_hostname(cert, host) != 0;
        }
    }
    return false;
}

void lq_certificate_date(int64_t time_s, char ret_text[LQ_CERTIFICATE_DATE_SIZE])
{
    time_t time = (time_t)time_s;
    struct tm parts;
    if (gmtime_r(&time, &parts) == NULL ||
        strftime(ret_text, LQ_CERTIFICATE_DATE_SIZE, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0) {
        (void)snprintf(ret_text, LQ_CERTIFICATE_DATE_SIZE, "an invalid time");
    }
}
