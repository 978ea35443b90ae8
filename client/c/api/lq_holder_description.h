/* Converts information about a lock's holder to the public struct and to text. It does no I/O. */
#ifndef LQ_HOLDER_DESCRIPTION_H
#define LQ_HOLDER_DESCRIPTION_H

#include "loquet_election.h"
#include "lq_core.h"

/* Splits a holder's name into the address that the servers saw and the name that the holder
 * reported. Each part is "" if it is unknown. */
void lq_holder_split(const struct lq_holder *holder, char *ret_address, size_t cap,
                     const char **ret_name);

/* Writes the text that follows "is held by", such as "web-3/4711 deploy for 12 min, 2 others wait"
 * or "alice, who reserved gpu1: broken fan". It uses the holder's address if the holder reported no
 * name. Both are untrusted text, and this function does not sanitize them. */
void lq_holder_describe(char *ret_text, size_t cap, const struct lq_holder *holder);

/* Writes "'KEY' is held by ...", sanitized for printing. */
void lq_holder_explain(const struct lq_holder *holder, const void *key, size_t key_len,
                       char *ret_text, size_t cap);

/* Copies `holder` to `ret_holder`, whose size may differ if the application was built against
 * another version of the library. */
void lq_holder_export(const struct lq_holder *holder, struct loquet_holder *ret_holder);

/* Like lq_holder_export, for the state of a key. */
void lq_holder_export_state(const struct lq_key_state *state, struct loquet_state *ret_state);

/* Like lq_holder_export, for the outcome of a token check. */
void lq_holder_export_check(const struct lq_operation_outcome *outcome, uint64_t now_ms,
                            struct loquet_token_info *ret_info);

/* Copies `holder` to `ret_holder` with lq_holder_export. If the holder is known, also overwrites
 * the message in `why`. The new message says who holds the key `params->key`. */
void lq_holder_report(const struct lq_holder *holder, const struct lq_request_params *params,
                      struct loquet_holder *ret_holder, struct loquet_why *why);

#endif
