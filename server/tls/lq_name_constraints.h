/* Adds the checks of a CA's name constraints (RFC 5280, 4.2.1.10) that GnuTLS gets wrong. */
#ifndef LQ_NAME_CONSTRAINTS_H
#define LQ_NAME_CONSTRAINTS_H

#include <gnutls/x509.h>
#include <stdbool.h>

enum lq_names_verdict {
    LQ_NAMES_ALLOWED,
    /* The identity is a CN such as "ops", which is neither a host name nor a URI, and the DNS
     * constraints of an intermediate CA do not allow it. All other names are allowed. */
    LQ_NAMES_PLAIN_CN,
    LQ_NAMES_FORBIDDEN, /* also if the constraints or the names are malformed */
};

/* Returns whether `ca` may certify the names in `cert`, which is below `ca` in a path. */
enum lq_names_verdict lq_name_constraints_check(gnutls_x509_crt_t ca, gnutls_x509_crt_t cert,
                                                bool is_leaf);

#endif
