/* Turns an application's pool into a request for the core, and remembers a client's latest lists.
 * Validating, hashing and copying 256 items takes about as long as a round trip, and comparing them with
 * a known list is some twenty times faster. Lists are compared by content, because an application may
 * change its strings between calls.
 *
 * All functions are thread-safe. A request shares its list with the cache, and may outlive the cache. */
#ifndef LQ_POOL_CACHE_H
#define LQ_POOL_CACHE_H

#include "lq_core.h"
#include "lq_pool_digest.h"

#include <pthread.h>

struct lq_cached_list;

struct lq_pool_cache {
    pthread_mutex_t mutex;
    struct lq_cached_list *lists[LQ_POOL_CACHE_LISTS];
    size_t oldest; /* the index to replace next */
};

void lq_pool_cache_init(struct lq_pool_cache *cache);
void lq_pool_cache_done(struct lq_pool_cache *cache);

/* Returns a request for one slot, or NULL if the pool is invalid. The pool is described as for
 * lq_pool_items_digest, and is not referenced afterwards. */
struct lq_pool_request *lq_pool_cache_new_request(struct lq_pool_cache *cache,
                                                  const char *const *items, size_t size,
                                                  struct lq_pool_error *ret_error);

/* `request` may be NULL. */
void lq_pool_cache_free_request(struct lq_pool_request *request);

/* Returns the items of a request's pool, or NULL if that is only a size. */
const char *const *lq_pool_cache_items(const struct lq_pool_request *request);

#endif
