#include "lq_libraft_heap.h"

#include "lq_mem.h"

#include <stdint.h>
#include <string.h>

static struct lq_libraft_block *find(struct lq_libraft_heap *heap, const void *bytes)
{
    for (size_t i = 0; i < heap->n_blocks; i++) {
        if (heap->blocks[i].bytes == bytes && heap->blocks[i].is_allocated) {
            return &heap->blocks[i];
        }
    }
    return NULL;
}

static void *on_calloc(void *data, size_t n, size_t size)
{
    struct lq_libraft_heap *heap = data;
    void *bytes;
    if (heap->n_blocks == LQ_LIBRAFT_HEAP_BLOCKS) {
        return NULL;
    }
    bytes = lq_calloc(n > 0 ? n : 1, size > 0 ? size : 1);
    heap->blocks[heap->n_blocks++] = (struct lq_libraft_block){bytes, n * size, true};
    return bytes;
}

static void *on_malloc(void *data, size_t size)
{
    return on_calloc(data, 1, size);
}

static void on_free(void *data, void *bytes)
{
    struct lq_libraft_heap *heap = data;
    struct lq_libraft_block *block = find(heap, bytes);
    if (block != NULL) {
        block->is_allocated = false;
    } else if (bytes != NULL) {
        heap->has_invalid_free = true;
    }
}

static void *on_realloc(void *data, void *bytes, size_t size)
{
    const struct lq_libraft_block *block = find(data, bytes);
    void *moved = on_malloc(data, size);
    if (moved == NULL) {
        return NULL;
    }
    if (block != NULL) {
        memcpy(moved, bytes, block->len < size ? block->len : size);
    }
    on_free(data, bytes);
    return moved;
}

/* Only libraft's disk I/O, which is not used, needs aligned memory. */
static void *on_aligned_alloc(void *data, size_t alignment, size_t size)
{
    (void)data;
    (void)alignment;
    (void)size;
    return NULL;
}

static void on_aligned_free(void *data, size_t alignment, void *bytes)
{
    (void)alignment;
    on_free(data, bytes);
}

void lq_libraft_heap_start(struct lq_libraft_heap *heap)
{
    heap->calls = (struct raft_heap){.data = heap,
                                     .malloc = on_malloc,
                                     .free = on_free,
                                     .calloc = on_calloc,
                                     .realloc = on_realloc,
                                     .aligned_alloc = on_aligned_alloc,
                                     .aligned_free = on_aligned_free};
    heap->previous = raft_heap_get();
    heap->n_blocks = 0;
    heap->has_invalid_free = false;
    raft_heap_set(&heap->calls);
}

void lq_libraft_heap_stop(struct lq_libraft_heap *heap)
{
    raft_heap_set((struct raft_heap *)(uintptr_t)heap->previous);
    for (size_t i = 0; i < heap->n_blocks; i++) {
        lq_free(heap->blocks[i].bytes);
    }
    heap->n_blocks = 0;
}

bool lq_libraft_heap_is_allocated(struct lq_libraft_heap *heap, const void *bytes)
{
    return find(heap, bytes) != NULL;
}

bool lq_libraft_heap_is_empty(const struct lq_libraft_heap *heap)
{
    for (size_t i = 0; i < heap->n_blocks; i++) {
        if (heap->blocks[i].is_allocated) {
            return false;
        }
    }
    return true;
}
