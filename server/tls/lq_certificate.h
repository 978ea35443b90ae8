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

/* Computes a certificate's two ids: one from its public key, and one from its issuer and serial
 * number. Returns false if the certificate cannot be read. */
bool lq_certificate_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[2]);

/* Computes the issuer-and-serial id from the fields of a CRL entry. */
struct lq_cert_id lq_certificate_serial_id(const gnutls_datum_t *issuer, const uint8_t *serial,
                                           size_t len);

/* Returns the certificate's URI and DNS names, separated by spaces. If it has no such names,
 * returns its CN. Spaces and control bytes within a name are escaped as %XX. A name that does not
 * fit is omitted, because a truncated name could equal another name. */
void lq_certificate_names(gnutls_x509_crt_t cert, char ret_names[LQ_CERTIFICATE_NAMES_SIZE]);

/* Returns whether the extended key usage includes `purpose` and the key may be used for signing. */
bool lq_certificate_has_purpose(gnutls_x509_crt_t cert, const char *purpose);

/* Returns whether a DNS name or IP address in the certificate matches `host`. The CN is ignored, as
 * it is by the clients. */
bool lq_certificate_matches_host(gnutls_x509_crt_t cert, const char *host);

void lq_certificate_date(int64_t time_s, char ret_text[LQ_CERTIFICATE_DATE_SIZE]);

#endif
