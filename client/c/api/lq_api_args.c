#include "lq_api_args.h"

#include "lq_campaign.h"
#include "lq_client_limits.h"
#include "lq_error_class.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_lock_set.h"
#include "lq_tls_backoff.h"

#include <string.h>

/* ---- Public structs whose first field is their own size. */

/* No library version has a struct this large, so a larger `size` must be uninitialized memory. */
#define SIZED_MAX 4096

/* A struct must not end with padding. A later version's field would start there, and be read from
 * bytes that older programs do not initialize. */
#define ENDS_WITH(type, field)                                                                     \
    _Static_assert(offsetof(type, field) + sizeof((type *)NULL)->field == sizeof(type),            \
                   "tail padding")
ENDS_WITH(struct loquet_lock_request, count);
ENDS_WITH(struct loquet_token_info, slot);
ENDS_WITH(struct loquet_election, max_hold_ms);
ENDS_WITH(struct loquet_keys, failed);
ENDS_WITH(struct loquet_state, value_len);

static bool is_size(size_t size)
{
    return size >= sizeof size && size <= SIZED_MAX;
}

/* Copies a caller's struct into this version's struct of `len` bytes. Fields that the caller's
 * struct lacks are zeroed. */
static const char *copy_sized(void *ret_to, size_t len, const void *from)
{
    size_t size;

    memcpy(&size, from, sizeof size);
    if (!is_size(size)) {
        return "the size field of a struct is not set";
    }
    for (size_t i = len; i < size; i++) {
        if (((const char *)from)[i] != 0) {
            return "a struct field is set that this version of libloquet does not support";
        }
    }
    memset(ret_to, 0, len);
    memcpy(ret_to, from, size < len ? size : len);
    return NULL;
}

const char *lq_api_args_read_options(const struct loquet_options *options,
                                     struct loquet_options *ret_options)
{
    return copy_sized(ret_options, sizeof *ret_options, options);
}

const char *lq_api_args_check_size(size_t size)
{
    return is_size(size) ? NULL : "the size field of a struct is not set";
}

/* ---- Requests. */

static size_t len_of(const char *key, size_t key_len)
{
    return key_len == 0 && key != NULL ? strlen(key) : key_len;
}

const char *lq_api_args_read_lease(uint32_t lease_s, uint32_t *ret_lease_ms)
{
    if (lease_s < 1 || lease_s > LOQUET_LEASE_MAX) {
        return "the lease must be 1 to 255 seconds";
    }
    *ret_lease_ms = lease_s * 1000;
    return NULL;
}

const char *lq_api_args_read_request(const struct loquet_request *request, uint64_t now_ms,
                                     struct lq_request_params *ret_params)
{
    const char *problem;

    *ret_params = (struct lq_request_params){
        .goal = LQ_GOAL_ACQUIRE,
        .key = request->key,
        .key_len = len_of(request->key, request->key_len),
        .wait_ms = request->wait_ms,
        .reconnect_until_ms = request->wait_ms == 0 ? 0 : now_ms + request->wait_ms};
    problem = lq_api_args_read_lease(request->lease_s, &ret_params->lease_ms);
    if (problem == NULL && request->wait_ms > LOQUET_WAIT_MAX) {
        problem = "the wait must be at most 255 seconds";
    }
    return problem;
}

const char *lq_api_args_read_lock(const struct loquet_lock_request *request, uint64_t now_ms,
                                  struct loquet_lock_request *ret_request,
                                  struct lq_request_params *ret_params)
{
    const char *problem = copy_sized(ret_request, sizeof *ret_request, request);

    if (problem != NULL) {
        return problem;
    }
    if (ret_request->limit > UINT16_MAX) {
        return "the limit must be at most 65535";
    }
    if (ret_request->holder != NULL) {
        problem = lq_api_args_check_size(ret_request->holder->size);
    }
    *ret_params = (struct lq_request_params){
        .goal = LQ_GOAL_ACQUIRE,
        .key = ret_request->key,
        .key_len = len_of(ret_request->key, ret_request->key_len),
        .wait_ms = ret_request->wait_ms,
        .lease_ms = ret_request->lease_ms,
        .limit = (uint16_t)ret_request->limit,
        .value = ret_request->value,
        .value_len = ret_request->value_len,
        .max_hold_ms = ret_request->max_hold_ms,
        .reconnect_until_ms = ret_request->wait_ms == 0 ? 0 : now_ms + ret_request->wait_ms};
    return problem;
}

static bool has_pool(const struct loquet_lock_request *request)
{
    return request->pool_items != NULL || request->pool_size != 0;
}

_Static_assert(LOQUET_COUNT_MAX == LQ_POOL_COUNT_MAX, "the public limit is that of the protocol");

const char *lq_api_args_read_pool(const struct loquet_lock_request *request,
                                  struct lq_pool_cache *cache, struct lq_request_params *params)
{
    struct lq_pool_error error;

    if (!has_pool(request)) {
        return request->count != 0 ? "a count needs a pool" : NULL;
    }
    bool has_other_limit = request->limit != 0 && request->limit != request->pool_size;
    if (request->limit == LOQUET_READER || has_other_limit) {
        return "a pool sets the limit, and cannot be combined with another limit or a read lock";
    }
    if (request->count > LOQUET_COUNT_MAX || request->count > request->pool_size) {
        return "the count must be 1 to 64, and at most the size of the pool";
    }
    params->pool =
        lq_pool_cache_new_request(cache, request->pool_items, request->pool_size, &error);
    if (params->pool == NULL) {
        return lq_pool_fault_text(error.fault);
    }
    params->pool->count = request->count > 0 ? (uint8_t)request->count : 1;
    params->limit = (uint16_t)request->pool_size;
    return NULL;
}

