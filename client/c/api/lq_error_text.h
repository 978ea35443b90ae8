/* The error messages for failed requests. The detailed messages about certificates are in
 * tls/lq_client_tls_errors.c. */
#ifndef LQ_ERROR_TEXT_H
#define LQ_ERROR_TEXT_H

#include "lq_core.h"

/* Writes the message for a request's most recent error, or "" if there was none. `where` is the
 * endpoint involved. Only `outcome->why` and the detail fields of that error need to be set. */
void lq_error_text(const struct lq_operation_outcome *outcome, const char *where, char *ret_text,
                   size_t cap);

/* Puts the failure of an earlier attempt, if any, in front of `text`, which is the message for an
 * unknown outcome. `where` is the endpoint of that attempt. */
void lq_error_text_add_interruption(const struct lq_operation_outcome *outcome, const char *where,
                                    char *text, size_t cap);

/* Appends to the message of a failed release that it continues, shortening `text` if necessary. */
void lq_error_text_add_continued(char *text, size_t cap);

/* Writes the message for a denied permission. `name` is the client's identity, or "" if it has
 * none. */
void lq_error_text_denied(const struct lq_denied *denied, const char *name, char *ret_text,
                          size_t cap);

/* Writes the error message for endpoints that lead to two different cluster instances, such as a
 * cluster and its restored copy. `first` and `second` name the two servers. */
void lq_error_text_conflict(const struct lq_conflict *conflict, const char *first,
                            const char *second, char *ret_text, size_t cap);

/* If a stall of the client was long enough to explain the loss of a lease, writes a message that
 * says so and returns true. */
bool lq_error_text_stall(uint64_t stall_ms, uint32_t lease_ms, char *ret_text, size_t cap);

/* Returns whether the error is a TLS failure: a certificate was rejected, or only one side uses
 * TLS. Reads only the outcome's `why`. */
bool lq_error_text_is_tls(const struct lq_operation_outcome *outcome);

/* Returns whether something responded that is not the client port of a Loquet server. */
bool lq_error_text_is_wrong_port(const struct lq_operation_outcome *outcome);

/* Returns whether the request failed because the service was unavailable, such as when no server
 * was reachable or none had a leader. Returns false if a server made a decision (the lock is held,
 * or a limit is reached) or the caller canceled. Reads only the outcome's `why`. */
bool lq_error_text_is_outage(const struct lq_operation_outcome *outcome);

/* Returns whether the result is a success, which needs no error message. */
bool lq_error_text_is_success(enum loquet_result result);

/* Returns the message for a busy outcome whose limit the server has named, or else NULL. */
const char *lq_error_text_limit(const struct lq_operation_outcome *outcome);

#endif
