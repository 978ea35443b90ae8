/* Turns certificate revocation lists (CRLs) into the ids that lq_certificate_ids computes. */
#ifndef LQ_CRL_H
#define LQ_CRL_H

#include "lq_buffer.h"
#include "lq_pem.h"

#include <stdbool.h>

/* Appends the ids of the entries of all CRLs in `file` to `ids`, and adds the number of entries to
 * `*n_entries`. `cas` is an array of `n_cas` lists of CAs that may have signed them. Returns false if
 * a CRL is malformed. A CRL needs no valid signature or date, because the operator installed it. */
bool lq_crl_add_ids(const struct lq_pem *file, const struct lq_pem *cas, size_t n_cas,
                    struct lq_buffer *ids, size_t *n_entries);

#endif
