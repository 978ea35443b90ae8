/* Tests of table snapshots. A snapshot that is written incrementally between commands equals the
 * state at its start, byte for byte. A restored table behaves exactly like the original. A damaged
 * snapshot is rejected. A node may take a snapshot while it replays old entries, so the tests also
 * start at the levels of the oldest formats, and raise the level during a snapshot. */
#include "lq_mem.h"
#include "lq_snapshot.h"
#include "lq_stored_levels.h"
#include "lq_test.h"
#include "support/fast_assert.h"
#include "support/table_rig.h"

#include <stdio.h>
#include <string.h>

#define NODES 3
#define KEYS  40

/* Approximate number of commands per snapshot. The tests divide LQ_OPS, the total number of
 * commands, by this to get the number of snapshots to take. */
#define STEPS_USUAL 200

static const uint8_t secret[16] = {1};
static const uint8_t other_secret[16] = {2};
static const uint8_t first_levels[] = {LQ_LEVEL_MAX, LQ_LEVEL_BASE, LQ_LEVEL_EXTENSIONS};

/* One or two tables that receive the same random commands. */
struct bench {
    struct lq_table *tables[2];
    struct lq_outcomes outcomes;
    struct lq_rand rand;
    struct lq_stamp stamp;
    uint64_t incarnation[NODES], last_seq[NODES];
    char key[32], name[32];
};

static void bench_init(struct bench *bench, uint64_t stream, uint8_t level)
{
    *bench = (struct bench){.rand = lq_rand_of(lq_test_seed(), stream)};
    bench->tables[0] = lq_table_new(secret, 1);
    lq_table_rig_raise(bench->tables[0], level);
    lq_outcomes_init(&bench->outcomes);
    bench->stamp = (struct lq_stamp){
        .time_ms = 1000,
        .limits = {.keys = 35, .waiters_per_key = 6, .waiters = 100, .state_bytes = 1 << 20}};
}

static void bench_done(struct bench *bench)
{
    lq_table_free(bench->tables[0]);
    lq_table_free(bench->tables[1]);
    lq_outcomes_done(&bench->outcomes);
}

static void apply(struct bench *bench, const struct lq_command *command)
{
    for (int i = 0; i < 2; i++) {
        if (bench->tables[i] != NULL) {
            lq_table_apply(bench->tables[i], command, &bench->stamp, &bench->outcomes);
        }
    }
    bench->outcomes.count = 0;
}

static void set_key(struct bench *bench, struct lq_command *command)
{
    int len = snprintf(bench->key, sizeof bench->key, "key-%u",
                       (unsigned)lq_rand_below(&bench->rand, KEYS));
    command->key = (const uint8_t *)bench->key;
    command->key_len = (uint16_t)len;
}

/* Returns a random recent token, so that many commands name a valid token. */
static uint64_t guess_token(struct bench *bench)
{
    uint64_t last = lq_table_counts(bench->tables[0]).last_token;
    return last - lq_rand_below(&bench->rand, last < KEYS ? last + 1 : KEYS);
}

/* Randomizes the fields that only the long form of a command has. */
static void draw_long_form(struct bench *bench, struct lq_command *command)
{
    static const uint16_t limits[] = {1, 2, 3, 65535};
    int len = snprintf(bench->name, sizeof bench->name, "web-%u",
                       (unsigned)lq_rand_below(&bench->rand, 400));
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->limit = limits[lq_rand_below(&bench->rand, 4)];
        command->name = (const uint8_t *)bench->name;
        command->name_len = lq_rand_below(&bench->rand, 4) == 0 ? 0 : (uint8_t)len;
    }
    if (command->lease_ms > 0) {
        command->lease_ms += (uint32_t)lq_rand_below(&bench->rand, 1000);
    }
}

