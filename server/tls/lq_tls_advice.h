/* What an operator can do about a connection that TLS or its credentials have refused. */
#ifndef LQ_TLS_ADVICE_H
#define LQ_TLS_ADVICE_H

/* Returns the remedy for the cause `why`, as the log words it, or NULL if that is not a matter of
 * TLS or credentials. The string is static. */
const char *lq_tls_advice(const char *why);

#endif
