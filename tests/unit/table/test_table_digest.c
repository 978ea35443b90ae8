/* Tests of the state digest: it depends on every field of the state, and on nothing else.
 * test_table_released_levels.c pins its values. The fixture, and tests/sim/test_table_model.c, also
 * check after each command that the incremental digest equals the recomputed digest. */
#include "lq_test.h"
#include "support/table_rig.h"

#include <stdio.h>

/* Returns the digest after running a script at `time_ms`. */
static uint64_t digest_at(uint64_t time_ms, const char *script)
{
    struct lq_table_rig rig;
    uint64_t digest;
    lq_table_rig_init(&rig, LQ_LEVEL_MAX);
    rig.stamp.time_ms = time_ms;
    (void)lq_table_rig_do(&rig, script);
    digest = lq_table_digest(rig.table);
    ck_assert_uint_eq(digest, lq_table_digest_recomputed(rig.table));
    lq_table_rig_done(&rig);
    return digest;
}

#define BASE "A 1 0 5 7 key; A 1 9 6 8 key; A 2 9 7 9 key; A 1 9 8 10 key"

/* Each of these scripts yields a state that differs from that of BASE in one respect, which the
 * script's comment names. */
static const char *const others[] = {
    "",
    "A 1 0 5 7 kez; A 1 9 6 8 kez; A 2 9 7 9 kez; A 1 9 8 10 kez", /* different key */
    "A 1 0 5 1 key; A 1 9 6 8 key; A 2 9 7 9 key; A 1 9 8 10 key", /* holder's owner ID */
    "A 1 0 4 7 key; A 1 9 6 8 key; A 2 9 7 9 key; A 1 9 8 10 key", /* holder's lease */
    "A 1 0 5 7 key; A 1 9 6 1 key; A 2 9 7 9 key; A 1 9 8 10 key", /* a waiter's owner ID */
    "A 1 0 5 7 key; A 1 9 5 8 key; A 2 9 7 9 key; A 1 9 8 10 key", /* waiter's lease */
    "A 1 0 5 7 key; A 2 9 7 9 key; A 1 9 6 8 key; A 1 9 8 10 key", /* first two waiters swapped */
    "A 1 0 5 7 key; A 1 9 6 8 key; A 1 9 8 10 key; A 2 9 7 9 key", /* last two waiters swapped */
    "A 2 0 5 7 key; A 1 9 6 8 key; A 2 9 7 9 key; A 1 9 8 10 key", /* holder on another node */
    "A 1 0 5 7 key; A 1 9 6 8 key; A 2 9 7 9 key",                 /* number of waiters */
    BASE "; A 1 0 5 9 key",                                        /* one more command */
    BASE "; A 1 0 5 9 j; R 1 2 j",                                 /* higher last issued token */
    BASE "; O 3",                                                  /* node 3 may submit commands */
    BASE "; Q 3; O 3; Q 3",                                        /* node 3 may no longer submit */
    BASE "; O 3.2",                                                /* node 3 in its second run */
    BASE "; O 3; O 4; A 3 0 5 9 key; A 4 0 5 9 key; A 3 0 5 9 key", /* per-node sequence numbers */
    BASE "; O 3; O 4; A 3 0 5 9 key; A 4 0 5 9 key; A 4 0 5 9 key",
    BASE "; K 1 6 1 key", /* a renewed lease */
};

LQ_FIXTURE(.timeout_s = 60);

LQ_TEST(distinguishes_states)
{
    uint64_t digests[sizeof others / sizeof *others + 2];
    size_t n = 0;
    digests[n++] = digest_at(1000, BASE);
    digests[n++] = digest_at(1001, BASE);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        digests[n++] = digest_at(1000, others[i]);
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < i; j++) {
            ck_assert_msg(digests[i] != digests[j], "states %zu and %zu have the same digest", i,
                          j);
        }
    }
}

/* Scripts whose resulting states differ in names, milliseconds and holder limits. */
static const char *const terms[] = {
    "I a; S 1 0 5000 1 7 key; S 1 9 5000 1 8 key",
    "I b; S 1 0 5000 1 7 key; I a; S 1 9 5000 1 8 key", /* name of the holder */
    "I -; S 1 0 5000 1 7 key; I a; S 1 9 5000 1 8 key", /* holder without a name */
    "I a; S 1 0 5000 1 7 key; I b; S 1 9 5000 1 8 key", /* name of a waiter */
    "I a; S 1 0 5001 1 7 key; S 1 9 5000 1 8 key",      /* lease of the holder */
    "I a; S 1 0 5000 1 7 key; S 1 9 5001 1 8 key",      /* lease of a waiter */
    "I a; S 1 0 5000 1 7 key; S 1 9 5000 2 8 key",      /* a waiter's semaphore limit */
    "I a; S 1 0 5000 2 7 key; S 1 9 5000 1 8 key",      /* the holder's semaphore limit */
    "I a; S 1 0 5000 3 7 key; S 1 9 5000 1 8 key",
    "I a; S 1 0 5000 3 7 key; S 1 0 5000 3 8 key",            /* one more holder */
    "S 1 0 5000 3 6 key; I a; S 1 0 5000 3 7 key; R 1 1 key", /* token of the first holder */
    "S 1 0 5000 3 6 j; I a; S 1 0 5000 3 7 key; R 1 1 j",
};

