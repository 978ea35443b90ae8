/* Benchmarks the lock table alone, with few and with many locks. Measures the time per
 * acquire/release pair, the memory per lock, and the longest batch of work (one event loop
 * iteration's worth) while the table grows, shrinks and expires locks.
 *
 *   usage: bench_table [--few N] [--many N] [--most N] [--pairs N] [--seed N] [--names N] [--json]
 *
 * Pairs are timed with --few (default 10,000) and --many (1,000,000) locks held. The table then
 * grows to --most (1,100,000) locks and is emptied, once by releases and once by expiry. All times
 * are CPU times. With --names N (default 0), the acquires rotate through N client names. */
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_table.h"

#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define KEY_LEN  32
#define NAME_LEN 40
#define BATCH    LQ_ITERATION_WORK
#define BLOCKS   21 /* the acquire/release pairs are timed in this many separate blocks */

struct options {
    uint64_t few, many, most, pairs, seed, names;
    bool json;
};

/* A held lock: its key number and its token. */
struct slot {
    uint64_t key;
    uint64_t token;
};

struct bench {
    struct lq_table *table;
    struct lq_outcomes outcomes;
    struct lq_stamp stamp;
    struct lq_origin_id origin;
    uint64_t seq;
    uint64_t seed;
    struct slot *slots;
    uint64_t n_held;
    uint64_t last_key;
    char (*names)[NAME_LEN + 1];
    uint64_t n_names;
};

/* Durations of batches, each of which is one event loop iteration's worth of work. */
struct batches {
    double longest_ms;
    /* The 99th percentile, which ignores the few batches that a busy machine delays. */
    double p99_ms;
};

struct result {
    double few_ns, many_ns;
    struct batches grow, release, expire;
    double heap_bytes_many, rss_bytes_many;
    double heap_bytes_most, rss_bytes_most;
};

/* ---- Clock and memory. */

static uint64_t cpu_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * UINT64_C(1000000000) + (uint64_t)now.tv_nsec;
}

static uint64_t heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

