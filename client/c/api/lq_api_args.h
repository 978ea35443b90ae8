/* Validates the arguments of the public API and converts them to request parameters for the core.
 * Functions that return a string return a static error message, or NULL on success. */
#ifndef LQ_API_ARGS_H
#define LQ_API_ARGS_H

#include "loquet_election.h"
#include "loquet_set.h"
#include "lq_core.h"
#include "lq_pool_cache.h"

/* Converts the request of loquet_acquire. */
const char *lq_api_args_read_request(const struct loquet_request *request, uint64_t now_ms,
                                     struct lq_request_params *ret_params);

/* Converts the request of loquet_lock, whose struct may come from another library version.
 * `ret_request` receives a copy in this version's layout. The caller sets `ret_params->holder`. */
const char *lq_api_args_read_lock(const struct loquet_lock_request *request, uint64_t now_ms,
                                  struct loquet_lock_request *ret_request,
                                  struct lq_request_params *ret_params);

/* Adds the pool, if any, to the results of lq_api_args_read_lock. On success, the caller frees
 * `params->pool` with lq_pool_cache_free_request. */
const char *lq_api_args_read_pool(const struct loquet_lock_request *request,
                                  struct lq_pool_cache *cache, struct lq_request_params *params);

/* Adds the keys of loquet_lock_all to the results of lq_api_args_read_lock, and validates all of it.
 * On success, the caller owns `params->lock_set`, and `ret_failed` receives the field `failed`. */
const char *lq_api_args_read_keys(const struct loquet_lock_request *request,
                                  const struct loquet_keys *keys, struct lq_request_params *params,
                                  size_t **ret_failed);

/* Validates an election, and copies it into this version's layout with its `key_len` set. */
const char *lq_api_args_read_election(const struct loquet_election *election,
                                      struct loquet_election *ret_election);

/* Returns the parameters for a campaign, from the result of lq_api_args_read_election. */
struct lq_request_params lq_api_args_campaign(const struct loquet_election *election,
                                              uint64_t now_ms);

/* Returns the parameters for reading or observing a key. `state` will receive the read. */
struct lq_request_params lq_api_args_watch(const char *key, size_t key_len,
                                           struct lq_key_state *state, uint64_t now_ms);

/* Returns the parameters for loquet_who. `holder` will receive the response. */
struct lq_request_params lq_api_args_who(const char *key, size_t key_len, uint32_t index,
                                         struct lq_holder *holder, uint64_t now_ms);

/* Converts the arguments of loquet_check. */
const char *lq_api_args_read_check(const char *key, size_t key_len, uint64_t token, uint64_t now_ms,
                                   struct lq_request_params *ret_params);

/* Copies options, which may come from another library version, into this version's layout. */
const char *lq_api_args_read_options(const struct loquet_options *options,
                                     struct loquet_options *ret_options);

/* Converts the lease of loquet_renew to milliseconds. */
const char *lq_api_args_read_lease(uint32_t lease_s, uint32_t *ret_lease_ms);

/* Checks that the caller has set the `size` of an output struct. */
const char *lq_api_args_check_size(size_t size);

/* Stores the message `problem` in `ret_why`, which may be NULL. Returns LOQUET_INVALID. */
enum loquet_result lq_api_args_refuse(const char *problem, struct loquet_why *ret_why);

/* Returns the result that an API function reports for `outcome`. The functions that never return
 * LOQUET_DENIED, such as loquet_acquire, report `outcome->result` instead. */
enum loquet_result lq_api_args_result(const struct lq_operation_outcome *outcome);

/* Checks the key, value, lease, wait and holder index of a request. */
const char *lq_api_args_validate(const struct lq_request_params *params);

#endif