LQ_TEST(distinguishes_names_leases_and_limits)
{
    const size_t n = sizeof terms / sizeof *terms;
    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < i; j++) {
            ck_assert_msg(digest_at(1000, terms[i]) != digest_at(1000, terms[j]),
                          "states %zu and %zu have the same digest", i, j);
        }
    }
}

LQ_TEST(distinguishes_the_pools_of_waiters)
{
    ck_assert_uint_ne(digest_at(1000, "A 1 0 5 7 k; T 1 a1 9 2 #5 k"),
                      digest_at(1000, "A 1 0 5 7 k; T 1 a1 9 2 #6 k"));
}

/* Different command sequences that lead to the same state have the same digest. The count of
 * arrivals is part of the state, so both sequences of a pair queue equally many waiters. */
LQ_TEST(does_not_depend_on_command_history)
{
    ck_assert_uint_eq(digest_at(1000, "O 4; O 3; O 5"), digest_at(1000, "O 5; O 3; O 4"));
    ck_assert_uint_eq(digest_at(1000, "O 3; Q 3; O 3.2"), digest_at(1000, "O 3.2"));
    ck_assert_uint_eq(digest_at(1000, "A 1 0 5 7 k; A 1 9 5 8 k; C 1 2"),
                      digest_at(1000, "A 1 0 5 7 k; A 1 9 6 9 k; C 1 2"));
    ck_assert_uint_eq(digest_at(1000, "A 1 0 5 7 k; A 1 9 5 8 k; A 2 9 5 9 k; A 1 9 5 9 k; C 1 2"),
                      digest_at(1000, "A 1 0 5 7 k; A 1 9 6 9 k; A 2 9 5 9 k; A 1 9 5 9 k; C 1 2"));
    ck_assert_uint_eq(digest_at(1000, "A 1 0 5 7 k; A 1 9 5 8 k; A 2 9 5 9 k; C 1 2"),
                      digest_at(1000, "A 1 0 5 7 k; A 1 9 5 8 k; C 1 2; A 2 9 5 9 k"));
}

/* A refused command changes only the submitting node's sequence number. These commands change
 * nothing at all:
 * - a command that is skipped as a duplicate or as out of sequence
 * - an EXPIRE for a grant that has not expired or does not exist */
LQ_TEST(ineffective_commands_change_at_most_the_sequence_number)
{
    ck_assert_uint_eq(digest_at(1000, BASE), digest_at(1000, BASE "; X 1 key; X 9 key; X 1 j"));
    ck_assert_uint_eq(digest_at(1000, BASE), digest_at(1000, BASE "; A 1/1 0 5 7 k; R 3/1 1 key"));
    ck_assert_uint_eq(digest_at(1000, BASE "; R 1 9 key"), digest_at(1000, BASE "; K 1 5 1 key"));
}

/* Uses enough keys to resize the hash maps, and two secrets that give the maps different orders. */
LQ_TEST(does_not_depend_on_secret_or_map)
{
    uint64_t digests[2];
    for (int which = 0; which < 2; which++) {
        const uint8_t secret[16] = {(uint8_t)(which * 77 + 1)};
        struct lq_table *table = lq_table_new(secret, 1);
        struct lq_stamp stamp = {.time_ms = 5, .limits = lq_table_rig_no_limits()};
        struct lq_outcomes outcomes;
        struct lq_command command = {.type = LQ_COMMAND_ORIGIN_OPEN,
                                     .origin = {.node = 7, .incarnation = 3}};
        lq_table_rig_raise(table, LQ_LEVEL_MAX);
        lq_outcomes_init(&outcomes);
        lq_table_apply(table, &command, &stamp, &outcomes);
        for (int i = 0; i < 3000; i++) {
            char key[16];
            int len = snprintf(key, sizeof key, "%d", i * 7919 % 1000);
            command = (struct lq_command){.type = LQ_COMMAND_ACQUIRE,
                                          .limit = 1,
                                          .wait_ms = 9000,
                                          .lease_ms = 5000,
                                          .key_len = (uint16_t)len,
                                          .origin = command.origin,
                                          .seq = command.seq + 1,
                                          .owner = (uint64_t)i,
                                          .key = (const uint8_t *)key};
            lq_table_apply(table, &command, &stamp, &outcomes);
        }
        digests[which] = lq_table_digest(table);
        ck_assert_uint_eq(digests[which], lq_table_digest_recomputed(table));
        lq_outcomes_done(&outcomes);
        lq_table_free(table);
    }
    ck_assert_uint_eq(digests[0], digests[1]);
}
