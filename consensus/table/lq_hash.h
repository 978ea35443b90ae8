/* The hash functions of the table and the sessions (decision 0002). */
#ifndef LQ_HASH_H
#define LQ_HASH_H

#include <stddef.h>
#include <stdint.h>

#ifndef LQ_FAKE

#include <sodium/crypto_shorthash.h>
#include <xxhash.h>

_Static_assert(crypto_shorthash_KEYBYTES == 16 && crypto_shorthash_BYTES == 8,
               "crypto_shorthash must be SipHash-2-4");

/* For digests, which must agree between nodes and releases. */
__attribute__((always_inline)) static inline uint64_t lq_hash(const void *bytes, size_t len,
                                                              uint64_t seed)
{
    return XXH3_64bits_withSeed(bytes, len, seed);
}

/* For hash maps whose keys a client chooses. */
static inline uint64_t lq_hash_keyed(const void *bytes, size_t len, const uint8_t secret[16])
{
    uint64_t hash;
    (void)crypto_shorthash((unsigned char *)&hash, bytes, len, secret);
    return hash;
}

#else

/* The C client's fake server must link without those libraries. It has no peers, files or hostile
 * clients, so it supplies a simple hash. */
uint64_t lq_hash(const void *bytes, size_t len, uint64_t seed);

static inline uint64_t lq_hash_keyed(const void *bytes, size_t len, const uint8_t secret[16])
{
    return lq_hash(bytes, len, secret[0]);
}

#endif

#endif