static uint64_t rss_bytes(void)
{
    char line[128], *second = NULL; /* the second field is the resident size in pages */
    FILE *file = fopen("/proc/self/statm", "r");
    if (file != NULL) {
        if (fgets(line, sizeof line, file) != NULL) {
            second = strchr(line, ' ');
        }
        (void)fclose(file);
    }
    return second == NULL ? 0 : strtoul(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* ---- Keys. They are generated from a number on demand, so the benchmark touches little memory. */

static uint64_t mix(uint64_t z)
{
    z += UINT64_C(0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94D049BB133111EB);
    return z ^ (z >> 31);
}

static void make_key(const struct bench *bench, uint64_t number, uint8_t ret_key[KEY_LEN])
{
    static const char digits[] = "0123456789abcdef";
    uint64_t words[2] = {mix(number ^ bench->seed), number};
    for (int i = 0; i < KEY_LEN; i++) {
        ret_key[i] = (uint8_t)digits[words[i / 16] >> (4 * (i % 16)) & 15];
    }
}

/* ---- Applying commands to the lock table. */

static void apply(struct bench *bench, struct lq_command *command)
{
    command->origin = bench->origin;
    command->seq = ++bench->seq;
    bench->outcomes.count = 0;
    lq_table_apply(bench->table, command, &bench->stamp, &bench->outcomes);
}

static void must(bool condition, const char *what)
{
    if (!condition) {
        (void)fprintf(stderr, "bench_table: %s\n", what);
        exit(EXIT_FAILURE);
    }
}

static void acquire(struct bench *bench, uint64_t at, uint8_t lease_s)
{
    struct slot *slot = &bench->slots[at];
    uint8_t key[KEY_LEN];
    struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                 .limit = 1,
                                 .lease_ms = 1000 * (uint32_t)lease_s,
                                 .key_len = KEY_LEN,
                                 .owner = 1,
                                 .key = key};
    if (bench->n_names > 0) {
        command.name = (const uint8_t *)bench->names[bench->last_key % bench->n_names];
        command.name_len = NAME_LEN;
    }
    slot->key = ++bench->last_key;
    make_key(bench, slot->key, key);
    apply(bench, &command);
    must(bench->outcomes.items[0].kind == LQ_OUTCOME_GRANTED, "an acquire was not granted");
    slot->token = bench->outcomes.items[0].token;
}

static void release(struct bench *bench, uint64_t at)
{
    const struct slot *slot = &bench->slots[at];
    uint8_t key[KEY_LEN];
    struct lq_command command = {
        .type = LQ_COMMAND_RELEASE, .key_len = KEY_LEN, .token = slot->token, .key = key};
    make_key(bench, slot->key, key);
    apply(bench, &command);
    must(bench->outcomes.items[0].kind == LQ_OUTCOME_RELEASED, "a release was refused");
}

static void expire(struct bench *bench)
{
    struct lq_command command;
    must(lq_table_due(bench->table, LQ_LEASES_ALL, bench->stamp.time_ms, &command),
         "no lock is due to expire");
    bench->outcomes.count = 0;
    lq_table_apply(bench->table, &command, &bench->stamp, &bench->outcomes);
}

/* ---- The phases of the benchmark. */

static void make_names(struct bench *bench, uint64_t n)
{
    bench->n_names = n;
    bench->names = calloc(n + 1, sizeof *bench->names);
    must(bench->names != NULL, "out of memory");
    for (uint64_t i = 0; i < n; i++) {
        (void)snprintf(bench->names[i], sizeof *bench->names,
                       "192.168.100.%03u web-%07u/%05u deploy", (unsigned)(i % 256),
                       (unsigned)(i % 10000000), (unsigned)(i * 7 % 65536));
    }
}

static void begin(struct bench *bench, const struct options *options)
{
    const uint8_t secret[16] = {7};
    *bench = (struct bench){.origin = {.node = 1, .incarnation = 1}, .seed = options->seed};
    bench->stamp.limits = (struct lq_table_limits){.keys = UINT64_MAX,
                                                   .waiters_per_key = UINT64_MAX,
                                                   .waiters = UINT64_MAX,
                                                   .state_bytes = UINT64_MAX};
    bench->table = lq_table_new_standalone(secret, 1);
    lq_outcomes_init(&bench->outcomes);
    bench->slots = malloc(options->most * sizeof *bench->slots);
    must(bench->slots != NULL, "out of memory");
    /* Fault in the pages before measuring. */
    memset(bench->slots, 1, options->most * sizeof *bench->slots);
    make_names(bench, options->names);
    lq_table_apply(bench->table,
                   &(struct lq_command){.type = LQ_COMMAND_ORIGIN_OPEN, .origin = bench->origin},
                   &bench->stamp, &bench->outcomes);
}

static void end(struct bench *bench)
{
    lq_table_free(bench->table);
    lq_outcomes_done(&bench->outcomes);
    free(bench->names);
    free(bench->slots);
}

static int by_value(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

/* Calls `step` `n` times, in batches of the size that the event loop uses, and times each batch.
 * The table's clock advances by 1 ms per batch. */
static struct batches run_in_batches(struct bench *bench, uint64_t n,
                                     void (*step)(struct bench *bench))
{
    size_t n_batches = (size_t)(n / BATCH) + 1, at = 0;
    double *batches_ms = calloc(n_batches, sizeof *batches_ms);
    struct batches batches;
    must(batches_ms != NULL, "out of memory");
    for (uint64_t done = 0; done < n; at++) {
        uint64_t begun_ns = cpu_ns(), batch = n - done < BATCH ? n - done : BATCH;
        for (uint64_t i = 0; i < batch; i++) {
            step(bench);
        }
        lq_mem_consolidate(); /* as the server does in each event loop iteration */
        batches_ms[at] = (double)(cpu_ns() - begun_ns) / 1e6;
        done += batch;
        bench->stamp.time_ms++;
    }
    qsort(batches_ms, at, sizeof *batches_ms, by_value);
    batches = (struct batches){.longest_ms = at == 0 ? 0 : batches_ms[at - 1],
                               .p99_ms = batches_ms[at * 99 / 100]};
    free(batches_ms);
    return batches;
}

static void grow_step(struct bench *bench)
{
    acquire(bench, bench->n_held, (uint8_t)(1 + bench->n_held % LQ_SECONDS_MAX));
    bench->n_held++;
}

static void shrink_step(struct bench *bench)
{
    release(bench, --bench->n_held);
}

static void expire_step(struct bench *bench)
{
    expire(bench);
    bench->n_held--;
}

static uint64_t draw_slot(const struct bench *bench, uint64_t i)
{
    return mix(i ^ bench->seed) % bench->n_held;
}

/* Times `n` acquire/release pairs at the table's current size, and returns the nanoseconds per
 * pair. Each pair releases a random lock and acquires a new key. The result is the median of
 * several blocks of pairs, to filter out noise from other processes. The benchmark prefetches its
 * own records of held locks (`bench->slots`), so that their cache misses are not attributed to the
 * table. */
static double time_pairs(struct bench *bench, uint64_t n)
{
    double blocks[BLOCKS];
    uint64_t i = 0;
    for (uint64_t block = 0; block < BLOCKS; block++) {
        uint64_t begun_ns = cpu_ns(), begun = i;
        for (; i < (block + 1) * n / BLOCKS; i++) {
            uint64_t at = draw_slot(bench, i);
            __builtin_prefetch(&bench->slots[draw_slot(bench, i + 4)], 1);
            release(bench, at);
            acquire(bench, at, (uint8_t)(1 + i % LQ_SECONDS_MAX));
        }
        blocks[block] = (double)(cpu_ns() - begun_ns) / (double)(i - begun);
    }
    qsort(blocks, BLOCKS, sizeof *blocks, by_value);
    return blocks[BLOCKS / 2];
}

static void measure(struct bench *bench, const struct options *options, struct result *result)
{
    double heap = (double)heap_bytes(), rss = (double)rss_bytes();
    double most = (double)options->most, many = (double)options->many;
    (void)run_in_batches(bench, options->few, grow_step);
    (void)time_pairs(bench, options->pairs / 10);
    result->few_ns = time_pairs(bench, options->pairs);
    (void)run_in_batches(bench, options->many - options->few, grow_step);
    result->heap_bytes_many = ((double)heap_bytes() - heap) / many;
    result->rss_bytes_many = ((double)rss_bytes() - rss) / many;
    (void)time_pairs(bench, options->pairs / 10);
    result->many_ns = time_pairs(bench, options->pairs);
    (void)run_in_batches(bench, options->most - options->many, grow_step);
    result->heap_bytes_most = ((double)heap_bytes() - heap) / most;
    result->rss_bytes_most = ((double)rss_bytes() - rss) / most;
    result->release = run_in_batches(bench, options->most, shrink_step);
    result->grow = run_in_batches(bench, options->most, grow_step);
    bench->stamp.time_ms += UINT64_C(1000) * (LQ_SECONDS_MAX + 1);
    result->expire = run_in_batches(bench, options->most, expire_step);
}

/* ---- Printing the results. */

static void print_batches(const char *what, struct batches batches)
{
    printf("batches of %d operations while %s, CPU: longest %.2f ms, p99 %.2f ms (goal: "
           "at most 10)\n",
           BATCH, what, batches.longest_ms, batches.p99_ms);
}

static void print_text(const struct options *options, const struct result *result)
{
    unsigned long long few = options->few, many = options->many, most = options->most;
    printf("CPU per acquire/release pair: %.0f ns with %llu locks, %.0f ns with %llu; ratio "
           "%.2f (goal: at most 4)\n",
           result->few_ns, few, result->many_ns, many, result->many_ns / result->few_ns);
    print_batches("growing", result->grow);
    print_batches("releasing", result->release);
    print_batches("expiring", result->expire);
    printf("bytes per lock with a %d-byte key: heap %.1f, resident %.1f with %llu; heap %.1f, "
           "resident %.1f with %llu (goals: 160, 200)\n",
           KEY_LEN, result->heap_bytes_many, result->rss_bytes_many, many, result->heap_bytes_most,
           result->rss_bytes_most, most);
}

static void print_json(const struct options *options, const struct result *result)
{
    unsigned long long few = options->few, many = options->many, most = options->most;
    printf("{\"few\": %llu, \"many\": %llu, \"most\": %llu, ", few, many, most);
    printf("\"few_ns\": %.1f, \"many_ns\": %.1f, \"ratio\": %.3f, ", result->few_ns,
           result->many_ns, result->many_ns / result->few_ns);
    printf("\"grow_ms\": %.3f, \"grow_p99_ms\": %.3f, ", result->grow.longest_ms,
           result->grow.p99_ms);
    printf("\"release_ms\": %.3f, \"release_p99_ms\": %.3f, ", result->release.longest_ms,
           result->release.p99_ms);
    printf("\"expire_ms\": %.3f, \"expire_p99_ms\": %.3f, ", result->expire.longest_ms,
           result->expire.p99_ms);
    printf("\"heap_bytes_many\": %.1f, \"rss_bytes_many\": %.1f, ", result->heap_bytes_many,
           result->rss_bytes_many);
    printf("\"heap_bytes_most\": %.1f, \"rss_bytes_most\": %.1f}\n", result->heap_bytes_most,
           result->rss_bytes_most);
}

static uint64_t number(const char *text)
{
    char *rest = NULL;
    unsigned long long value = text == NULL ? 0 : strtoull(text, &rest, 10);
    if (text == NULL || *text < '0' || *text > '9' || *rest != '\0') {
        (void)fprintf(stderr, "bench_table: expected a decimal number\n");
        exit(64);
    }
    return value;
}

static struct options parse(char **arguments)
{
    struct options options = {
        .few = 10000, .many = 1000000, .most = 1100000, .pairs = 1000000, .seed = 1};
    struct {
        const char *name;
        uint64_t *value;
    } numbers[] = {{"--few", &options.few},   {"--many", &options.many},
                   {"--most", &options.most}, {"--pairs", &options.pairs},
                   {"--seed", &options.seed}, {"--names", &options.names}};
    const size_t n_numbers = sizeof numbers / sizeof *numbers;
    for (char **at = arguments + 1; *at != NULL; at++) {
        size_t i = 0;
        while (i < n_numbers && strcmp(*at, numbers[i].name) != 0) {
            i++;
        }
        if (i < n_numbers) {
            *numbers[i].value = number(*++at);
        } else if (strcmp(*at, "--json") == 0) {
            options.json = true;
        } else {
            (void)fprintf(
                stderr, "bench_table: unknown option %s; see the usage comment in bench_table.c\n",
                *at);
            exit(64);
        }
    }
    if (options.few < 1 || options.few > options.many || options.many > options.most ||
        options.pairs < 10 * BLOCKS) {
        (void)fprintf(stderr,
                      "bench_table: needs 1 <= few <= many <= most and at least 210 pairs\n");
        exit(64);
    }
    return options;
}

int main(int argc, char **argv)
{
    struct options options = parse(argv);
    struct result result = {0};
    struct bench bench;
    (void)argc;
    begin(&bench, &options);
    measure(&bench, &options, &result);
    end(&bench);
    (options.json ? print_json : print_text)(&options, &result);
    return EXIT_SUCCESS;
}
