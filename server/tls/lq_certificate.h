/* What is read off a certificate, whose bytes may be anybody's. */
#ifndef LQ_CERTIFICATE_H
#define LQ_CERTIFICATE_H

#include <gnutls/x509.h>
#include <stdbool.h>
#include <stdint.h>

/* Room for the names of one certificate; further ones do not count. */
#define LQ_CERTIFICATE_NAMES 2048

/* Room for a time in words. */
#define LQ_CERTIFICATE_DATE 32

/* By which a certificate is known again. No digest of all of it: anybody can turn an ECDSA signature
 * into another one that holds. */
struct lq_cert_id {
    uint8_t bytes[32];
};

/* Of its public key, and of its issuer and serial number. False: it can't be read. */
bool lq_certificate_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[2]);

/* The second of those, as a CRL has it. */
struct lq_cert_id lq_certificate_serial_id(const gnutls_datum_t *issuer, const uint8_t *serial,
                                           size_t len);

/* Its URI and DNS names, or its CN if it has none, with a blank between them. Blanks and control
 * bytes inside of a name are written %XX. A name is never cut: that might make it another's. */
void lq_certificate_names(gnutls_x509_crt_t cert, char ret_names[LQ_CERTIFICATE_NAMES]);

/* Whether its extended key usage names that purpose, and its key may sign. */
bool lq_certificate_has_purpose(gnutls_x509_crt_t cert, const char *purpose);

/* Whether it is for that host, by a DNS name or address. The CN does not count, as with clients. */
bool lq_certificate_matches_host(gnutls_x509_crt_t cert, const char *host);

void lq_certificate_date(int64_t time_s, char ret_text[LQ_CERTIFICATE_DATE]);

#endif
