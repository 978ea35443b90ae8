/* Extracts information from X.509 certificates, which are untrusted input. */
#ifndef LQ_CERTIFICATE_H
#define LQ_CERTIFICATE_H

#include <gnutls/x509.h>
#include <stdbool.h>
#include <stdint.h>

/* Buffer size for the names of one certificate. Names that do not fit are ignored. */
#define LQ_CERTIFICATE_NAMES_SIZE 2048

/* Buffer size for a formatted date. */
#define LQ_CERTIFICATE_DATE_SIZE 32

/* Identifies a certificate, for example for revocation. A digest of the whole certificate would not
 * be a safe id: anyone can turn an ECDSA signature into a different valid one, which changes the
 * digest. */
struct lq_cert_id {
    uint8_t bytes[32];
};

/* Maximum bytes of one name, and of a key identifier. */
#define LQ_CERTIFICATE_NAME_BYTES   512
#define LQ_CERTIFICATE_KEY_ID_BYTES 128

/* The number of ids per public key (lq_certificate.c), and per certificate. */
#define LQ_KEY_IDS  3
#define LQ_CERT_IDS (LQ_KEY_IDS + 2)

/* When a certificate expires, and from when on that deserves a warning, in Unix time. */
struct lq_expiry {
    int64_t ends_s, warn_s;
};

#define LQ_NO_EXPIRY ((struct lq_expiry){INT64_MAX, INT64_MAX})

/* Returns the SHA-256 digest of `bytes`. */
struct lq_cert_id lq_cert_id_of(const void *bytes, size_t len);

int lq_cert_id_compare(const void *one, const void *other);

/* Computes a certificate's ids: those of its public key, one from its issuer's name and its serial
 * number, and one from its issuer's key identifier and its serial number. `issuer` is the issuer's
 * certificate, or NULL if it is unknown. Returns false if the certificate cannot be read. */
bool lq_certificate_ids(gnutls_x509_crt_t cert, gnutls_x509_crt_t issuer,
                        struct lq_cert_id ret_ids[LQ_CERT_IDS]);

/* Combines the digest of an issuer's name or key identifier with a serial number. */
struct lq_cert_id lq_certificate_serial_id(const struct lq_cert_id *issuer, const uint8_t *serial,
                                           size_t len);

/* Returns the certificate's expiry. The warning period is 14 days, or less for a short-lived
 * certificate, so that one that is renewed on schedule causes no warning. `received_s` is when the
 * certificate was installed or presented. */
struct lq_expiry lq_certificate_expiry(gnutls_x509_crt_t cert, int64_t received_s);

struct lq_expiry lq_expiry_earlier(struct lq_expiry one, struct lq_expiry other);

/* Returns whether the subject and the issuer are the same name. */
bool lq_certificate_is_self_issued(gnutls_x509_crt_t cert);

/* Stores the subject's last CN, which is the most specific one. Returns its length, or 0. */
size_t lq_certificate_common_name(gnutls_x509_crt_t cert,
                                  uint8_t ret_name[LQ_CERTIFICATE_NAME_BYTES]);

/* Returns the certificate's URI and DNS names, separated by spaces. If it has no such names,
 * returns its CN. Spaces and control bytes within a name are escaped as %XX. A name that does not
 * fit is omitted, because a truncated name could equal another name. */
void lq_certificate_names(gnutls_x509_crt_t cert, char ret_names[LQ_CERTIFICATE_NAMES_SIZE]);

/* Returns whether the extended key usage includes `purpose` and the key may be used for signing. */
bool lq_certificate_has_purpose(gnutls_x509_crt_t cert, const char *purpose);

/* Returns whether a DNS name or IP address in the certificate matches `host`. The CN is ignored, as
 * it is by the clients. If `host` is NULL, returns whether the certificate names any host. */
bool lq_certificate_matches_host(gnutls_x509_crt_t cert, const char *host);

void lq_certificate_date(int64_t time_s, char ret_text[LQ_CERTIFICATE_DATE_SIZE]);

#endif
