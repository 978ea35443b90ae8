/* Tests the lock quota and the connection quota as clients see them, and the reasons for BUSY. */
#include "lq_limits.h"
#include "lq_session_quota.h"
#include "lq_test.h"
#include "support/session_frame_notation.h"

#include <string.h>

static struct lq_rig *rig;
static struct lq_rig_options options;
static char refused[64]; /* the identity that was last reported to `on_quota` */

static const uint8_t overrides[] = "\3low\0\0\0\1"
                                   "\4free\0\0\0\0";

static const struct lq_quota two = {
    .limit = 2, .overrides = overrides, .overrides_len = sizeof overrides - 1};

static void on_quota(void *context, enum lq_quota_kind kind, const uint8_t *identity, size_t len)
{
    (void)context;
    (void)kind;
    memcpy(refused, identity, len);
    refused[len] = '\0';
}

static void setup(void)
{
    options = lq_rig_defaults();
    options.hub.on_quota = on_quota;
    refused[0] = '\0';
}

static void teardown(void)
{
    lq_rig_free(rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static struct lq_rig_client *connect_as(const char *identity, bool is_within_quota)
{
    struct lq_rig_client *client = lq_rig_connect(rig);
    lq_session_set_client(client->session, identity);
    ck_assert_int_eq(lq_session_check_quota(client->session), is_within_quota);
    return client;
}

static const char *exchange(struct lq_rig_client *client, const char *requests)
{
    lq_rig_send_text(client, "%s", requests);
    lq_rig_run_until_idle(rig);
    return lq_rig_recv_text(client);
}

#define EXCHANGE(client, requests, responses)                                                      \
    ck_assert_str_eq(exchange(client, requests), responses)

static uint64_t refusals(enum lq_quota_kind kind)
{
    return lq_hub_counters(rig->hub).over_quota[kind];
}

/* ---- The lock quota. */

LQ_TEST(holders_and_waiters_of_all_connections_share_the_quota)
{
    struct lq_rig_client *first, *second;
    options.local.limits.lock_quota = two;
    rig = lq_rig_new(&options);
    first = connect_as("web", true);
    second = connect_as("web", true);
    EXCHANGE(first, "A 0 9 1 k", "A 1 1 k");
    EXCHANGE(second, "I free; A 9 9 2 k", ""); /* the self-reported name changes nothing */
    EXCHANGE(second, "A 0 9 3 j; A 9 9 4 k; A 0 9 5 k", "B 3 j; B 4 k; T 5 k");
    ck_assert_uint_eq(refusals(LQ_QUOTA_LOCKS), 2);
    ck_assert_str_eq(refused, "web");
    EXCHANGE(connect_as("other", true), "A 0 9 1 j", "A 2 1 j");
    /* Renewals, releases and grants to waiters proceed at the quota. */
    EXCHANGE(first, "K 9 1 k; R 1 k", "K 1 k; R 1 k");
    EXCHANGE(second, "A 0 9 6 i; A 0 9 7 h", "A 3 2 k; A 4 6 i; B 7 h");
}

LQ_TEST(overrides_lower_and_lift_the_lock_quota)
{
    options.local.limits.lock_quota = two;
    rig = lq_rig_new(&options);
    EXCHANGE(connect_as("low", true), "S 0 9000 5 1 k; S 0 9000 5 2 k", "A 1 1 k; B 2 k");
    EXCHANGE(connect_as("free", true), "A 0 9 1 a; A 0 9 2 b; A 0 9 3 c",
             "A 2 1 a; A 3 2 b; A 4 3 c");
}

LQ_TEST(an_expired_lock_stops_counting_before_the_next_sweep)
{
    struct lq_rig_client *client;
    options.local.limits.lock_quota = two;
    options.local.sweep_ms = 60000;
    rig = lq_rig_new(&options);
    client = connect_as("low", true);
    EXCHANGE(client, "A 0 1 1 k; A 0 1 2 j", "A 1 1 k; B 2 j");
    lq_rig_advance(rig, 1100);
    EXCHANGE(client, "A 0 1 3 j", "A 2 3 j");
}

/* Each row lowers one limit so that it refuses the last of these acquires. */
static const struct {
    struct lq_table_limits limits;
    uint64_t requests_max;
    const char *last, *busy, *failed;
} causes[] = {
    {{9, 9, 9, 9999, 0, {.limit = 2}}, 9, "A 0 9 3 j", "B 3 j", "F A 7 3 j"},
    {{1, 9, 9, 9999, 0, {0}}, 9, "A 0 9 3 j", "B 3 j", "F A 8 3 j"},
    {{9, 1, 9, 9999, 0, {0}}, 9, "A 9 9 3 k", "B 3 k", "F A 9 3 k"},
    {{9, 9, 1, 9999, 0, {0}}, 9, "S 9000 9000 1 3 k", "B 3 k", "F S 10 3 k"},
    {{9, 9, 9, 800, 0, {0}}, 9, "A 0 9 3 j", "B 3 j", "F A 11 3 j"},
    {{9, 9, 9, 9999, 0, {0}}, 1, "A 0 9 3 j", "B 3 j", "F A 12 3 j"},
};

LQ_TABLE_TEST(only_a_level_3_client_learns_the_limit, causes)
{
    struct lq_rig_client *client;
    options.local.limits = causes[_i].limits;
    options.hub.requests_max = causes[_i].requests_max;
    rig = lq_rig_new(&options);
    client = connect_as("web", true);
    (void)exchange(client, "P probe");
    EXCHANGE(client, "A 0 9 1 k", "A 1 1 k");
    EXCHANGE(client, "A 9 9 2 k", "");
    EXCHANGE(client, causes[_i].last, causes[_i].busy);
    (void)exchange(client, "P probe3");
    EXCHANGE(client, causes[_i].last, causes[_i].failed);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).busy, 2);
    ck_assert_uint_eq(refusals(LQ_QUOTA_LOCKS), _i == 0 ? 2 : 0);
}

