/* During a resize the map has two bucket arrays. A hash belongs to the old array if its bucket
 * there has not been migrated yet, and to the new array otherwise. Each hash therefore has exactly
 * one chain at all times. */
#include "lq_map.h"

#include "lq_check.h"
#include "lq_limits.h"
#include "lq_mem.h"

#include <stdbool.h>

#define BUCKETS_MIN ((size_t)16)

/* A map with up to this many buckets (256 KiB) trades memory for speed. It stays sparse, so that
 * most lookups touch no other node. It never shrinks, because the next batch of requests would grow
 * it again. */
#define BUCKETS_SMALL ((size_t)32768)

void lq_map_init(struct lq_map *map, lq_map_hash_fn *hash, const void *context)
{
    *map = (struct lq_map){
        .n_buckets = BUCKETS_MIN, .n_min = BUCKETS_MIN, .hash = hash, .context = context};
    map->buckets = lq_calloc(map->n_buckets, sizeof(struct lq_map_node *));
}

void lq_map_reserve(struct lq_map *map, size_t count)
{
    LQ_CHECK(map->count == 0 && map->old == NULL);
    while (map->n_min < count) {
        map->n_min *= 2;
    }
    lq_free(map->buckets);
    map->n_buckets = map->n_min;
    map->buckets = lq_calloc(map->n_buckets, sizeof(struct lq_map_node *));
}

void lq_map_done(struct lq_map *map)
{
    lq_free(map->buckets);
    lq_free(map->old);
    *map = (struct lq_map){0};
}

static struct lq_map_node **bucket_of(const struct lq_map *map, uint64_t hash)
{
    if (map->old != NULL && (hash & (map->n_old - 1)) >= map->moved) {
        return &map->old[hash & (map->n_old - 1)];
    }
    return &map->buckets[hash & (map->n_buckets - 1)];
}

static void link_in(struct lq_map_node **bucket, struct lq_map_node *node)
{
    node->next = *bucket;
    node->link = bucket;
    if (node->next != NULL) {
        node->next->link = &node->next;
    }
    *bucket = node;
}

static void resize(struct lq_map *map, size_t n_buckets)
{
    map->old = map->buckets;
    map->n_old = map->n_buckets;
    map->moved = 0;
    map->n_buckets = n_buckets;
    map->buckets = lq_calloc(n_buckets, sizeof(struct lq_map_node *));
}

/* Migrates the next bucket of the old array. Once `moved` is incremented, lookups for the bucket's
 * nodes go to the new array. */
static void move_bucket(struct lq_map *map)
{
    struct lq_map_node *node = map->old[map->moved];
    map->moved++;
    while (node != NULL) {
        struct lq_map_node *next = node->next;
        link_in(&map->buckets[map->hash(node, map->context) & (map->n_buckets - 1)], node);
        node = next;
    }
}

static bool is_too_full(const struct lq_map *map)
{
    return map->count > (map->n_buckets < BUCKETS_SMALL ? map->n_buckets / 4 : map->n_buckets);
}

static bool is_too_empty(const struct lq_map *map)
{
    return map->n_buckets > BUCKETS_SMALL && map->count < map->n_buckets / 8;
}

/* Continues or starts a resize. The map doubles when the load factor exceeds 1 (1/4 while it is
 * small), and halves when it falls below 1/8. */
static void step(struct lq_map *map)
{
    if (map->count >= map->n_min / 2) {
        /* lq_map_reserve prevents shrinking only until half of the reserved size is in use */
        map->n_min = BUCKETS_MIN;
    }
    if (map->old == NULL) {
        if (is_too_full(map)) {
            resize(map, 2 * map->n_buckets);
        } else if (map->n_buckets > map->n_min && is_too_empty(map)) {
            resize(map, map->n_buckets / 2);
        }
        return;
    }
    for (int i = 0; i < LQ_MAP_STEP && map->moved < map->n_old; i++) {
        move_bucket(map);
    }
    if (map->moved == map->n_old) {
        lq_free(map->old);
        map->old = NULL;
    }
}

/* Skips the call to step() in the common case that no resize is needed. */
static void step_if_due(struct lq_map *map)
{
    bool may_resize =
        map->old != NULL || is_too_full(map) || is_too_empty(map) || map->n_min != BUCKETS_MIN;
    if (may_resize) {
        step(map);
    }
}

struct lq_map_node *const *lq_map_bucket(const struct lq_map *map, uint64_t hash)
{
    return bucket_of(map, hash);
}

struct lq_map_node *lq_map_chain(const struct lq_map *map, uint64_t hash)
{
    return *bucket_of(map, hash);
}

void lq_map_insert(struct lq_map *map, struct lq_map_node *node, uint64_t hash)
{
    link_in(bucket_of(map, hash), node);
    map->count++;
    step_if_due(map);
}

void lq_map_remove(struct lq_map *map, struct lq_map_node *node)
{
    LQ_CHECK(node->link != NULL && map->count > 0);
    *node->link = node->next;
    if (node->next != NULL) {
        node->next->link = node->link;
    }
    *node = (struct lq_map_node){0};
    map->count--;
    step_if_due(map);
}

static void each_in(struct lq_map_node *const *buckets, size_t n,
                    void (*visit)(struct lq_map_node *node, void *argument), void *argument)
{
    for (size_t i = 0; i < n; i++) {
        struct lq_map_node *node = buckets[i];
        while (node != NULL) {
            struct lq_map_node *next = node->next;
            visit(node, argument);
            node = next;
        }
    }
}

void lq_map_each(const struct lq_map *map, void (*visit)(struct lq_map_node *node, void *argument),
                 void *argument)
{
    each_in(map->buckets, map->n_buckets, visit, argument);
    if (map->old != NULL) {
        each_in(map->old + map->moved, map->n_old - map->moved, visit, argument);
    }
}
