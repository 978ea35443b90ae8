/* Files of certificates and CRLs, read strictly: a file that is half copied must not pass for a
 * shorter one. */
#ifndef LQ_PEM_H
#define LQ_PEM_H

#include <gnutls/x509.h>
#include <stddef.h>

struct lq_pem {
    gnutls_x509_crt_t *certs;
    gnutls_x509_crl_t *crls;
    unsigned n_certs, n_crls;
};

/* Adds what the text holds to `pem`, which begins as zeros; keys in it are passed over. Returns NULL,
 * or why it can't be used. Either way lq_pem_done frees it. */
const char *lq_pem_read(struct lq_pem *pem, const gnutls_datum_t *text);

void lq_pem_done(struct lq_pem *pem);

#endif
