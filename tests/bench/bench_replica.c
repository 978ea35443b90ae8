/* Measures the CPU cost of the replication core. Acquire/release pairs go through the log of three
 * replicas in one thread, without sockets, files or waiting.
 *
 *   usage: bench_replica [--repeat N] [--pairs N] [--keys N] [--batch N] [--from leader|all]
 *                        [--through backend|sessions] [--held] [--snapshot-entries N] [--seed N]
 *                        [--profile] [--json]
 *
 * - --pairs: acquire/release pairs per run (default 500,000).
 * - --keys: number of 32-byte keys (default 100,000).
 * - --batch: number of workers (default 64). Each has one request in flight, on a key that no other
 *   worker is using. A batch gets its responses together, so this is also the number of commands
 *   per log entry.
 * - --from: run all workers on the leader, or spread them over all nodes.
 * - --through sessions: send protocol frames through one hub and one session per node, instead of
 *   calling the backend directly.
 * - --held: hold all keys, so that a pair is a release followed by an acquire. Otherwise only the
 *   workers' current keys are held.
 * - --snapshot-entries: take a snapshot every N entries and keep N trailing entries. With 0, there
 *   are no snapshots and the whole log stays in memory.
 * - --profile: also report the time spent in each phase of an event loop iteration.
 *
 * The virtual clock advances by 1 ms per entry. Results are the CPU time of all three replicas and
 * the clients, as the median of --repeat runs (default 5) after one warm-up run. Each run uses a
 * new cluster. */
#include "in_memory_cluster_load.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define GOAL_PAIRS 300000
#define REPEAT_MAX 1000

struct options {
    uint64_t repeat, pairs, keys, batch, snapshot_entries, seed;
    bool from_all, with_sessions, held, profile, json;
};

struct run {
    double pair_ns, pairs_per_s, entries_per_s, commands_per_entry;
};

struct result {
    struct run median;
    double slowest, fastest; /* pairs/s */
    uint64_t n_snapshots;
    /* time per acquire/release pair in each phase, from the last run rather than the median run */
    double part_ns[2][CLUSTER_PARTS];
    double written_bytes, sent_bytes, writes, sends;
};

static uint64_t cpu_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * UINT64_C(1000000000) + (uint64_t)now.tv_nsec;
}

/* ---- One run of the benchmark. */

static void step_until(struct cluster *cluster, const struct cluster_load *load, uint64_t pairs)
{
    while (load->pairs < pairs) {
        uint64_t before = load->pairs;
        for (int i = 0; i < 1000 && load->pairs < pairs; i++) {
            cluster_step(cluster);
        }
        cluster_check(load->pairs > before, "no pair completed within one second of virtual time");
    }
}

static uint64_t applied(struct cluster *cluster)
{
    return lq_replica_status(cluster_leader(cluster)->replica).applied_index;
}

static void record_parts(const struct cluster *cluster, double pairs, struct result *result)
{
    for (int role = 0; role < 2; role++) {
        for (int part = 0; part < CLUSTER_PARTS; part++) {
            result->part_ns[role][part] = (double)cluster->part_ns[role][part] / pairs;
        }
    }
    result->n_snapshots = cluster->n_snapshots;
    result->written_bytes = (double)cluster->written_bytes / pairs;
    result->writes = (double)cluster->n_written / pairs;
    result->sent_bytes = (double)cluster->sent_bytes / pairs;
    result->sends = (double)cluster->n_sent / pairs;
}

static void begin_counting(struct cluster *cluster, const struct options *options)
{
    memset(cluster->part_ns, 0, sizeof cluster->part_ns);
    cluster->n_snapshots = cluster->n_written = cluster->written_bytes = 0;
    cluster->n_sent = cluster->sent_bytes = 0;
    cluster->is_profiling = options->profile;
}