static void apply_from_origin(struct bench *bench)
{
    static const uint8_t types[] = {
        LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE,
        LQ_COMMAND_RELEASE, LQ_COMMAND_RELEASE, LQ_COMMAND_RENEW,
        LQ_COMMAND_RENEW,   LQ_COMMAND_CANCEL,  LQ_COMMAND_FORCE_RELEASE};
    uint32_t node = (uint32_t)lq_rand_below(&bench->rand, NODES);
    struct lq_command command = {.type = types[lq_rand_below(&bench->rand, sizeof types)]};
    command.origin = (struct lq_origin_id){.node = node, .incarnation = bench->incarnation[node]};
    command.seq = ++bench->last_seq[node];
    if (command.type == LQ_COMMAND_CANCEL) {
        command.target = command.seq - lq_rand_below(&bench->rand, command.seq);
    } else {
        set_key(bench, &command);
    }
    if (command.type == LQ_COMMAND_ACQUIRE || command.type == LQ_COMMAND_RENEW) {
        command.lease_ms = 1000 * (uint32_t)(1 + lq_rand_below(&bench->rand, 4));
    }
    if (command.type == LQ_COMMAND_ACQUIRE) {
        command.limit = 1;
        command.wait_ms = 1000 * (uint32_t)lq_rand_below(&bench->rand, 3);
        command.owner = lq_rand_next(&bench->rand);
    } else if (command.type != LQ_COMMAND_CANCEL && command.type != LQ_COMMAND_FORCE_RELEASE) {
        command.token = guess_token(bench);
    }
    if (lq_table_level(bench->tables[0]) >= LQ_LEVEL_EXTENSIONS) {
        draw_long_form(bench, &command);
    }
    apply(bench, &command);
}

static void open_or_close(struct bench *bench)
{
    uint32_t node = (uint32_t)lq_rand_below(&bench->rand, NODES);
    bool opens = lq_rand_below(&bench->rand, 4) != 0;
    if (opens) {
        bench->incarnation[node]++;
        bench->last_seq[node] = 0;
    }
    apply(bench,
          &(struct lq_command){.type = opens ? LQ_COMMAND_ORIGIN_OPEN : LQ_COMMAND_ORIGIN_CLOSE,
                               .origin = {.node = node, .incarnation = bench->incarnation[node]}});
}

/* Applies a command that the table itself generated (EXPIRE or ADMIT). */
static void apply_own(struct bench *bench, struct lq_command command)
{
    uint8_t key[64]; /* copy the key, because the original is freed with its lock */
    LQ_FAST_ASSERT(command.key_len <= sizeof key);
    memcpy(key, command.key, command.key_len);
    command.key = key;
    apply(bench, &command);
}

static void expire_or_admit(struct bench *bench)
{
    struct lq_command command;
    if (lq_table_due(bench->tables[0], LQ_LEASES_ALL, bench->stamp.time_ms, &command)) {
        apply_own(bench, command);
    }
    if (lq_table_admit(bench->tables[0], &command)) {
        apply_own(bench, command);
    }
}

static void raise(struct bench *bench)
{
    for (int i = 0; i < 2; i++) {
        if (bench->tables[i] != NULL) {
            lq_table_rig_raise(bench->tables[i], LQ_LEVEL_MAX);
        }
    }
}

static void step(struct bench *bench)
{
    uint64_t what = lq_rand_below(&bench->rand, 100);
    bench->stamp.time_ms += lq_rand_below(&bench->rand, 20);
    if (what < 1) {
        open_or_close(bench);
    } else if (what < 15) {
        expire_or_admit(bench);
    } else {
        apply_from_origin(bench);
    }
}

/* Returns a complete snapshot, written in a single step. */
static struct lq_buffer take(struct lq_table *table)
{
    struct lq_buffer out = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(table, &out);
    LQ_FAST_ASSERT(lq_snapshot_step(snapshot, UINT64_MAX, &out));
    lq_snapshot_end(snapshot);
    return out;
}

static void assert_same_bytes(const struct lq_buffer *a, const struct lq_buffer *b)
{
    LQ_FAST_ASSERT(a->len == b->len);
    LQ_FAST_ASSERT(memcmp(a->bytes, b->bytes, a->len) == 0);
}

/* Writes a snapshot in small steps, and applies commands between the steps. Compares the result
 * with a snapshot of the same state that was written in one step. Sometimes abandons the
 * incremental snapshot halfway instead. */
static void take_incrementally(struct bench *bench, bool is_raised)
{
    struct lq_buffer whole = take(bench->tables[0]), incremental = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(bench->tables[0], &incremental);
    bool is_complete = false, is_abandoned = !is_raised && lq_rand_below(&bench->rand, 5) == 0;
    if (is_raised) {
        raise(bench);
    }
    while (!is_complete && !(is_abandoned && lq_rand_below(&bench->rand, 8) == 0)) {
        for (uint64_t n = lq_rand_below(&bench->rand, 30); n > 0; n--) {
            step(bench);
        }
        is_complete = lq_snapshot_step(snapshot, 1 + lq_rand_below(&bench->rand, 5), &incremental);
    }
    lq_snapshot_end(snapshot);
    if (is_complete) {
        assert_same_bytes(&whole, &incremental);
    }
    lq_buffer_done(&whole);
    lq_buffer_done(&incremental);
}

