/* The server reads certificates with GnuTLS, and `loquet revoke --certificate` with OpenSSL. Both
 * encode a public key anew before they hash it. A revocation by either digest must take effect. */
#include "lq_mem.h"
#include "lq_revoked_subjects.h"
#include "lq_test.h"

#include <openssl/x509.h>
#include <stdio.h>
#include <string.h>

/* DER, as hexadecimal text. */
#define NUL        "0500"
#define RSA        "06092a864886f70d010101"
#define PSS        "06092a864886f70d01010a"
#define SHA(n)     "06096086480165030402" n
#define HASH(n)    "a00f300d" SHA(n) NUL
#define MASK(n)    "a11c301a06092a864886f70d010108300d" SHA(n) NUL
#define BARE_HASH  "a00d300b" SHA("01")
#define BARE_MASK  "a11a301806092a864886f70d010108300b" SHA("01")
#define SALT(n)    "a2030201" n
#define SIGNED_BY  "300506032b6570"
#define NAME       "300c310a300806035504030c0161"
#define VALIDITY   "301e170d3230303130313030303030305a170d3430303130313030303030305a"
#define TEXT_BYTES 2048

/* The contents of the AlgorithmIdentifier of an RSA key. Other types of key have one encoding that
 * both libraries accept. */
static const char *const algorithms[] = {
    RSA NUL,
    RSA,
    PSS,
    PSS "3034" HASH("01") MASK("01") SALT("20"),
    PSS "3034" HASH("02") MASK("02") SALT("30"),
    PSS "3034" HASH("03") MASK("03") SALT("00"),
    PSS "302f" HASH("01") MASK("01"),
    PSS "3039" HASH("01") MASK("01") SALT("14") "a303020101", /* with explicit defaults */
    PSS "3030" BARE_HASH BARE_MASK SALT("20"),
    PSS "3011" HASH("01"),
    PSS "3014" BARE_HASH SALT("20"),
};

/* Replaces `text` with an element that has the contents `before`, `text` and `after`. */
static void wrap(char text[TEXT_BYTES], const char *tag, const char *before, const char *after)
{
    char body[TEXT_BYTES - 16];
    int len = snprintf(body, sizeof body, "%s%s%s", before, text, after) / 2;
    ck_assert_int_lt(snprintf(text, TEXT_BYTES, "%s82%04x%s", tag, (unsigned)len, body),
                     TEXT_BYTES);
}

/* Returns an unsigned certificate, which the caller frees with OPENSSL_free. */
static gnutls_datum_t certificate_with(const char *algorithm, char modulus_digit)
{
    char text[TEXT_BYTES] = "", identifier[256];
    uint8_t *der;
    long len;
    (void)snprintf(identifier, sizeof identifier, "30%02zx%s", strlen(algorithm) / 2, algorithm);
    memset(text, modulus_digit, 512);
    wrap(text, "02", "00", "");
    wrap(text, "30", "", "0203010001");
    wrap(text, "03", "00", "");
    wrap(text, "30", identifier, "");
    wrap(text, "30", "020101" SIGNED_BY NAME VALIDITY NAME, "");
    wrap(text, "30", "", SIGNED_BY "03020000");
    der = OPENSSL_hexstr2buf(text, &len);
    return (gnutls_datum_t){der, (unsigned)len};
}

static struct lq_cert_id openssl_digest(gnutls_datum_t der)
{
    X509 *cert = d2i_X509(NULL, &(const uint8_t *){der.data}, der.size);
    uint8_t *key = NULL;
    int len = i2d_PUBKEY(X509_get0_pubkey(cert), &key);
    struct lq_cert_id digest;
    ck_assert_int_gt(len, 0);
    digest = lq_cert_id_of(key, (size_t)len);
    OPENSSL_free(key);
    X509_free(cert);
    return digest;
}

static bool is_revoked_by(const struct lq_identity *identity, struct lq_cert_id digest)
{
    char subject[LQ_SUBJECT_DIGEST_SIZE];
    lq_subject_of_digest(digest.bytes, subject);
    return lq_identity_has_subject(identity, subject);
}

LQ_LOOP_TEST(either_digest_revokes_a_key, 0, sizeof algorithms / sizeof *algorithms)
{
    gnutls_datum_t der = certificate_with(algorithms[_i], 'd');
    gnutls_datum_t other = certificate_with(algorithms[_i], 'f');
    struct lq_identity *identity =
        lq_malloc(sizeof *identity + LQ_CERT_IDS * sizeof *identity->ids);
    struct lq_cert_id digest;
    gnutls_x509_crt_t cert;
    *identity = (struct lq_identity){.names = "a", .n_ids = LQ_CERT_IDS};
    ck_assert_int_eq(gnutls_x509_crt_init(&cert), 0);
    ck_assert_int_eq(gnutls_x509_crt_import(cert, &der, GNUTLS_X509_FMT_DER), 0);
    ck_assert(lq_certificate_ids(cert, NULL, identity->ids));
    ck_assert_int_eq(gnutls_x509_crt_get_key_id(cert, GNUTLS_KEYID_USE_SHA256, digest.bytes,
                                                &(size_t){sizeof digest.bytes}),
                     0);
    ck_assert(is_revoked_by(identity, digest));
    ck_assert(is_revoked_by(identity, openssl_digest(der)));
    ck_assert(!is_revoked_by(identity, openssl_digest(other)));
    gnutls_x509_crt_deinit(cert);
    lq_free(identity);
    OPENSSL_free(der.data);
    OPENSSL_free(other.data);
}
