/* Compatibility test for feature level 1. Nodes of release 0.1.0 may apply the same log as this
 * version, so both must produce identical outcomes, digests and snapshots. The expected values
 * below came from that release's lock table, running this exact command sequence. Never update
 * them. */
#include "lq_snapshot.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define KEYS       24
#define NODES      3
#define CHECKPOINT 5000 /* commands between comparisons */

/* The results of release 0.1.0 at each checkpoint. */
static const struct known {
    uint64_t digest, outcomes, snapshot, snapshot_len;
} known[] = {
    {UINT64_C(0x0caa714ecf3e8726), UINT64_C(0xe31339746b289afb), UINT64_C(0x7e782c4b7c3002e3),
     1224},
    {UINT64_C(0xf595cc5f49f58a03), UINT64_C(0xb29b80efa25640c6), UINT64_C(0x647003f0548694c4),
     1490},
    {UINT64_C(0x5b55e2dbb4421ffb), UINT64_C(0xd30485c40a7a64d2), UINT64_C(0x0c4953c57613bb79),
     1259},
    {UINT64_C(0x42910b0213efbf76), UINT64_C(0x31fe441564d58898), UINT64_C(0x9ebd497358c62941),
     1363},
    {UINT64_C(0x616c544c54eca91b), UINT64_C(0x541d8375d6b48519), UINT64_C(0x50f6cf183fd95744),
     1252},
    {UINT64_C(0x422bc1763d7bf95b), UINT64_C(0x7c884b2214c35d51), UINT64_C(0xc3aaad6ad2e97a49),
     1293},
};

/* Generator of the command sequence, which must depend on nothing outside this file. */
struct history {
    struct lq_table *table;
    struct lq_outcomes outcomes;
    struct lq_stamp stamp;
    uint64_t random, incarnation[NODES + 1], seq[NODES + 1];
    uint64_t seen; /* hash of all outcomes so far */
};

static uint64_t draw(struct history *history, uint64_t below)
{
    history->random = history->random * UINT64_C(6364136223846793005) + 1442695040888963407;
    return (history->random >> 33) % below;
}

/* Mixes one integer into an FNV-1a hash. */
static void mix(uint64_t *hash, uint64_t number)
{
    for (int i = 0; i < 8; i++) {
        *hash = (*hash ^ (uint8_t)(number >> (8 * i))) * UINT64_C(0x100000001b3);
    }
}

static void apply(struct history *history, const struct lq_command *command)
{
    history->outcomes.count = 0;
    lq_table_apply(history->table, command, &history->stamp, &history->outcomes);
    for (size_t i = 0; i < history->outcomes.count; i++) {
        const struct lq_outcome *outcome = &history->outcomes.items[i];
        mix(&history->seen, outcome->kind);
        mix(&history->seen, outcome->lease_ms);
        mix(&history->seen, outcome->origin.node);
        mix(&history->seen, outcome->origin.incarnation);
        mix(&history->seen, outcome->seq);
        mix(&history->seen, outcome->token);
        mix(&history->seen, outcome->stamp_ms);
    }
}

static void open_or_close(struct history *history, uint32_t node)
{
    struct lq_command command = {.type = LQ_COMMAND_ORIGIN_CLOSE, .origin.node = node};
    if (draw(history, 4) > 0) {
        command.type = LQ_COMMAND_ORIGIN_OPEN;
        history->incarnation[node] += draw(history, 3);
        history->seq[node] = 0;
    }
    command.origin.incarnation = history->incarnation[node];
    apply(history, &command);
}

/* Expires all overdue leases on locks that have waiters. One time in five, it instead applies
 * `command` as an EXPIRE, whether or not that lease is overdue. */
static void expire(struct history *history, struct lq_command command)
{
    struct lq_command due;
    uint8_t key[16];
    if (draw(history, 5) == 0) {
        command.type = LQ_COMMAND_EXPIRE;
        apply(history, &command);
        return;
    }
    while (lq_table_due(history->table, LQ_LEASES_CONTENDED, history->stamp.time_ms, &due)) {
        memcpy(key, due.key, due.key_len);
        due.key = key;
        apply(history, &due);
    }
}