LQ_FIXTURE(.timeout_s = 300);

LQ_TABLE_TEST(an_incremental_snapshot_has_the_state_at_its_start, first_levels)
{
    struct bench bench;
    bench_init(&bench, 1, first_levels[_i]);
    for (uint64_t i = 0; i < lq_test_number("LQ_OPS", 80000) / STEPS_USUAL; i++) {
        for (int n = 0; n < 50; n++) {
            step(&bench);
        }
        take_incrementally(&bench, i == 100);
    }
    bench_done(&bench);
}

/* A restored table has a different hash secret, yet the same commands lead to the same states. */
LQ_TABLE_TEST(a_restored_table_behaves_like_the_original, first_levels)
{
    struct bench bench;
    bench_init(&bench, 2, first_levels[_i]);
    for (uint64_t i = 0; i < lq_test_number("LQ_OPS", 80000) / STEPS_USUAL; i++) {
        struct lq_buffer bytes = take(bench.tables[0]), again;
        while (!lq_table_free_part(bench.tables[1], 7)) {
        }
        bench.tables[1] = lq_snapshot_restore(bytes.bytes, bytes.len, other_secret);
        LQ_FAST_ASSERT(bench.tables[1] != NULL);
        if (i == 100) {
            raise(&bench);
        }
        LQ_FAST_ASSERT(lq_table_digest(bench.tables[1]) == lq_table_digest(bench.tables[0]));
        for (int n = 0; n < 200; n++) {
            step(&bench);
            LQ_FAST_ASSERT(lq_table_digest(bench.tables[1]) == lq_table_digest(bench.tables[0]));
        }
        LQ_FAST_ASSERT(lq_table_digest_recomputed(bench.tables[1]) ==
                       lq_table_digest(bench.tables[1]));
        lq_buffer_done(&bytes);
        bytes = take(bench.tables[0]);
        again = take(bench.tables[1]);
        assert_same_bytes(&bytes, &again);
        lq_buffer_done(&bytes);
        lq_buffer_done(&again);
    }
    bench_done(&bench);
}

static bool is_accepted(const uint8_t *bytes, size_t len)
{
    uint8_t *copy = lq_calloc(len, 1); /* The exact size lets a sanitizer detect overreads. */
    struct lq_table *table;
    memcpy(copy, bytes, len);
    table = lq_snapshot_restore(copy, len, secret);
    lq_table_free(table);
    lq_free(copy);
    return table != NULL;
}

static struct lq_buffer draw_snapshot(struct bench *bench)
{
    do {
        step(bench);
    } while (lq_table_counts(bench->tables[0]).waiters < 5);
    return take(bench->tables[0]);
}

LQ_TABLE_TEST(every_bit_flip_and_truncation_is_rejected, first_levels)
{
    struct bench bench;
    struct lq_buffer bytes;
    bench_init(&bench, 3, first_levels[_i]);
    bytes = draw_snapshot(&bench);
    ck_assert(is_accepted(bytes.bytes, bytes.len));
    for (size_t i = 0; i < 8 * bytes.len; i++) {
        bytes.bytes[i / 8] ^= (uint8_t)(1 << i % 8);
        ck_assert_msg(!is_accepted(bytes.bytes, bytes.len), "bit %zu", i);
        bytes.bytes[i / 8] ^= (uint8_t)(1 << i % 8);
    }
    for (size_t len = 0; len < bytes.len; len++) {
        ck_assert_msg(!is_accepted(bytes.bytes, len), "cut at %zu", len);
    }
    lq_buffer_add(&bytes, "", 1);
    ck_assert(!is_accepted(bytes.bytes, bytes.len));
    lq_buffer_done(&bytes);
    bench_done(&bench);
}

LQ_TABLE_TEST(an_empty_table_has_a_snapshot_too, first_levels)
{
    struct lq_table *table = lq_table_new(secret, 77);
    struct lq_buffer bytes;
    struct lq_table *restored;
    lq_table_rig_raise(table, first_levels[_i]);
    bytes = take(table);
    restored = lq_snapshot_restore(bytes.bytes, bytes.len, other_secret);
    ck_assert_ptr_nonnull(restored);
    ck_assert_uint_eq(lq_table_counts(restored).last_token, 76);
    lq_buffer_done(&bytes);
    lq_table_free(restored);
    lq_table_free(table);
}