const char *lq_api_args_read_keys(const struct loquet_lock_request *request,
                                  const struct loquet_keys *keys, struct lq_request_params *params,
                                  size_t **ret_failed)
{
    struct lq_lock_set_key list[LOQUET_KEYS_MAX];
    struct loquet_keys known;
    const char *problem = copy_sized(&known, sizeof known, keys);

    if (problem != NULL) {
        return problem;
    }
    if (params->key != NULL) {
        return "the request for several keys must not have a key of its own";
    }
    if (has_pool(request) || request->count != 0) {
        return "a pool cannot be combined with several keys";
    }
    if (known.keys == NULL || known.count < 1 || known.count > LOQUET_KEYS_MAX) {
        return "the number of keys must be 1 to 64";
    }
    for (size_t i = 0; i < known.count; i++) {
        struct lq_request_params one = *params;
        one.key = list[i].key = known.keys[i];
        one.key_len = list[i].key_len =
            known.key_lens != NULL ? known.key_lens[i] : len_of(known.keys[i], 0);
        problem = lq_api_args_validate(&one);
        if (problem != NULL) {
            return problem;
        }
    }
    lq_lock_set_prepare(lq_lock_set_new(list, known.count), params);
    *ret_failed = known.failed;
    return NULL;
}

const char *lq_api_args_read_election(const struct loquet_election *election,
                                      struct loquet_election *ret_election)
{
    const char *problem = copy_sized(ret_election, sizeof *ret_election, election);
    struct lq_request_params params;

    if (problem != NULL) {
        return problem;
    }
    ret_election->key_len = len_of(ret_election->key, ret_election->key_len);
    params = lq_api_args_campaign(ret_election, 0);
    return lq_api_args_validate(&params);
}

struct lq_request_params lq_api_args_campaign(const struct loquet_election *election,
                                              uint64_t now_ms)
{
    struct lq_request_params params = {.goal = LQ_GOAL_ACQUIRE,
                                       .key = election->key,
                                       .key_len = election->key_len,
                                       .lease_ms = election->lease_ms,
                                       .value = election->value,
                                       .value_len = election->value_len,
                                       .max_hold_ms = election->max_hold_ms};

    lq_campaign_prepare(&params, now_ms);
    return params;
}

struct lq_request_params lq_api_args_watch(const char *key, size_t key_len,
                                           struct lq_key_state *state, uint64_t now_ms)
{
    struct lq_request_params params = lq_api_args_who(key, key_len, 0, NULL, now_ms);

    params.goal = LQ_GOAL_WATCH;
    params.state = state;
    return params;
}

const char *lq_api_args_read_check(const char *key, size_t key_len, uint64_t token, uint64_t now_ms,
                                   struct lq_request_params *ret_params)
{
    *ret_params = lq_api_args_who(key, key_len, 0, NULL, now_ms);
    ret_params->goal = LQ_GOAL_CHECK;
    ret_params->token = token;
    return token == 0 ? "the token must not be 0" : NULL;
}

struct lq_request_params lq_api_args_who(const char *key, size_t key_len, uint32_t index,
                                         struct lq_holder *holder, uint64_t now_ms)
{
    return (struct lq_request_params){.goal = LQ_GOAL_WHO,
                                      .key = key,
                                      .key_len = len_of(key, key_len),
                                      .index = index > UINT16_MAX ? UINT16_MAX : (uint16_t)index,
                                      .holder = holder,
                                      .deadline_ms = now_ms + LQ_REQUEST_TIMEOUT_MS,
                                      .reconnect_until_ms = now_ms + LQ_REQUEST_TIMEOUT_MS};
}

enum loquet_result lq_api_args_refuse(const char *problem, struct loquet_why *ret_why)
{
    if (ret_why != NULL) {
        lq_error_class_report(ret_why, LOQUET_ERROR_INVALID, problem);
    }
    return LOQUET_INVALID;
}

enum loquet_result lq_api_args_result(const struct lq_operation_outcome *outcome)
{
    bool is_denied = (outcome->result == LOQUET_INVALID && outcome->why == LQ_WHY_NO_PERMISSION) ||
                     (outcome->result == LOQUET_CLOSED && lq_tls_backoff_is_refusal(outcome->why));

    return is_denied ? LOQUET_DENIED : outcome->result;
}

const char *lq_api_args_validate(const struct lq_request_params *params)
{
    bool keyed = params->goal != LQ_GOAL_PING;
    bool leased =
        params->goal == LQ_GOAL_ACQUIRE || (params->goal == LQ_GOAL_RENEW && params->lease_ms > 0);

    if (keyed && (params->key == NULL || !lq_key_is_valid(params->key, params->key_len))) {
        return "the key must be 1 to 1024 bytes of UTF-8 without a newline";
    }
    if (leased && (params->lease_ms < LQ_LEASE_MIN_MS || params->lease_ms > LQ_LEASE_MAX_MS)) {
        return "the lease must be 1 second to 24 hours";
    }
    if (params->value_len > LQ_VALUE_MAX) {
        return "the value must be at most 1024 bytes";
    }
    if (params->value_len > 0 && params->value == NULL) {
        return "value_len is set, but the value is NULL";
    }
    if (params->wait_ms > LQ_WAIT_MAX_MS) {
        return "the wait must be at most 24 hours";
    }
    return params->index > LQ_HOLDER_INDEX_MAX ? "only the first 1000 holders can be queried"
                                               : NULL;
}
