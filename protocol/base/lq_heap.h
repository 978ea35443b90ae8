/* An intrusive min-heap, keyed by times or other integers. Each node records its position, so any
 * member can be updated or removed. The heap is 4-ary, which halves the depth of a binary heap. It
 * is stored in segments, so growing never copies the whole heap. The first segment starts small. */
#ifndef LQ_HEAP_H
#define LQ_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Embed this node in the structure that is stored in the heap. */
struct lq_heap_node {
    uint32_t place; /* position in the heap, or LQ_HEAP_OUT if not in a heap */
};

#define LQ_HEAP_OUT UINT32_MAX

/* The time value that means "no deadline". lq_heap_first_ms returns it for an empty heap. */
#define LQ_NEVER UINT64_MAX

static inline uint64_t lq_earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

static inline uint64_t lq_later(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

static inline uint64_t lq_distance(uint64_t a_ms, uint64_t b_ms)
{
    return lq_later(a_ms, b_ms) - lq_earlier(a_ms, b_ms);
}

struct lq_heap_entry;

struct lq_heap {
    struct lq_heap_entry **segments;
    size_t n_segments;   /* number of allocated segments */
    size_t capacity;     /* total capacity of the segments, in members */
    size_t cap_segments; /* capacity of the `segments` array */
    size_t count;        /* number of members */
};

void lq_heap_init(struct lq_heap *heap);

/* Frees the heap's storage. Any remaining members are neither freed nor updated. */
void lq_heap_done(struct lq_heap *heap);

/* Inserts `node`, which must not be in a heap, with the key `at_ms`. */
void lq_heap_insert(struct lq_heap *heap, struct lq_heap_node *node, uint64_t at_ms);

/* Changes the key of `node`, which must be in this heap. */
void lq_heap_move(struct lq_heap *heap, struct lq_heap_node *node, uint64_t at_ms);

/* Removes `node`, which must be in this heap. */
void lq_heap_remove(struct lq_heap *heap, struct lq_heap_node *node);

/* Returns the member with the smallest key, or NULL if the heap is empty. Ties are arbitrary. */
struct lq_heap_node *lq_heap_first(const struct lq_heap *heap);

/* Returns the smallest key, or LQ_NEVER if the heap is empty. */
uint64_t lq_heap_first_ms(const struct lq_heap *heap);

/* Stores up to `max` members whose key is at most `at_ms` in `ret_nodes`, and returns their number.
 * The first member has the smallest key. The cost is proportional to the size of the result. */
size_t lq_heap_up_to(const struct lq_heap *heap, uint64_t at_ms, struct lq_heap_node **ret_nodes,
                     size_t max);

static inline bool lq_heap_is_linked(const struct lq_heap_node *node)
{
    return node->place != LQ_HEAP_OUT;
}

#endif
