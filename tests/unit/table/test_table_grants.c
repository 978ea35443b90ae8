/* Tests of what the grant of an exclusive lock has: a lease in milliseconds that max_lease limits,
 * the holder's name, the time of the grant, and a token. */
#include "lq_test.h"
#include "support/table_fixture.h"

#include <stdio.h>
#include <string.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

static struct lq_holder holder(const char *key)
{
    struct lq_holder is;
    ck_assert(lq_table_holder(rig.table, (const uint8_t *)key, strlen(key), 0, &is));
    return is;
}

static void assert_name(const char *key, const char *name)
{
    struct lq_holder is = holder(key);
    ck_assert_uint_eq(is.name_len, strlen(name));
    ck_assert(is.name_len == 0 || memcmp(is.name, name, is.name_len) == 0);
}

static uint64_t size(void)
{
    return lq_table_counts(rig.table).state_bytes;
}

LQ_TEST(leases_are_rounded_up)
{
    DO("S 1 0 1001 1 1 a", "1/1 granted 1");
    ck_assert_uint_eq(rig.outcomes.items[0].lease_ms, 1008);
    ck_assert_uint_eq(holder("a").end_ms, 1000 + 1008 + 1);
    DO("L 1 255000 1 a", "1/2 renewed");
    ck_assert_uint_eq(rig.outcomes.items[0].lease_ms, 255000);
    DO("L 1 86400000 1 a", "1/3 renewed");
    ck_assert_uint_eq(rig.outcomes.items[0].lease_ms, 87031808);
    AFTER(50, "L 1 0 1 a", "1/4 renewed"); /* lease 0 reuses the current duration */
    ck_assert_uint_eq(rig.outcomes.items[0].lease_ms, 87031808);
    ck_assert_uint_eq(holder("a").end_ms, 1050 + 87031808 + 1);
    ck_assert_uint_eq(holder("a").granted_ms, 1000);
}

LQ_TEST(max_lease_is_enforced)
{
    rig.stamp.limits.lease_ms = 60001;
    DO("S 1 0 60002 1 1 a; S 1 0 60001 1 1 a; S 1 0 60002 1 1 a; S 1 9 60002 1 1 a",
       "1/1 too long; 1/2 granted 1; 1/3 too long; 1/4 too long");
    DO("L 1 60002 1 a; L 1 60002 9 a; L 1 60000 1 a", "1/5 too long; 1/6 too long; 1/7 renewed");
    rig.stamp.limits.lease_ms = 30000;
    /* A renewal with lease 0 reuses the lock's current lease duration, which is now too long. */
    DO("L 1 0 1 a; L 1 60000 1 a; L 1 30000 1 a; L 1 0 1 a",
       "1/8 too long; 1/9 too long; 1/10 renewed; 1/11 renewed");
}

LQ_TEST(holder_name_is_fixed_at_acquire_time)
{
    DO("I web-1; A 1 0 5 1 a; I web-2; A 1 9 5 1 a; I web-3; K 1 5 1 a; A 1 0 5 1 b",
       "1/1 granted 1; 1/2 queued; 1/3 renewed; 1/4 granted 2");
    assert_name("a", "web-1");
    assert_name("b", "web-3");
    DO("I -; R 1 1 a; A 1 0 5 1 c", "1/5 released; 1/2 granted 3; 1/6 granted 4");
    assert_name("a", "web-2");
    assert_name("c", "");
}

LQ_TEST(a_name_counts_once_toward_the_state_size)
{
    uint64_t plain_bytes = LQ_LOCK_BYTES + 1, name_bytes = LQ_NAME_BYTES + 5;
    DO("I web-1; A 1 0 5 1 a; A 1 0 5 1 b", "1/1 granted 1; 1/2 granted 2");
    ck_assert_uint_eq(size(), 2 * plain_bytes + name_bytes);
    DO("A 1 9 5 1 b; R 1 2 b; R 1 1 a", "1/3 queued; 1/4 released; 1/3 granted 3; 1/5 released");
    ck_assert_uint_eq(size(), plain_bytes + name_bytes);
    DO("R 1 3 b", "1/6 released");
    ck_assert_uint_eq(size(), 0);
    rig.stamp.limits.state_bytes = 2 * plain_bytes + name_bytes;
    DO("A 1 0 5 1 a; I web-2; A 1 0 5 1 b; I web-1; A 1 0 5 1 b",
       "1/7 granted 4; 1/8 busy; 1/9 granted 5");
}

/* Interns many names, some of which stay referenced while others are released. */
LQ_TEST(many_names)
{
    char script[64];
    for (unsigned i = 0; i < 3000; i++) {
        (void)snprintf(script, sizeof script, "I client-%u; A 1 0 5 1 %u", i * 7 % 1000, i);
        (void)lq_table_rig_do(&rig, script);
        if (i % 3 > 0) {
            (void)snprintf(script, sizeof script, "R 1 %u %u", i + 1, i);
            (void)lq_table_rig_do(&rig, script);
        }
    }
    for (unsigned i = 0; i < 3000; i += 3) {
        char key[16], name[32];
        (void)snprintf(key, sizeof key, "%u", i);
        (void)snprintf(name, sizeof name, "client-%u", i * 7 % 1000);
        assert_name(key, name);
    }
    for (unsigned i = 0; i < 3000; i += 3) {
        (void)snprintf(script, sizeof script, "R 1 %u %u", i + 1, i);
        (void)lq_table_rig_do(&rig, script);
    }
    ck_assert_uint_eq(size(), 0);
}

LQ_TEST(a_level_entry_never_lowers_the_tokens)
{
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = LQ_LEVEL_MAX, .token = 100});
    DO("A 1 0 5 1 a", "1/1 granted 101");
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = LQ_LEVEL_MAX, .token = 7});
    DO("A 1 0 5 1 b", "1/2 granted 102");
}

LQ_TEST(tokens_keep_increasing_after_disaster_recovery)
{
    DO("A 1 0 5 1 a", "1/1 granted 1");
    lq_table_disaster_recovery(rig.table, 10, 5);
    DO("O 3; A 3 0 5 1 b", "3/0 opened; 3/1 granted 12");
    lq_table_disaster_recovery(rig.table, 10, 1000);
    DO("O 4; A 4 0 5 1 c", "4/0 opened; 4/1 granted 1001");
}
