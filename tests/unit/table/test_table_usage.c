/* Tests of the usage per identity: what counts toward it, and the query for the largest users. */
#include "lq_identity_usage.h"
#include "lq_test.h"
#include "support/table_fixture.h"

#include <stdio.h>
#include <string.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

/* Runs a script as the client `name`, which may contain spaces. */
static const char *run_as(const char *name, const char *script)
{
    (void)snprintf(rig.name, sizeof rig.name, "%s", name);
    return lq_table_rig_do(&rig, script);
}

/* Returns the `max` largest users as "name=locks name=locks". */
static const char *top(size_t max)
{
    static char text[256];
    struct lq_identity_usage users[8];
    size_t n = lq_table_top_identities(rig.table, users, max), len = 0;
    text[0] = '\0';
    for (size_t i = 0; i < n; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s=%u", i == 0 ? "" : " ",
                                users[i].name_len, users[i].name, (unsigned)users[i].locks);
    }
    return text;
}

static uint64_t locks_of(const char *identity)
{
    return lq_table_identity_locks(rig.table, (const uint8_t *)identity, strlen(identity));
}

/* Acquires `n` new keys as `name`, without the fixture's digest check, which is linear. */
static void acquire_many(const char *name, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char key[32];
        struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                     .origin = {1, 1},
                                     .seq = ++rig.seqs[1],
                                     .lease_ms = 5000,
                                     .limit = 1,
                                     .name = (const uint8_t *)name,
                                     .name_len = (uint8_t)strlen(name),
                                     .key = (const uint8_t *)key};
        command.key_len = (uint16_t)snprintf(key, sizeof key, "%u", (unsigned)command.seq);
        rig.outcomes.count = 0;
        lq_table_apply(rig.table, &command, &rig.stamp, &rig.outcomes);
        ck_assert_uint_eq(rig.outcomes.items[0].kind, LQ_OUTCOME_GRANTED);
    }
}

LQ_TEST(holders_and_waiters_count_for_the_first_word_of_the_name)
{
    (void)run_as("web pid 1", "A 1 0 5 1 a; S 1 0 5000 3 2 b; S 1 0 5000 3 3 b");
    (void)run_as("web pid 2", "A 1 9 5 4 a");
    (void)run_as("web2", "A 2 9 5 1 a");
    (void)run_as("", "A 2 0 5 2 c");
    ck_assert_str_eq(top(8), "web=4 web2=1");
    ck_assert_uint_eq(locks_of("web"), 4);
    ck_assert_uint_eq(locks_of("we"), 0);
    ck_assert_uint_eq(lq_table_identity_count(rig.table), 2);
}

LQ_TEST(every_way_of_leaving_lowers_the_usage)
{
    (void)run_as("a", "A 1 0 5 1 x; A 1 0 5 2 y; A 1 0 5 3 z; A 1 9 5 4 x; A 2 9 5 1 x");
    (void)run_as("b", "A 1 9 5 5 y; A 1 0 5 6 y");
    ck_assert_str_eq(top(8), "a=5 b=1");
    (void)run_as("b", "C 1 4");
    ck_assert_str_eq(top(8), "a=4 b=1");
    (void)run_as("b", "Q 2");
    ck_assert_str_eq(top(8), "a=3 b=1");
    (void)run_as("b", "R 1 2 y"); /* the waiter becomes the holder and still counts once */
    ck_assert_str_eq(top(8), "a=2 b=1");
    (void)run_as("b", "F 1 x");
    ck_assert_str_eq(top(8), "a=1 b=1");
    (void)lq_table_rig_after(&rig, 6000, "X 3 z; X 4 y");
    ck_assert_str_eq(top(8), "");
    ck_assert_uint_eq(lq_table_identity_count(rig.table), 0);
}

LQ_TEST(the_largest_users_come_first)
{
    acquire_many("four", 4);
    acquire_many("seven", 7);
    acquire_many("fourth", 4);
    acquire_many("one", 1);
    acquire_many("eight", 8);
    ck_assert_str_eq(top(8), "eight=8 seven=7 four=4 fourth=4 one=1");
    ck_assert_str_eq(top(2), "eight=8 seven=7");
    ck_assert_str_eq(top(0), "");
}

LQ_TEST(a_large_user_is_found_among_more_identities_than_the_query_examines)
{
    char name[32];
    for (size_t i = 0; i < 3 * (size_t)LQ_RANKING_SCAN_MAX; i++) {
        (void)snprintf(name, sizeof name, "host%05zu", i);
        acquire_many(name, 1);
    }
    acquire_many("large", 2);
    /* This identity would rank second by its name, but the query stops before it. */
    acquire_many("a", 1);
    ck_assert_str_eq(top(2), "large=2 host00000=1");
    ck_assert_uint_eq(lq_table_identity_count(rig.table), 3 * LQ_RANKING_SCAN_MAX + 2);
}
