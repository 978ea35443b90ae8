/* Enforces a CA's name constraints (RFC 5280, 4.2.1.10) for every name that an ACL or a host check
 * can rest on. GnuTLS skips URIs, directory names and the CN of a client. */
#ifndef LQ_NAME_CONSTRAINTS_H
#define LQ_NAME_CONSTRAINTS_H

#include <gnutls/x509.h>
#include <stdbool.h>

/* Returns whether `ca` may certify the names in `cert`, which is below `ca` in a path. Returns
 * false if the constraints or the names are malformed. */
bool lq_name_constraints_allow(gnutls_x509_crt_t ca, gnutls_x509_crt_t cert, bool is_leaf);

#endif
