/* Parses PEM files of certificates and CRLs. Parsing is strict, so that a partially copied file is
 * not mistaken for a shorter valid one. */
#ifndef LQ_PEM_H
#define LQ_PEM_H

#include <gnutls/x509.h>
#include <stddef.h>

struct lq_pem {
    gnutls_x509_crt_t *certs;
    gnutls_x509_crl_t *crls;
    unsigned n_certs, n_crls;
};

/* Adds the certificates and CRLs in `text` to `pem`, which must start zeroed. Private keys are
 * skipped. Returns NULL, or the reason why the text is invalid. In both cases, free `pem` with
 * lq_pem_done. */
const char *lq_pem_read(struct lq_pem *pem, const gnutls_datum_t *text);

void lq_pem_done(struct lq_pem *pem);

#endif
