#include "lq_pool_cache.h"

#include "lq_check.h"
#include "lq_list.h"
#include "lq_mem.h"
#include "lq_pool_items.h"

#include <stdatomic.h>
#include <string.h>

/* A valid list. Only `n_references` ever changes. */
struct lq_cached_list {
    atomic_size_t n_references;
    uint64_t digest;
    size_t size;
    const char **items;
    uint8_t *encoded; /* from lq_pool_items_list */
    uint16_t encoded_len;
};

struct request {
    struct lq_pool_request pool;
    struct lq_cached_list *list; /* NULL if the pool is only a size */
};

static void unref(struct lq_cached_list *list)
{
    if (list != NULL && atomic_fetch_sub(&list->n_references, 1) == 1) {
        lq_free(list->items);
        lq_free(list->encoded);
        lq_free(list);
    }
}

void lq_pool_cache_init(struct lq_pool_cache *cache)
{
    *cache = (struct lq_pool_cache){.mutex = PTHREAD_MUTEX_INITIALIZER};
}

void lq_pool_cache_done(struct lq_pool_cache *cache)
{
    for (size_t i = 0; i < LQ_POOL_CACHE_LISTS; i++) {
        unref(cache->lists[i]);
        cache->lists[i] = NULL;
    }
}

static bool has_items(const struct lq_cached_list *list, const char *const *items, size_t size)
{
    if (list == NULL || list->size != size) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if (items[i] == NULL || strcmp(items[i], list->items[i]) != 0) {
            return false;
        }
    }
    return true;
}

/* Returns a new reference, or NULL. */
static struct lq_cached_list *find(struct lq_pool_cache *cache, const char *const *items,
                                   size_t size)
{
    struct lq_cached_list *found = NULL;

    LQ_CHECK(pthread_mutex_lock(&cache->mutex) == 0);
    for (size_t i = 0; i < LQ_POOL_CACHE_LISTS && found == NULL; i++) {
        if (has_items(cache->lists[i], items, size)) {
            found = cache->lists[i];
            atomic_fetch_add(&found->n_references, 1);
        }
    }
    LQ_CHECK(pthread_mutex_unlock(&cache->mutex) == 0);
    return found;
}

/* Stores valid items in place of the oldest list, and returns a new reference. */
static struct lq_cached_list *add(struct lq_pool_cache *cache, const char *const *items,
                                  size_t size, uint64_t digest)
{
    struct lq_cached_list *list = lq_malloc(sizeof *list);

    atomic_init(&list->n_references, 2);
    list->digest = digest;
    list->size = size;
    list->items = lq_pool_items_copy(items, size);
    list->encoded = lq_pool_items_list(items, size, &list->encoded_len);
    LQ_CHECK(pthread_mutex_lock(&cache->mutex) == 0);
    unref(cache->lists[cache->oldest]);
    cache->lists[cache->oldest] = list;
    cache->oldest = (cache->oldest + 1) % LQ_POOL_CACHE_LISTS;
    LQ_CHECK(pthread_mutex_unlock(&cache->mutex) == 0);
    return list;
}

struct lq_pool_request *lq_pool_cache_new_request(struct lq_pool_cache *cache,
                                                  const char *const *items, size_t size,
                                                  struct lq_pool_error *ret_error)
{
    struct lq_cached_list *list = items != NULL ? find(cache, items, size) : NULL;
    uint64_t digest = list != NULL ? list->digest : 0;
    struct request *request;

    if (list == NULL && !lq_pool_items_digest(items, size, &digest, ret_error)) {
        return NULL;
    }
    if (list == NULL && items != NULL) {
        list = add(cache, items, size, digest);
    }
    request = lq_malloc(sizeof *request); /* the core initializes the outputs */
    request->list = list;
    request->pool.digest = digest;
    request->pool.count = 1;
    request->pool.list = list != NULL ? list->encoded : NULL;
    request->pool.list_len = list != NULL ? list->encoded_len : 0;
    return &request->pool;
}

void lq_pool_cache_free_request(struct lq_pool_request *request)
{
    if (request != NULL) {
        struct request *whole = LQ_CONTAINER(request, struct request, pool);
        unref(whole->list);
        lq_free(whole);
    }
}

const char *const *lq_pool_cache_items(const struct lq_pool_request *request)
{
    const struct lq_cached_list *list = LQ_CONTAINER(request, const struct request, pool)->list;

    return list != NULL ? list->items : NULL;
}
