/* Explains the client's troubles to people: all of these texts are here, but for the details of
 * certificates (tls/lq_client_tls_errors.c). */
#ifndef LQ_ERROR_TEXT_H
#define LQ_ERROR_TEXT_H

#include "lq_core.h"

/* Writes what last went wrong with a request, "" when nothing did. `where` is the endpoint
 * concerned. Uses only `why` of the outcome, and the fields that belong to it. */
void lq_error_text(const struct lq_operation_outcome *outcome, const char *where, char *ret_text,
                   size_t cap);

/* Writes who lacks which right on what; `name` "": the client has none. */
void lq_error_text_denied(const struct lq_denied *denied, const char *name, char *ret_text,
                          size_t cap);

/* Describes two cluster instances; `first` and `second` name the servers of the conflict. */
void lq_error_text_conflict(const struct lq_conflict *conflict, const char *first,
                            const char *second, char *ret_text, size_t cap);

/* Whether client and server did not accept each other: a certificate is wrong, or only one of them
 * speaks TLS. Uses only `why` of the outcome. */
bool lq_error_text_is_tls(const struct lq_operation_outcome *outcome);

/* Whether a request was not done because no server could decide about it: none was reached, or none
 * had a leader. Else a server did decide (somebody holds the lock, a limit), or the caller gave up.
 * Uses only `why` of the outcome. */
bool lq_error_text_is_outage(const struct lq_operation_outcome *outcome);

/* Whether a request that ended so needs no explanation. */
bool lq_error_text_is_success(enum loquet_result result);

#endif
