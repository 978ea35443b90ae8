/* The lock table against the simulator's naive model of it (sim_check_model.h): long random histories
 * of all commands (table_draw.h), each of which begins at level 1 and is raised to 2, then 3, on its way.
 * After each command every outcome, count, holder and deadline must be equal. Two tables with different
 * secrets are fed alike and must have equal digests; now and then the second is made anew of a snapshot
 * of the first. At the end every kind of outcome, and every cap, must have been met: else the test
 * proves nothing.
 *
 * LQ_OPS: how many commands. LQ_SEED: the seed. */
#include "hot_assert.h"
#include "lq_heap.h"
#include "lq_snapshot.h"
#include "table_draw.h"

#include <stdio.h>
#include <string.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define OPS_DEFAULT 100000
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define OPS_DEFAULT 100000
#endif
#endif
#ifndef OPS_DEFAULT
#define OPS_DEFAULT 1000000
#endif

/* Commands of a history; between two changes of character; between two recomputations of the digest;
 * between two snapshots. */
#define HISTORY   20000
#define EPISODE   500
#define RECOMPUTE 64
#define RESTORE   701

static const char *const cap_names[] = {"keys",    "bytes of a key",    "waiters of a key",
                                        "waiters", "bytes of a waiter", "bytes of a sharer"};
#define N_CAPS (sizeof cap_names / sizeof *cap_names)

struct run {
    struct table_draw draw;
    struct lq_table *tables[2];
    struct lq_outcomes outcomes[2];
    uint64_t seen[LQ_OUTCOME_UNCHANGED + 1];
    uint64_t caps_hit[N_CAPS];
    uint64_t n_crowded; /* commands that left more than one holder */
};

/* ---- Comparing. */

static void check_outcomes(const struct run *run, const struct lq_outcomes *outcomes)
{
    const struct sim_model *model = &run->draw.model;
    LQ_HOT_ASSERT(outcomes->count == model->n_outcomes);
    for (size_t i = 0; i < outcomes->count; i++) {
        const struct lq_outcome *is = &outcomes->items[i], *should = &model->outcomes[i];
        LQ_HOT_ASSERT(is->kind == should->kind);
        LQ_HOT_ASSERT(is->origin.node == should->origin.node);
        LQ_HOT_ASSERT(is->origin.incarnation == should->origin.incarnation);
        LQ_HOT_ASSERT(is->seq == should->seq);
        LQ_HOT_ASSERT(is->token == should->token);
        LQ_HOT_ASSERT(is->lease_ms == should->lease_ms);
        LQ_HOT_ASSERT(is->stamp_ms == should->stamp_ms);
    }
}

static void check_counts(const struct run *run, const struct lq_table *table)
{
    const struct sim_model *model = &run->draw.model;
    struct lq_table_counts is = lq_table_counts(table);
    LQ_HOT_ASSERT(is.keys == model->n_keys);
    LQ_HOT_ASSERT(is.waiters == model->n_waiters);
    LQ_HOT_ASSERT(is.state_bytes == model->bytes);
    LQ_HOT_ASSERT(is.last_token == model->last_token);
    LQ_HOT_ASSERT(is.time_ms == run->draw.stamp.time_ms);
}

/* The place of a key as the table has it. */
static size_t key_at(const struct run *run, const struct lq_command *command)
{
    size_t key = 0;
    while (key < TABLE_DRAW_KEYS &&
           (command->key_len != run->draw.key_len[key] ||
            memcmp(command->key, run->draw.keys[key], command->key_len) != 0)) {
        key++;
    }
    LQ_HOT_ASSERT(key < TABLE_DRAW_KEYS);
    return key;
}

