/* An intrusive hash map with incremental resizing: each insertion or removal migrates a few
 * buckets, so no single operation rehashes the whole map. The caller supplies the hashes, and must
 * use a keyed hash function if clients choose the keys. The map allows duplicate keys; to keep keys
 * unique, look a key up before inserting it. */
#ifndef LQ_MAP_H
#define LQ_MAP_H

#include <stddef.h>
#include <stdint.h>

struct lq_map_node {
    struct lq_map_node *next;
    struct lq_map_node **link; /* the pointer that points to this node; NULL if not in a map */
};

/* Recomputes the hash that `node` was inserted with. */
typedef uint64_t lq_map_hash_fn(const struct lq_map_node *node, const void *context);

struct lq_map {
    struct lq_map_node **buckets; /* the number of buckets is a power of two */
    size_t n_buckets;
    struct lq_map_node **old; /* array being migrated to `buckets`, or NULL */
    size_t n_old;
    size_t moved; /* old buckets below this index have been migrated */
    size_t count; /* number of nodes */
    size_t n_min; /* the map does not shrink below this number of buckets */
    lq_map_hash_fn *hash;
    const void *context;
};

/* Initializes an empty map. `context` is passed to `hash` and must outlive the map. Free the map
 * with lq_map_done. */
void lq_map_init(struct lq_map *map, lq_map_hash_fn *hash, const void *context);

/* Sizes an empty map for `count` nodes. The map does not shrink until half that many nodes have
 * been inserted. */
void lq_map_reserve(struct lq_map *map, size_t count);

/* Frees the buckets. The caller owns the nodes, so any remaining nodes are left untouched. */
void lq_map_done(struct lq_map *map);

/* Returns the first node of the chain for `hash`, or NULL if the chain is empty. The caller follows
 * `next` and compares keys. The chain is valid until the next insertion or removal. */
struct lq_map_node *lq_map_chain(const struct lq_map *map, uint64_t hash);

/* Returns the address of the bucket for `hash`, for prefetching. */
struct lq_map_node *const *lq_map_bucket(const struct lq_map *map, uint64_t hash);

/* Inserts `node`, which must not be in a map. */
void lq_map_insert(struct lq_map *map, struct lq_map_node *node, uint64_t hash);

/* Removes `node`, which must be in this map. */
void lq_map_remove(struct lq_map *map, struct lq_map_node *node);

/* Calls `visit` for each node, in unspecified order. `visit` may free its node, but must not modify
 * the map. */
void lq_map_each(const struct lq_map *map, void (*visit)(struct lq_map_node *node, void *argument),
                 void *argument);

/* Hashes an integer with Fibonacci hashing. The hash is not keyed, so use it only for values that
 * clients cannot choose, such as sequence numbers. */
static inline uint64_t lq_map_hash_u64(uint64_t number)
{
    uint64_t mixed = number * UINT64_C(0x9E3779B97F4A7C15);
    return mixed ^ (mixed >> 32);
}

#endif
