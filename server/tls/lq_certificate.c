#include "lq_certificate.h"

#include "lq_check.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define NAME_BYTES 512

/* Maximum numbers of names and key purposes examined in a certificate. */
#define NAMES_MAX    256
#define PURPOSES_MAX 16

struct lq_cert_id lq_certificate_serial_id(const gnutls_datum_t *issuer, const uint8_t *serial,
                                           size_t len)
{
    struct lq_cert_id id;
    gnutls_hash_hd_t hash;
    LQ_CHECK(gnutls_hash_init(&hash, GNUTLS_DIG_SHA256) == 0);
    LQ_CHECK(gnutls_hash(hash, issuer->data, issuer->size) == 0);
    LQ_CHECK(gnutls_hash(hash, serial, len) == 0);
    gnutls_hash_deinit(hash, id.bytes);
    return id;
}

bool lq_certificate_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[2])
{
    uint8_t serial[64];
    size_t key_len = sizeof ret_ids[0].bytes, serial_len = sizeof serial;
    gnutls_datum_t issuer;
    if (gnutls_x509_crt_get_key_id(cert, GNUTLS_KEYID_USE_SHA256, ret_ids[0].bytes, &key_len) < 0 ||
        gnutls_x509_crt_get_serial(cert, serial, &serial_len) < 0 ||
        gnutls_x509_crt_get_raw_issuer_dn(cert, &issuer) < 0) {
        return false;
    }
    ret_ids[1] = lq_certificate_serial_id(&issuer, serial, serial_len);
    gnutls_free(issuer.data);
    return true;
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

void lq_certificate_names(gnutls_x509_crt_t cert, char ret_names[LQ_CERTIFICATE_NAMES_SIZE])
{
    uint8_t name[NAME_BYTES];
    size_t len = sizeof name, kept = 0;
    ret_names[0] = '\0';
    if (!add_other_names(cert, ret_names) ||
        gnutls_x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) < 0) {
        return;
    }
    for (size_t i = 0; i < len; i++) { /* remove the RFC 4514 escapes that GnuTLS adds */
        i += name[i] == '\\' && i + 1 < len;
        name[kept++] = name[i];
    }
    add_name(ret_names, name, kept);
}

bool lq_certificate_has_purpose(gnutls_x509_crt_t cert, const char *purpose)
{
    unsigned usage;
    if (gnutls_x509_crt_get_key_usage(cert, &usage, NULL) >= 0 &&
        (usage & GNUTLS_KEY_DIGITAL_SIGNATURE) == 0) {
        return false;
    }
    for (unsigned i = 0; i < PURPOSES_MAX; i++) {
        char oid[128];
        size_t len = sizeof oid;
        if (gnutls_x509_crt_get_key_purpose_oid(cert, i, oid, &len, NULL) < 0) {
            return false;
        }
        if (strcmp(oid, purpose) == 0) {
            return true;
        }
    }
    return false;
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
            return gnutls_x509_crt_check_hostname(cert, host) != 0;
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
