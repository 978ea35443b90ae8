/* What callers of the public headers want, as orders for the core, with all that can be wrong with it.
 * A function that reads something returns what is wrong, in words, or NULL. */
#ifndef LQ_API_ARGS_H
#define LQ_API_ARGS_H

#include "lq_core.h"

/* Reads the request of loquet_acquire. */
const char *lq_api_args_read_request(const struct loquet_request *request, uint64_t now_ms,
                                     struct lq_order *ret_params);

/* Reads the request of loquet_lock, of whatever size it is: into a struct of this library's, and an
 * order without holder. */
const char *lq_api_args_read_lock(const struct loquet_lock_request *request, uint64_t now_ms,
                                  struct loquet_lock_request *ret_request,
                                  struct lq_order *ret_params);

/* The question of loquet_who; `holder` gets the answer. */
struct lq_order lq_api_args_who(const char *key, size_t key_len, uint32_t index,
                                struct lq_holder *holder, uint64_t now_ms);

/* Reads options, of whatever size they are. */
const char *lq_api_args_read_options(const struct loquet_options *options,
                                     struct loquet_options *ret_options);

/* Reads the lease of loquet_renew. */
const char *lq_api_args_read_lease(uint32_t lease_s, uint32_t *ret_lease_ms);

/* Whether a struct that a caller wants filled has a size. */
const char *lq_api_args_check_holder(const struct loquet_holder *holder);

/* Says that a request is not made, because of `fault`; `ret_why` may be NULL. Returns INVALID. */
enum loquet_result lq_api_args_refuse(const char *problem, struct loquet_why *ret_why);

/* The result for a call that came with 0.2.0, and so knows LOQUET_DENIED. */
enum loquet_result lq_api_args_result(const struct lq_operation_outcome *outcome);

/* What is wrong with an order; NULL: nothing. */
const char *lq_api_args_validate(const struct lq_order *params);

#endif