static struct run run(const struct options *options, uint64_t seed, struct result *result)
{
    struct cluster cluster;
    struct cluster_load load;
    struct cluster_options cluster_options = {.snapshot_entries = options->snapshot_entries,
                                              .seed = (uint32_t)seed,
                                              .with_hubs = options->with_sessions,
                                              .requests_max = options->batch};
    struct cluster_load_options load_options = {.n_workers = (uint32_t)options->batch,
                                                .n_keys = (uint32_t)options->keys,
                                                .from_all = options->from_all,
                                                .with_sessions = options->with_sessions,
                                                .held = options->held,
                                                .seed = seed};
    uint64_t begun_ns, begun_pairs, begun_entries;
    double seconds, pairs, entries;
    cluster_start(&cluster, &cluster_options);
    cluster_load_start(&load, &cluster, &load_options);
    step_until(&cluster, &load, load.n_to_fill + options->pairs / 10);
    begin_counting(&cluster, options);
    begun_pairs = load.pairs;
    begun_entries = applied(&cluster);
    begun_ns = cpu_ns();
    step_until(&cluster, &load, begun_pairs + options->pairs);
    seconds = (double)(cpu_ns() - begun_ns) / 1e9;
    pairs = (double)(load.pairs - begun_pairs);
    entries = (double)(applied(&cluster) - begun_entries);
    record_parts(&cluster, pairs, result);
    cluster_settle(&cluster);
    cluster_stop(&cluster);
    cluster_load_stop(&load);
    return (struct run){.pair_ns = seconds / pairs * 1e9,
                        .pairs_per_s = pairs / seconds,
                        .entries_per_s = entries / seconds,
                        .commands_per_entry = 2 * pairs / entries};
}

static int by_speed(const void *left, const void *right)
{
    double a = ((const struct run *)left)->pairs_per_s;
    double b = ((const struct run *)right)->pairs_per_s;
    return (a > b) - (a < b);
}

static struct result measure(const struct options *options)
{
    struct result result = {0};
    struct run runs[REPEAT_MAX];
    (void)run(options, options->seed, &result); /* warm-up, to fault in memory for the later runs */
    for (uint64_t i = 0; i < options->repeat; i++) {
        runs[i] = run(options, options->seed + i, &result);
    }
    qsort(runs, options->repeat, sizeof *runs, by_speed);
    result.median = runs[options->repeat / 2];
    result.slowest = runs[0].pairs_per_s;
    result.fastest = runs[options->repeat - 1].pairs_per_s;
    return result;
}

/* ---- Printing the results. */

static const char *const part_names[CLUSTER_PARTS] = {
    [CLUSTER_BEGIN] = "begin", [CLUSTER_RECEIVE] = "receive", [CLUSTER_CLIENTS] = "clients",
    [CLUSTER_FLUSH] = "flush", [CLUSTER_WRITTEN] = "written", [CLUSTER_EFFECTS] = "effects"};

static void print_parts(const struct result *result)
{
    static const char *const roles[] = {"both followers", "leader"};
    printf("ns per pair in the last run:\n");
    for (int role = 1; role >= 0; role--) {
        printf("  %-15s", roles[role]);
        for (int part = 0; part < CLUSTER_PARTS; part++) {
            printf(" %s %.0f", part_names[part], result->part_ns[role][part]);
        }
        printf("\n");
    }
    printf(
        "per pair in the last run: %.3f writes of %.0f bytes in all, %.3f sends of %.0f bytes in "
        "all\n",
        result->writes, result->written_bytes, result->sends, result->sent_bytes);
}

static void print_text(const struct options *options, const struct result *result)
{
    const struct run *median = &result->median;
    printf("from %s, %s, %" PRIu64 " keys%s, %" PRIu64 " workers, %" PRIu64 " runs of %" PRIu64
           " pairs\n",
           options->from_all ? "all nodes" : "the leader",
           options->with_sessions ? "through sessions" : "direct requests", options->keys,
           options->held ? " held" : "", options->batch, options->repeat, options->pairs);
    printf("pairs/s of CPU: %.0f (%.0f to %.0f; goal: at least %d), %.0f ns per pair, %.0f "
           "entries/s, %.1f commands per entry, %" PRIu64 " snapshots in the last run\n",
           median->pairs_per_s, result->slowest, result->fastest, GOAL_PAIRS, median->pair_ns,
           median->entries_per_s, median->commands_per_entry, result->n_snapshots);
    if (options->profile) {
        print_parts(result);
    }
}

