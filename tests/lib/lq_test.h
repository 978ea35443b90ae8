/* Helpers for all unit test programs: numeric environment variables, a seeded random number
 * generator, and a suite runner. A test that uses the generator prints its seed, and the same seed
 * reproduces the run. */
#ifndef LQ_TEST_H
#define LQ_TEST_H

#include <check.h>
#include <stddef.h>
#include <stdint.h>

/* A small random number generator (splitmix64) that gives the same sequence on every machine. */
struct lq_rand {
    uint64_t state;
};

/* Returns this run's seed: LQ_SEED if set, otherwise a value from the clock. The first call prints
 * the seed, so call this function in main(), before Check forks. */
uint64_t lq_test_seed(void);

/* Returns the value of the environment variable `name` (such as LQ_OPS), or `otherwise` if it is
 * not set. Exits with a message if the value is not a decimal number. */
uint64_t lq_test_number(const char *name, uint64_t otherwise);

/* Returns a generator for `seed`. Each value of `stream` gives an independent sequence. */
struct lq_rand lq_rand_of(uint64_t seed, uint64_t stream);
uint64_t lq_rand_next(struct lq_rand *rand);

/* Returns a random number from 0 to `n` - 1. `n` must be at least 1. */
uint64_t lq_rand_below(struct lq_rand *rand, uint64_t n);
void lq_rand_fill(struct lq_rand *rand, uint8_t *ret_bytes, size_t len);

/* Runs `suite`, prints Check's summary and frees the suite. Returns the exit status of the program:
 * 0 when at least one test ran and none failed. */
int lq_test_run(Suite *suite);

#endif