/* The grant that is told to be due is one of those that are due first. */
static void check_due(const struct run *run, const struct lq_table *table, enum lq_which which)
{
    uint64_t next_ms = table_draw_deadline(&run->draw, which == LQ_WHICH_CONTENDED);
    const struct sim_model_lock *lock;
    const struct sim_model_holder *holder;
    struct lq_command expire;
    LQ_HOT_ASSERT(lq_table_next_deadline(table, which) == next_ms);
    if (!lq_table_due(table, which, run->draw.stamp.time_ms, &expire)) {
        LQ_HOT_ASSERT(next_ms > run->draw.stamp.time_ms);
        return;
    }
    lock = table_draw_lock(&run->draw, key_at(run, &expire));
    holder = sim_model_find(lock, expire.token);
    LQ_HOT_ASSERT(holder != NULL && holder->end_ms == next_ms);
    LQ_HOT_ASSERT(next_ms <= run->draw.stamp.time_ms);
    LQ_HOT_ASSERT(lock->n_waiters > 0 || which == LQ_WHICH_ALL);
}

/* What the visits of due grants add up to. */
struct dues {
    uint64_t n, tokens;
};

static void add_due(void *context, const struct lq_command *expire)
{
    struct dues *dues = context;
    dues->n++;
    dues->tokens += expire->token;
}

static struct dues dues_of(const struct run *run, size_t key)
{
    const struct sim_model_lock *lock = table_draw_lock(&run->draw, key);
    struct dues dues = {0};
    for (size_t i = 0; i < lock->n_holders; i++) {
        if (lock->holders[i].end_ms <= run->draw.stamp.time_ms) {
            dues.n++;
            dues.tokens += lock->holders[i].token;
        }
    }
    return dues;
}

static void check_key_due(const struct run *run, const struct lq_table *table, size_t key)
{
    const uint8_t *name = run->draw.keys[key];
    size_t len = run->draw.key_len[key];
    uint64_t now_ms = run->draw.stamp.time_ms;
    struct lq_command expire;
    bool is_due = lq_table_key_due(table, name, len, now_ms, &expire);
    struct lq_expired expired;
    struct dues dues = dues_of(run, key);
    LQ_HOT_ASSERT(is_due == (dues.n > 0));
    lq_table_key_expired(table, name, len, now_ms, &expired);
    LQ_HOT_ASSERT(expired.has_more == (dues.n > LQ_EXPIRED_LISTED));
    LQ_HOT_ASSERT(expired.n == (expired.has_more ? LQ_EXPIRED_LISTED : dues.n));
    for (size_t i = 0; i < expired.n; i++) {
        dues.tokens -= expired.tokens[i];
    }
    LQ_HOT_ASSERT(expired.has_more || dues.tokens == 0);
    LQ_HOT_ASSERT(!is_due ||
                  sim_model_find(table_draw_lock(&run->draw, key), expire.token)->end_ms <= now_ms);
}

static void check_all_due(const struct run *run, const struct lq_table *table)
{
    struct dues should = {0}, is = {0};
    for (size_t key = 0; key < TABLE_DRAW_KEYS; key++) {
        struct dues here = dues_of(run, key);
        should.n += here.n;
        should.tokens += here.tokens;
    }
    LQ_HOT_ASSERT(lq_table_due_all(table, run->draw.stamp.time_ms, SIZE_MAX, add_due, &is) == is.n);
    LQ_HOT_ASSERT(is.n == should.n && is.tokens == should.tokens);
}

/* Whoever holds a key, at each place and behind the last. */
static void check_holders(const struct run *run, const struct lq_table *table, size_t key)
{
    const struct sim_model_lock *lock = table_draw_lock(&run->draw, key);
    struct lq_holder is;
    for (size_t i = 0; i < lock->n_holders; i++) {
        const struct sim_model_holder *should = &lock->holders[i];
        const struct sim_model_name *name = &run->draw.model.names[should->name];
        LQ_HOT_ASSERT(lq_table_holder(table, run->draw.keys[key], run->draw.key_len[key], i, &is));
        LQ_HOT_ASSERT(is.limit == sim_model_limit(lock) && is.token == should->token);
        LQ_HOT_ASSERT(is.granted_ms == should->granted_ms && is.end_ms == should->end_ms);
        LQ_HOT_ASSERT(should->name == 0 ? is.name_len == 0 && is.name == NULL
                                        : is.name_len == name->len &&
                                              memcmp(is.name, name->text, name->len) == 0);
    }
    LQ_HOT_ASSERT(
        !lq_table_holder(table, run->draw.keys[key], run->draw.key_len[key], lock->n_holders, &is));
    LQ_HOT_ASSERT(is.n_holders == lock->n_holders && is.n_waiters == lock->n_waiters);
}

