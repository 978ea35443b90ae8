#include "lq_hash.h"

/* FNV-1a. Its low bits, which choose a hash map's bucket, are weak, so the high ones are folded in. */
uint64_t lq_hash(const void *bytes, size_t len, uint64_t seed)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ seed;

    for (size_t i = 0; i < len; i++) {
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT64_C(0x100000001b3);
    }
    return hash ^ hash >> 32;
}
