/* Turns a certificate revocation list (CRL) into the ids that lq_certificate_ids computes. */
#ifndef LQ_CRL_H
#define LQ_CRL_H

#include "lq_buffer.h"
#include "lq_pem.h"

#include <stdbool.h>

/* Appends the ids of the CRL's entries to `ids`, and adds the number of entries to `*n_entries`.
 * `cas` is an array of `n_cas` lists of CAs that may have signed it. Returns false if the CRL is
 * malformed. The CRL needs no valid signature or date, because it can only deny access and the
 * operator installed it. */
bool lq_crl_add_ids(gnutls_x509_crl_t crl, const struct lq_pem *cas, size_t n_cas,
                    struct lq_buffer *ids, size_t *n_entries);

#endif