/* Starts `n` watches, and returns how many the server has accepted. */
static uint64_t start_watches(struct lq_rig_client *client, unsigned n)
{
    uint64_t before = lq_hub_counters(rig->hub).watches;
    for (unsigned id = 1; id <= n; id++) {
        lq_rig_send_text(client, "O %u %u k", id % 2, id);
        lq_rig_run_until_idle(rig);
        (void)lq_rig_recv_text(client);
    }
    return lq_hub_counters(rig->hub).watches - before;
}

LQ_TEST(the_lock_quota_bounds_the_watches_of_all_connections)
{
    const unsigned many = LQ_WATCHES_BEYOND_QUOTA + 9;
    struct lq_rig_client *first, *second;
    options.hub.lock_quota = two;
    rig = lq_rig_new(&options);
    first = connect_as("web", true);
    second = connect_as("web", true);
    ck_assert_uint_eq(start_watches(first, 3), 3);
    ck_assert_uint_eq(start_watches(second, many), LQ_WATCHES_BEYOND_QUOTA + 2 * 2 - 3);
    EXCHANGE(first, "O 0 4 k; O 2 5 k", "F O 13 4 k; O 5 0 '' '' k");
    EXCHANGE(first, "U 1 k; O 0 4 k", "O 4 0 '' '' k");
    ck_assert_uint_eq(start_watches(connect_as("low", true), many), LQ_WATCHES_BEYOND_QUOTA + 2);
    ck_assert_uint_eq(start_watches(connect_as("free", true), many), many);
    lq_rig_break(first);
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(start_watches(connect_as("web", true), 9), 3);
}

/* ---- The connection quota. */

static const struct {
    const char *requests, *responses;
} excess[] = {
    {"P probe3; P probe; A 0 9 1 j", "E 12"},
    {"P probe; P probe3; A 0 9 1 j", ""},
    {"A 0 9 1 j; A 0 9 2 i", "B 1 j"},
    {"R 1 k", ""},
};

LQ_TABLE_TEST(an_excess_connection_executes_nothing, excess)
{
    struct lq_rig_client *client;
    options.hub.connection_quota = two;
    rig = lq_rig_new(&options);
    EXCHANGE(connect_as("low", true), "A 0 9 1 k", "A 1 1 k");
    client = connect_as("low", false);
    EXCHANGE(client, excess[_i].requests, excess[_i].responses);
    ck_assert_int_eq(client->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 1);
    ck_assert_uint_eq(refusals(LQ_QUOTA_CONNECTIONS), 1);
    ck_assert_str_eq(refused, "low");
}

LQ_TEST(only_open_connections_within_the_quota_count)
{
    const struct lq_ranked *top[LQ_RANKING_TOP_MAX];
    struct lq_rig_client *first, *third;
    options.hub.connection_quota = two;
    rig = lq_rig_new(&options);
    first = connect_as("web", true);
    (void)connect_as("web", true);
    third = connect_as("web", false);
    lq_rig_break(first);
    (void)connect_as("web", true);
    lq_rig_break(third);
    (void)connect_as("web", false);
    for (int i = 0; i < 3; i++) {
        (void)connect_as("free", true);
    }
    ck_assert_uint_eq(lq_hub_top_identities(rig->hub, top, 9), 2);
    ck_assert_mem_eq(top[0]->name, "free", 4);
    ck_assert_uint_eq(top[0]->count, 3);
    ck_assert_uint_eq(top[1]->count, 2);
}