static void request(struct history *history, struct lq_command command, uint32_t node)
{
    static const uint8_t types[] = {
        LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE,
        LQ_COMMAND_RELEASE, LQ_COMMAND_RENEW,   LQ_COMMAND_CANCEL,
        LQ_COMMAND_RELEASE, LQ_COMMAND_ACQUIRE, LQ_COMMAND_FORCE_RELEASE};
    command.type = types[draw(history, sizeof types)];
    command.origin = (struct lq_origin_id){.node = node, .incarnation = history->incarnation[node]};
    command.seq = ++history->seq[node];
    if (command.type == LQ_COMMAND_ACQUIRE) {
        command.limit = 1;
        command.wait_ms = 1000 * (uint32_t)draw(history, 3);
        command.owner = draw(history, 1000);
    }
    if (command.type == LQ_COMMAND_ACQUIRE || command.type == LQ_COMMAND_RENEW) {
        command.lease_ms = 1000 * (uint32_t)(1 + draw(history, 255));
    }
    if (command.type == LQ_COMMAND_ACQUIRE || command.type == LQ_COMMAND_FORCE_RELEASE) {
        command.token = 0;
    }
    if (command.type == LQ_COMMAND_CANCEL) {
        command.target = command.seq - draw(history, 40);
        command.key_len = 0;
    }
    apply(history, &command);
}

static void step(struct history *history)
{
    char key[16];
    int len = snprintf(key, sizeof key, "key %u", (unsigned)draw(history, KEYS));
    uint64_t last = lq_table_counts(history->table).last_token, what = draw(history, 100);
    uint32_t node = (uint32_t)(1 + draw(history, NODES));
    struct lq_command command = {.key = (const uint8_t *)key, .key_len = (uint16_t)len};
    command.token = last - draw(history, last < KEYS ? last + 1 : KEYS);
    history->stamp.time_ms += draw(history, 1500);
    if (what < 2) {
        open_or_close(history, node);
    } else if (what < 12) {
        expire(history, command);
    } else {
        request(history, command, node);
    }
}

static struct known checkpoint_of(struct history *history)
{
    struct known is = {.digest = lq_table_digest(history->table),
                       .outcomes = history->seen,
                       .snapshot = UINT64_C(0xcbf29ce484222325)};
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(history->table, &bytes);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    for (size_t i = 0; i < bytes.len; i++) {
        mix(&is.snapshot, bytes.bytes[i]);
    }
    is.snapshot_len = bytes.len;
    lq_buffer_done(&bytes);
    return is;
}

static void begin(struct history *history)
{
    static const uint8_t secret[16] = {1};
    *history = (struct history){.table = lq_table_new(secret, 1), .random = 1, .seen = 1};
    history->stamp = (struct lq_stamp){
        .time_ms = 1000,
        .limits = {.keys = 20, .waiters_per_key = 6, .waiters = 60, .state_bytes = 20000}};
    lq_outcomes_init(&history->outcomes);
}

START_TEST(matches_release_0_1_0)
{
    struct history history;
    begin(&history);
    for (size_t at = 0; at < sizeof known / sizeof *known; at++) {
        struct known is;
        for (int i = 0; i < CHECKPOINT; i++) {
            step(&history);
        }
        is = checkpoint_of(&history);
        ck_assert_uint_eq(is.outcomes, known[at].outcomes);
        ck_assert_uint_eq(is.digest, known[at].digest);
        ck_assert_uint_eq(is.snapshot_len, known[at].snapshot_len);
        ck_assert_uint_eq(is.snapshot, known[at].snapshot);
    }
    lq_outcomes_done(&history.outcomes);
    lq_table_free(history.table);
}
END_TEST

static Suite *table_level_1_suite(void)
{
    Suite *suite = suite_create("table_level_1");
    TCase *tcase = tcase_create("level 1");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, matches_release_0_1_0);
    suite_add_tcase(suite, tcase);
    return suite;
}

int main(void)
{
    return lq_test_run(table_level_1_suite());
}
