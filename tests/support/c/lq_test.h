/* The library of all C test programs: test definitions, numeric environment variables and a seeded
 * random number generator.
 *
 * A test program is one file of tests. The library's main() runs them with Check, in the order of
 * the file, each in a process of its own:
 *
 *     LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);
 *
 *     LQ_TEST(a_free_lock_is_granted)
 *     {
 *         ck_assert(...);
 *     }
 *
 * `PROGRAM WORD...` runs only the tests whose names contain one of the words. If LQ_REPORTS is
 * set, the program also writes its results to a new JUnit XML file in that directory. */
#ifndef LQ_TEST_H
#define LQ_TEST_H

#include <check.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Defines a test. A test that must end its process says how: LQ_TEST(name, .signal = SIGABRT) or
 * LQ_TEST(name, .exit_status = 1). */
#define LQ_TEST(...) LQ_DEFINE_TEST(0, 1, __VA_ARGS__, )

/* Defines a test that runs once for each `_i` from `first` to `end` - 1, as "name[_i]". */
#define LQ_LOOP_TEST(name, first, end) LQ_DEFINE_TEST(first, end, name, .is_loop = true)

/* Defines a test that runs once for each index `_i` of the array `rows`. */
#define LQ_TABLE_TEST(name, rows) LQ_LOOP_TEST(name, 0, sizeof(rows) / sizeof *(rows))

/* Sets the members of `struct lq_fixture` for the tests below it, up to the next LQ_FIXTURE. */
#define LQ_FIXTURE(...) LQ_DEFINE_FIXTURE(__LINE__, __VA_ARGS__)

#define LQ_NO_TIMEOUT (-1)

struct lq_fixture {
    void (*setup)(void);    /* runs in the test's process, before the test; may be NULL */
    void (*teardown)(void); /* runs there after a test that passed; may be NULL */
    int timeout_s;          /* 0 for Check's default of 4 s, or LQ_NO_TIMEOUT */
};

/* A small random number generator (splitmix64) that gives the same sequence on every machine. */
struct lq_rand {
    uint64_t state;
};

/* Returns this run's seed: LQ_SEED, which ctest sets with seed.sh, or else 1. The first call prints
 * the seed. The same seed reproduces the run. */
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

/* ---- Only the macros above use what follows. They register each definition before main(). */

struct lq_definition {
    int line;
    const TTest *test; /* NULL for a fixture */
    int first, end;
    bool is_loop;
    int signal, exit_status;
    struct lq_fixture fixture;
};

void lq_test_register(struct lq_definition definition);

#define LQ_DEFINE_TEST(from, to, name, ...)                                                        \
    static void name##_body(int _i);                                                               \
    __attribute__((constructor)) static void name##_register(void)                                 \
    {                                                                                              \
        static const TTest test = {#name, name##_body, __FILE__, __LINE__};                        \
        lq_test_register((struct lq_definition){.line = __LINE__,                                  \
                                                .test = &test,                                     \
                                                .first = (int)(from),                              \
                                                .end = (int)(to),                                  \
                                                __VA_ARGS__});                                     \
    }                                                                                              \
    static void name##_body(int _i __attribute__((unused)))

/* The second macro pastes the expanded line number. Its last line takes the caller's semicolon. */
#define LQ_DEFINE_FIXTURE(at, ...) LQ_DEFINE_FIXTURE_AT(at, __VA_ARGS__)
#define LQ_DEFINE_FIXTURE_AT(at, ...)                                                              \
    __attribute__((constructor)) static void register_fixture_##at(void)                           \
    {                                                                                              \
        lq_test_register((struct lq_definition){.line = (at), .fixture = {__VA_ARGS__}});          \
    }                                                                                              \
    struct lq_fixture

#endif
