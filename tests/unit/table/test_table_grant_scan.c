/* Scans for grants in small steps while the table changes. */
#include "lq_grant_scan.h"
#include "lq_test.h"
#include "table_fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define GRANTS_MAX 4096

/* Every grant so far, indexed by token. */
static struct grant {
    char key[16];
    const char *name;
    unsigned visits;
} grants[GRANTS_MAX];

static void setup(void)
{
    setup_table();
    memset(grants, 0, sizeof grants);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

static uint64_t last_token(void)
{
    return lq_table_counts(rig.table).last_token;
}

static void acquire(const char *name, const char *key, unsigned limit)
{
    uint64_t before = last_token();
    char script[80];
    (void)snprintf(rig.name, sizeof rig.name, "%s", name);
    (void)snprintf(script, sizeof script, "S 1 0 900000 %u 1 %s", limit, key);
    (void)lq_table_rig_do(&rig, script);
    if (last_token() > before) {
        ck_assert_uint_lt(last_token(), GRANTS_MAX);
        grants[last_token()].name = name;
        (void)snprintf(grants[last_token()].key, sizeof grants->key, "%s", key);
    }
}

static void release(uint64_t token)
{
    char script[80];
    (void)snprintf(script, sizeof script, "G 1 %" PRIu64 " %s", token, grants[token].key);
    (void)lq_table_rig_do(&rig, script);
}

static bool is_held(uint64_t token)
{
    const char *key = grants[token].key;
    return lq_table_grant(rig.table, (const uint8_t *)key, strlen(key), token,
                          &(struct lq_holder){0});
}

static bool count_visit(void *context, const struct lq_grant_match *match)
{
    ck_assert_mem_eq(match->key, grants[match->holder.token].key, match->key_len);
    grants[match->holder.token].visits++;
    return context == NULL || lq_rand_below(context, 4) != 0;
}

static struct lq_grant_scan scan_of(const char *prefix, const char *holder)
{
    struct lq_grant_scan scan = {.id = 1, .visit = count_visit};
    scan.filter.max_token = last_token();
    scan.filter.prefix_len = strlen(prefix);
    scan.filter.holder_len = strlen(holder);
    memcpy(scan.filter.prefix, prefix, scan.filter.prefix_len);
    memcpy(scan.filter.holder, holder, scan.filter.holder_len);
    return scan;
}

/* Runs a whole scan, and returns the number of visits of each grant as a string of digits. */
static const char *visits_of(struct lq_grant_scan scan)
{
    static char text[16];
    ck_assert(lq_grant_scan_step(rig.table, &scan, 100));
    for (uint64_t token = 1; token <= last_token(); token++) {
        text[token - 1] = (char)('0' + grants[token].visits);
        grants[token].visits = 0;
    }
    text[last_token()] = '\0';
    return text;
}

LQ_TEST(a_holder_is_an_identity_or_a_whole_name)
{
    static const char *const names[] = {"10.0.0.1",      "10.0.0.1 job",      "10.0.0.1 job 2",
                                        "10.0.0.12 job", "10.0.0.9 10.0.0.1", ""};
    struct lq_grant_scan first_only;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        acquire(names[i], "shared", 9);
    }
    acquire("10.0.0.1 job", "own", 1);
    ck_assert_str_eq(visits_of(scan_of("", "")), "1111111");
    ck_assert_str_eq(visits_of(scan_of("", "10.0.0.1")), "1110001");
    ck_assert_str_eq(visits_of(scan_of("sh", "10.0.0.1")), "1110000");
    ck_assert_str_eq(visits_of(scan_of("", "10.0.0.1 job")), "0100001");
    ck_assert_str_eq(visits_of(scan_of("", "10.0.0.")), "0000000");
    ck_assert_str_eq(visits_of(scan_of("", "job")), "0000000");
    ck_assert_str_eq(visits_of(scan_of("owner", "")), "0000000");
    first_only = scan_of("", "10.0.0.1");
    first_only.filter.is_one_per_key = true;
    ck_assert_str_eq(visits_of(first_only), "1000001");
}

static void change(struct lq_rand *rand)
{
    char key[16];
    uint64_t n = lq_rand_below(rand, 2) == 0 ? lq_rand_below(rand, 4) : lq_rand_below(rand, 60);
    (void)snprintf(key, sizeof key, "%c%" PRIu64, n % 2 == 0 ? 'a' : 'b', n);
    if (last_token() > 0 && lq_rand_below(rand, 3) == 0) {
        release(1 + lq_rand_below(rand, last_token()));
    } else {
        acquire(lq_rand_below(rand, 3) == 0 ? "other" : "leaky job", key, n < 4 ? 999 : 1);
    }
}

LQ_LOOP_TEST(each_lasting_grant_is_visited_once_and_no_later_grant, 0, 20)
{
    struct lq_rand rand = {lq_test_seed() + (uint64_t)_i};
    struct lq_grant_scan scan;
    unsigned steps = 0;
    while (last_token() < 150) {
        change(&rand);
    }
    scan = scan_of("a", "leaky");
    scan.context = &rand;
    while (!lq_grant_scan_step(rig.table, &scan, 1 + lq_rand_below(&rand, 6))) {
        ck_assert_uint_lt(++steps, 2000);
        change(&rand);
        if (scan.next.grant_token != 0 && lq_rand_below(&rand, 8) == 0) {
            release(scan.next.grant_token); /* the holder at the cursor leaves */
        }
        scan.id += lq_rand_below(&rand, 8) == 0; /* a new request continues from the cursor */
    }
    for (uint64_t token = 1; token <= last_token(); token++) {
        const struct grant *grant = &grants[token];
        bool matches =
            token <= scan.filter.max_token && grant->key[0] == 'a' && grant->name[0] == 'l';
        ck_assert_uint_le(grant->visits, matches);
        ck_assert_uint_ge(grant->visits, matches && is_held(token));
    }
}

/* The scan passes 300 locks that stay, and then 300 locks and 300 shared holders that are released
 * after each step. No step may examine more than its budget, or start again from the first lock. */
LQ_TEST(releasing_the_matches_causes_no_rescan)
{
    struct lq_grant_scan scan;
    uint64_t released = 300;
    for (unsigned i = 0; i < 900; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%c%u", i < 300 ? 'a' : 'b', i < 600 ? i : 0);
        acquire("leaky", key, i < 600 ? 1 : 999);
    }
    scan = scan_of("b", "");
    for (unsigned step = 1; step <= 90; step++) {
        ck_assert_int_eq(lq_grant_scan_step(rig.table, &scan, 10), step == 90);
        while (grants[released + 1].visits == 1) {
            release(++released);
        }
        ck_assert_uint_eq(released, step <= 30 ? 300 : 10 * step);
        scan.id++;
    }
}
