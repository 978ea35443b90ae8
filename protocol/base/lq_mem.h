/* Allocation functions that abort the process when memory runs out. Applying a command must not
 * fail, because a node may crash but must never diverge from the other replicas. The limits in
 * lq_limits.h bound all long-lived state. */
#ifndef LQ_MEM_H
#define LQ_MEM_H

#include <stddef.h>
#include <stdint.h>

/* Allocates `size` uninitialized bytes (at least one). Never returns NULL. Free with lq_free. */
__attribute__((malloc, returns_nonnull)) void *lq_malloc(size_t size);

/* Allocates `count * size` zeroed bytes, and aborts if the product overflows. Never returns NULL.
 * Free with lq_free. */
__attribute__((malloc, returns_nonnull)) void *lq_calloc(size_t count, size_t size);

/* Resizes `memory`, which may be NULL, to `count * size` bytes, and aborts if the product
 * overflows. Never returns NULL. */
__attribute__((returns_nonnull)) void *lq_realloc(void *memory, size_t count, size_t size);

/* Frees `memory`, which may be NULL. */
void lq_free(void *memory);

/* Makes the C library's allocator sort its free chunks now, if many were freed since it last did
 * so. The allocator otherwise defers this work to the next allocation of a different size, which
 * then processes up to 10,000 chunks at once. Call this function after each batch of work. */
void lq_mem_consolidate(void);

/* Returns the number of allocations that the calling thread has made. Tests use it to verify that a
 * hot path does not allocate. */
uint64_t lq_mem_allocations(void);

#define LQ_CACHE_LINE ((size_t)64)

/* Starts to load `len` bytes at `memory` into the CPU cache. The memory need not be valid. */
__attribute__((always_inline)) static inline void lq_mem_prefetch(const void *memory, size_t len)
{
    for (size_t at = 0; at < len + LQ_CACHE_LINE - 1; at += LQ_CACHE_LINE) {
        __builtin_prefetch((const void *)((uintptr_t)memory + at));
    }
}

#endif