static void print_json(const struct options *options, const struct result *result)
{
    const struct run *median = &result->median;
    printf("{\"from\": \"%s\", \"through\": \"%s\", \"held\": %s, \"keys\": %" PRIu64
           ", \"batch\": %" PRIu64 ", \"repeat\": %" PRIu64 ", \"pairs\": %" PRIu64 ", ",
           options->from_all ? "all" : "leader", options->with_sessions ? "sessions" : "backend",
           options->held ? "true" : "false", options->keys, options->batch, options->repeat,
           options->pairs);
    printf("\"pairs_per_s\": %.0f, \"slowest\": %.0f, \"fastest\": %.0f, \"pair_ns\": %.1f, ",
           median->pairs_per_s, result->slowest, result->fastest, median->pair_ns);
    printf("\"entries_per_s\": %.0f, \"commands_per_entry\": %.2f, \"snapshots\": %" PRIu64 "}\n",
           median->entries_per_s, median->commands_per_entry, result->n_snapshots);
}

/* ---- Options. */

__attribute__((noreturn)) static void usage_error(const char *what)
{
    (void)fprintf(stderr, "bench_replica: %s; see the usage comment in bench_replica.c\n", what);
    exit(64);
}

static uint64_t number(const char *text)
{
    char *rest = NULL;
    unsigned long long value = text == NULL ? 0 : strtoull(text, &rest, 10);
    if (text == NULL || *text < '0' || *text > '9' || *rest != '\0') {
        usage_error("expected a decimal number");
    }
    return value;
}

/* Returns false if `text` equals `first` and true if it equals `second`. Exits otherwise. */
static bool parse_choice(const char *text, const char *first, const char *second)
{
    if (text == NULL || (strcmp(text, first) != 0 && strcmp(text, second) != 0)) {
        usage_error("invalid value for --from or --through");
    }
    return strcmp(text, second) == 0;
}

static bool parse_number(struct options *options, char ***at)
{
    struct {
        const char *name;
        uint64_t *value;
    } numbers[] = {{"--repeat", &options->repeat},
                   {"--pairs", &options->pairs},
                   {"--keys", &options->keys},
                   {"--batch", &options->batch},
                   {"--snapshot-entries", &options->snapshot_entries},
                   {"--seed", &options->seed}};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (strcmp(**at, numbers[i].name) == 0) {
            *numbers[i].value = number(*++*at);
            return true;
        }
    }
    return false;
}

static struct options parse(char **arguments)
{
    struct options options = {.repeat = 5, .pairs = 500000, .keys = 100000, .batch = 64, .seed = 1};
    for (char **at = arguments + 1; *at != NULL; at++) {
        if (parse_number(&options, &at)) {
            continue;
        }
        if (strcmp(*at, "--from") == 0) {
            options.from_all = parse_choice(*++at, "leader", "all");
        } else if (strcmp(*at, "--through") == 0) {
            options.with_sessions = parse_choice(*++at, "backend", "sessions");
        } else if (strcmp(*at, "--held") == 0) {
            options.held = true;
        } else if (strcmp(*at, "--profile") == 0) {
            options.profile = true;
        } else if (strcmp(*at, "--json") == 0) {
            options.json = true;
        } else {
            usage_error("unknown option");
        }
    }
    if (options.repeat < 1 || options.repeat > REPEAT_MAX || options.pairs < 10 ||
        options.batch < 1 || options.keys > UINT32_MAX || options.keys < 2 * options.batch) {
        usage_error("needs 1 to 1000 runs, at least 10 pairs, and twice as many keys as workers");
    }
    return options;
}

int main(int argc, char **argv)
{
    struct options options = parse(argv);
    struct result result;
    (void)argc;
    /* Use the same malloc settings as loquetd (see server/main.c). */
    (void)mallopt(M_MXFAST, 0);
    (void)mallopt(M_MMAP_THRESHOLD, 1 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, -1);
    (void)mallopt(M_TOP_PAD, 1 << 20);
    result = measure(&options);
    (options.json ? print_json : print_text)(&options, &result);
    return EXIT_SUCCESS;
}
