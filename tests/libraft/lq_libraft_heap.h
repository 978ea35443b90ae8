/* An allocator for libraft that records which blocks are still allocated. It frees nothing until it
 * is stopped, so addresses stay unique and a wrong call to raft_free does no harm. */
#ifndef LQ_LIBRAFT_HEAP_H
#define LQ_LIBRAFT_HEAP_H

#include <raft.h>
#include <stdbool.h>
#include <stddef.h>

/* Several times what lq_libraft_probe needs. Further allocations fail. */
#define LQ_LIBRAFT_HEAP_BLOCKS 1024

struct lq_libraft_block {
    void *bytes;
    size_t len;
    bool is_allocated;
};

struct lq_libraft_heap {
    struct raft_heap calls;
    const struct raft_heap *previous;
    struct lq_libraft_block blocks[LQ_LIBRAFT_HEAP_BLOCKS];
    size_t n_blocks;
    bool has_invalid_free; /* a block was freed twice, or came from another allocator */
};

void lq_libraft_heap_start(struct lq_libraft_heap *heap);

/* Frees all blocks and restores the previous allocator. */
void lq_libraft_heap_stop(struct lq_libraft_heap *heap);

bool lq_libraft_heap_is_allocated(struct lq_libraft_heap *heap, const void *bytes);
bool lq_libraft_heap_is_empty(const struct lq_libraft_heap *heap);

#endif