static void count_admit(void *context, const struct lq_command *admit)
{
    *(size_t *)context += admit->type == LQ_COMMAND_ADMIT;
}

/* The table has an ADMIT to propose if and only if somebody could be let in. */
static void check_admit(const struct run *run, const struct lq_table *table)
{
    struct lq_command admit;
    size_t n = 0, n_all = 0;
    for (size_t key = 0; key < TABLE_DRAW_KEYS; key++) {
        n += sim_model_admits(table_draw_lock(&run->draw, key));
    }
    LQ_HOT_ASSERT(lq_table_admit(table, &admit) == (n > 0));
    LQ_HOT_ASSERT(n == 0 || sim_model_admits(table_draw_lock(&run->draw, key_at(run, &admit))));
    LQ_HOT_ASSERT(lq_table_admit_all(table, count_admit, &n_all) == n_all && n_all <= n);
    LQ_HOT_ASSERT(n == 0 || (n_all > 0 && run->draw.model.is_level_2));
}

static void check_all(const struct run *run, size_t key, uint64_t op)
{
    uint64_t digest = lq_table_digest(run->tables[0]);
    LQ_HOT_ASSERT(digest == lq_table_digest(run->tables[1]));
    for (int i = 0; i < 2; i++) {
        check_outcomes(run, &run->outcomes[i]);
        check_counts(run, run->tables[i]);
        check_due(run, run->tables[i], LQ_WHICH_ALL);
        check_due(run, run->tables[i], LQ_WHICH_CONTENDED);
        check_key_due(run, run->tables[i], key);
        check_holders(run, run->tables[i], key);
        check_admit(run, run->tables[i]);
        if (op % RECOMPUTE == 0) {
            check_all_due(run, run->tables[i]);
            LQ_HOT_ASSERT(lq_table_digest_recomputed(run->tables[i]) == digest);
        }
    }
}

/* ---- The run. */

static void count_seen(struct run *run, size_t key)
{
    const struct sim_model *model = &run->draw.model;
    for (size_t i = 0; i < model->n_outcomes; i++) {
        run->seen[model->outcomes[i].kind]++;
    }
    for (size_t i = 0; i < N_CAPS && model->busy != NULL; i++) {
        run->caps_hit[i] += strcmp(model->busy, cap_names[i]) == 0;
    }
    run->n_crowded += table_draw_lock(&run->draw, key)->n_holders > 1;
}

static void new_secret(struct run *run, uint8_t ret_secret[16])
{
    lq_rand_fill(&run->draw.rand, ret_secret, 16);
}

