/* Key generation. All keys of a run have the same length and consist of a kind letter, padding, and
 * the key's number as eight hex digits. The letter keeps the workload's keys distinct from those of
 * --hold.
 *
 * A slot is one acquire/release loop (see load.h). With --keys own, slot s of n uses the numbers s,
 * s + n, s + 2n, ... up to the size of the key set, so slots never contend. With --keys shared, any
 * slot may use any number in the set. */
#ifndef LQ_BENCH_KEYS_H
#define LQ_BENCH_KEYS_H

#include <stddef.h>
#include <stdint.h>

enum {
    LQ_BENCH_KEY_DIGITS = 8,
    LQ_BENCH_KEY_MIN_BYTES = 1 + LQ_BENCH_KEY_DIGITS,
    LQ_BENCH_KEY_MAX_COUNT = 100000000,
};

enum lq_bench_key_kind {
    LQ_BENCH_KEY_LOAD = 'k',
    LQ_BENCH_KEY_HELD = 'h',
};

/* Writes a key of length `bytes` to `text`, without a terminating NUL. */
void lq_bench_key_write(uint8_t *text, size_t bytes, enum lq_bench_key_kind kind, uint32_t number);

/* Replaces the number in a key that lq_bench_key_write() wrote. */
void lq_bench_key_renumber(uint8_t *text, size_t bytes, uint32_t number);

/* Returns a pseudorandom number in [0, n) and advances `*state`. `n` must be positive. */
uint32_t lq_bench_random_below(uint64_t *state, uint32_t n);

#endif
