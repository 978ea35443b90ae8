/* Compares distinguished names as RFC 5280, 7.1 requires: regardless of the string type, case,
 * Unicode normalization and insignificant spaces. Each name is a DER SEQUENCE with its header. */
#ifndef LQ_DISTINGUISHED_NAME_H
#define LQ_DISTINGUISHED_NAME_H

#include "lq_certificate.h"
#include "lq_der.h"

/* Returns a digest that is the same for equal names. */
struct lq_cert_id lq_distinguished_name_id(struct lq_der name);

/* Returns whether `name` starts with all the components of `base`. */
bool lq_distinguished_name_is_within(struct lq_der name, struct lq_der base);

#endif
