#include "lq_mem.h"

#include "lq_check.h"

#include <stdlib.h>

/* lq_mem_consolidate does nothing until lq_free has been called CONSOLIDATE_FREES times. It then
 * allocates CONSOLIDATE_BYTES, which makes the allocator sort its free chunks. The size is chosen
 * to force that sort: it is too large for the allocator's exact-size bins, and too small to be
 * requested directly from the kernel. */
#define CONSOLIDATE_FREES 128
#define CONSOLIDATE_BYTES ((size_t)256 << 10)

/* The client library does not count allocations or frees, because it keeps no global state and any
 * thread may call it. */
#ifdef LOQUET_LIBRARY
#define COUNT(counter) ((void)0)
#else
#define COUNT(counter) ((counter)++)
/* The counters are per thread. Frees on other threads thus do not trigger lq_mem_consolidate on the
 * event loop, and a test counts only its own allocations. */
static _Thread_local uint64_t allocations, frees;
#endif

void *lq_malloc(size_t size)
{
    void *memory = malloc(size == 0 ? 1 : size);
    LQ_CHECK(memory != NULL);
    COUNT(allocations);
    return memory;
}

void *lq_calloc(size_t count, size_t size)
{
    void *memory = calloc(count == 0 ? 1 : count, size == 0 ? 1 : size);
    LQ_CHECK(memory != NULL);
    COUNT(allocations);
    return memory;
}

void *lq_realloc(void *memory, size_t count, size_t size)
{
    void *moved = reallocarray(memory, count == 0 ? 1 : count, size == 0 ? 1 : size);
    LQ_CHECK(moved != NULL);
    COUNT(allocations);
    return moved;
}

void lq_free(void *memory)
{
    COUNT(frees);
    free(memory);
}

#ifndef LOQUET_LIBRARY
void lq_mem_consolidate(void)
{
    if (frees >= CONSOLIDATE_FREES) {
        /* volatile keeps the allocation from being optimized out */
        void *volatile memory = malloc(CONSOLIDATE_BYTES);
        free(memory);
        frees = 0;
    }
}

uint64_t lq_mem_allocations(void)
{
    return allocations;
}
#endif