/* The second table goes on as a copy of the first. */
static void restore(struct run *run)
{
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(run->tables[0], &bytes);
    uint8_t secret[16];
    LQ_HOT_ASSERT(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    lq_table_free(run->tables[1]);
    new_secret(run, secret);
    run->tables[1] = lq_snapshot_restore(bytes.bytes, bytes.len, secret);
    LQ_HOT_ASSERT(run->tables[1] != NULL);
    lq_buffer_done(&bytes);
}

static void raise(struct run *run, uint8_t level)
{
    uint64_t token = run->draw.model.last_token + lq_rand_below(&run->draw.rand, 100) - 50;
    sim_model_raise(&run->draw.model, level, token);
    for (int i = 0; i < 2; i++) {
        lq_table_raise_level(run->tables[i], &(struct lq_level_entry){
                                                 .level = level, .token = token, .instance = 1});
        LQ_HOT_ASSERT(lq_table_level(run->tables[i]) == level);
    }
}

static void step(struct run *run, uint64_t op)
{
    struct lq_command command;
    size_t key;
    if (op % EPISODE == 0) {
        table_draw_episode(&run->draw);
    } else if (table_draw_chance(&run->draw, 1)) {
        table_draw_caps(&run->draw);
    }
    command = table_draw_command(&run->draw, &key);
    LQ_HOT_ASSERT(sim_model_apply(&run->draw.model, &command, &run->draw.stamp) == NULL);
    for (int i = 0; i < 2; i++) {
        run->outcomes[i].count = 0;
        lq_table_apply(run->tables[i], &command, &run->draw.stamp, &run->outcomes[i]);
    }
    check_all(run, key, op);
    count_seen(run, key);
    if (op % RESTORE == 0) {
        restore(run);
    }
}

/* One life of a table, from empty to full of what was drawn. */
static void live(struct run *run, uint64_t n_ops)
{
    uint64_t raised_at = 1000 + lq_rand_below(&run->draw.rand, HISTORY / 2);
    for (int i = 0; i < 2; i++) {
        uint8_t secret[16];
        new_secret(run, secret);
        run->tables[i] = lq_table_new(secret, 1);
    }
    for (uint64_t op = 0; op < n_ops; op++) {
        step(run, op);
        if (op == raised_at || op == raised_at + HISTORY / 4) {
            raise(run, op == raised_at ? 2 : 3);
        }
    }
    lq_table_free(run->tables[0]);
    while (!lq_table_free_part(run->tables[1], 3)) {
    }
    sim_model_done(&run->draw.model);
}

static void tell(const struct run *run, uint64_t n_ops)
{
    printf("%llu commands, %llu of them left several holders; outcomes by kind:",
           (unsigned long long)n_ops, (unsigned long long)run->n_crowded);
    for (size_t kind = 1; kind <= LQ_OUTCOME_UNCHANGED; kind++) {
        printf(" %llu", (unsigned long long)run->seen[kind]);
    }
    for (size_t i = 0; i < N_CAPS; i++) {
        printf("; busy for %s: %llu", cap_names[i], (unsigned long long)run->caps_hit[i]);
    }
    printf("\n");
}

START_TEST(equals_its_model)
{
    uint64_t n_ops = lq_test_number("LQ_OPS", OPS_DEFAULT), seed = lq_test_seed();
    static struct run run;
    lq_outcomes_init(&run.outcomes[0]);
    lq_outcomes_init(&run.outcomes[1]);
    for (uint64_t done = 0; done < n_ops; done += HISTORY) {
        table_draw_init(&run.draw, seed + done);
        live(&run, n_ops - done < HISTORY ? n_ops - done : HISTORY);
    }
    tell(&run, n_ops);
    for (size_t kind = 1; kind <= LQ_OUTCOME_UNCHANGED && n_ops >= OPS_DEFAULT / 10; kind++) {
        ck_assert_msg(run.seen[kind] > 0, "outcome %zu was never met", kind);
    }
    for (size_t i = 0; i < N_CAPS && n_ops >= OPS_DEFAULT / 10; i++) {
        ck_assert_msg(run.caps_hit[i] > 0, "the cap on %s was never met", cap_names[i]);
    }
    lq_outcomes_done(&run.outcomes[0]);
    lq_outcomes_done(&run.outcomes[1]);
}
END_TEST

static Suite *table_model_suite(void)
{
    Suite *suite = suite_create("table_model");
    TCase *tcase = tcase_create("model");
    tcase_set_timeout(tcase, 0); /* as long as LQ_OPS asks for */
    tcase_add_test(tcase, equals_its_model);
    suite_add_tcase(suite, tcase);
    return suite;
}

int main(void)
{
    (void)lq_test_seed();
    return lq_test_run(table_model_suite());
}
