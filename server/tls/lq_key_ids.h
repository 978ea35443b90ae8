/* The digests by which a revocation can name a certificate's public key.
 *
 * Each is the SHA-256 digest of the DER public key as a library writes it. The server and its
 * revocation file use GnuTLS, while `loquet revoke --certificate` and the openssl command use OpenSSL.
 * Revocations of both kinds are stored, so a key must match both. The libraries agree on every key
 * that GnuTLS accepts, except in the parameters of an RSA-PSS key:
 * - OpenSSL gives each hash algorithm a NULL parameter, and GnuTLS none. RFC 4055 allows both.
 * - If the certificate omits the mask generation function, so does OpenSSL, but GnuTLS adds one. */
#ifndef LQ_KEY_IDS_H
#define LQ_KEY_IDS_H

#include "lq_certificate.h"

/* Computes the digest of GnuTLS, followed by those of OpenSSL with and without the mask generation
 * function. They may be equal. Returns false if the key cannot be read. */
bool lq_key_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[LQ_KEY_IDS]);

#endif
