/* Tests revocations: their subjects, their sets, and the bytes that logs and snapshots store. */
#include "lq_revocation.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define HEX_32 "00112233445566778899aabbccddeeff"

/* These vectors are stored formats, and must never change. */
#define BILLING                                                                                    \
    "\x00\x00\x01\xa3\x18\x5c\x50\x00\x01\x07"                                                     \
    "billing\x03ops\x04gone"
#define SAM "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03sam\x00\x00"
static const uint8_t golden_entry[] = "\x01" BILLING;
static const uint8_t golden_set[] = "\x00\x02" BILLING SAM;

static const struct lq_revocation_change billing = {.action = LQ_REVOCATION_ADD,
                                                    .revocation = {.at_ms = UINT64_C(1800000000000),
                                                                   .covers_peers = true,
                                                                   .subject = "billing",
                                                                   .by = "ops",
                                                                   .reason = "gone"}};

static struct lq_revocations set;
static struct lq_buffer bytes;

static void tear_down(void)
{
    lq_revocations_done(&set);
    lq_buffer_done(&bytes);
}

LQ_FIXTURE(.teardown = tear_down);

static struct lq_revocation_change change_of(enum lq_revocation_action action, const char *subject)
{
    struct lq_revocation_change change = {.action = action};
    (void)snprintf(change.revocation.subject, sizeof change.revocation.subject, "%s", subject);
    return change;
}

static void apply(enum lq_revocation_action action, const char *subject)
{
    struct lq_revocation_change change = change_of(action, subject);
    lq_revocations_apply(&set, &change);
}

static bool has(const char *subject)
{
    return lq_revocations_find(&set, subject, strlen(subject)) != NULL;
}

static bool reads(const void *encoded, size_t len)
{
    struct lq_reader reader = lq_reader_of(encoded, len);
    lq_revocations_done(&set);
    return lq_revocations_read(&reader, &set) && reader.left == 0;
}

LQ_TEST(subjects_are_exact_names_or_digests)
{
    static const char *const valid[] = {"a", "*.example.org", "spiffe://example.org/caf\xc3\xa9",
                                        ("sha256:" HEX_32 HEX_32)};
    static const char *const invalid[] = {"",
                                          "a b",
                                          "a\n",
                                          "a\x7f",
                                          "\xff",
                                          "team/*",
                                          ("lqt_" HEX_32 HEX_32),
                                          ("SHA256:" HEX_32 HEX_32),
                                          ("sha256:" HEX_32),
                                          ("sha256:" HEX_32 HEX_32 "0"),
                                          ("sha256:" HEX_32 "00112233445566778899AABBCCDDEEFF")};
    char name[LQ_SUBJECT_MAX + 2] = "";
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        ck_assert_msg(lq_subject_error(valid[i]) == NULL, "%s", valid[i]);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        ck_assert_msg(lq_subject_error(invalid[i]) != NULL, "%s", invalid[i]);
    }
    memset(name, 'n', LQ_SUBJECT_MAX);
    ck_assert(lq_subject_error(name) == NULL);
    name[LQ_SUBJECT_MAX] = 'n';
    ck_assert(lq_subject_error(name) != NULL);
}

LQ_TEST(a_subject_matches_no_longer_or_shorter_name)
{
    apply(LQ_REVOCATION_ADD, "team-b");
    apply(LQ_REVOCATION_ADD, "team");
    apply(LQ_REVOCATION_ADD, "a");
    ck_assert(has("a") && has("team") && has("team-b"));
    ck_assert(!has("tea") && !has("team-") && !has("team-bb") && !has("Team"));
    ck_assert(lq_revocations_find(&set, "team other", 4) == &set.items[1]);
    apply(LQ_REVOCATION_LIFT, "tea");
    apply(LQ_REVOCATION_LIFT, "team");
    ck_assert(set.n == 2 && has("a") && has("team-b"));
}

LQ_TEST(a_repeated_revocation_can_only_gain_the_peer_port)
{
    apply(LQ_REVOCATION_ADD, "billing");
    ck_assert(!lq_revocations_include(&set, &billing));
    lq_revocations_apply(&set, &billing);
    apply(LQ_REVOCATION_ADD, "billing");
    ck_assert(set.n == 1 && set.items[0].covers_peers && set.items[0].reason[0] == '\0');
}

LQ_TEST(a_full_set_drops_nothing)
{
    for (unsigned i = 0; i <= LQ_REVOCATIONS_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "n%u", i);
        apply(LQ_REVOCATION_ADD, name);
    }
    ck_assert(set.n == LQ_REVOCATIONS_MAX && has("n0") && has("n999") && !has("n1000"));
    ck_assert(lq_revocations_lack_room(&set, &billing));
    lq_revocations_put(&bytes, &set);
    ck_assert(reads(bytes.bytes, bytes.len));
    apply(LQ_REVOCATION_LIFT, "n7");
    ck_assert(!lq_revocations_lack_room(&set, &billing));
}

LQ_TEST(the_entry_matches_its_vector)
{
    struct lq_revocation_change change;
    lq_revocation_change_put(&bytes, &billing);
    ck_assert_uint_eq(bytes.len, sizeof golden_entry - 1);
    ck_assert_mem_eq(bytes.bytes, golden_entry, bytes.len);
    for (size_t len = 0; len <= sizeof golden_entry; len++) {
        ck_assert(lq_revocation_change_decode(golden_entry, len, &change) == (len == bytes.len));
    }
    ck_assert(change.action == LQ_REVOCATION_ADD && change.revocation.covers_peers);
    ck_assert_uint_eq(change.revocation.at_ms, billing.revocation.at_ms);
    ck_assert_str_eq(change.revocation.subject, "billing");
    ck_assert_str_eq(change.revocation.by, "ops");
    ck_assert_str_eq(change.revocation.reason, "gone");
}

LQ_TEST(a_malformed_entry_is_refused)
{
    static const uint8_t faults[][2] = {{0, 0}, {0, 3}, {9, 2}, {11, ' '}, {19, 0}, {23, 0xff}};
    struct lq_revocation_change change;
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        uint8_t entry[sizeof golden_entry - 1];
        memcpy(entry, golden_entry, sizeof entry);
        entry[faults[i][0]] = faults[i][1];
        ck_assert_msg(!lq_revocation_change_decode(entry, sizeof entry, &change), "fault %zu", i);
    }
}

LQ_TEST(the_set_matches_its_vector)
{
    static const uint8_t unsorted[] = "\x00\x02" SAM BILLING, twice[] = "\x00\x02" SAM SAM;
    apply(LQ_REVOCATION_ADD, "sam");
    lq_revocations_apply(&set, &billing);
    lq_revocations_put(&bytes, &set);
    ck_assert_uint_eq(bytes.len, sizeof golden_set - 1);
    ck_assert_mem_eq(bytes.bytes, golden_set, bytes.len);
    for (size_t len = 0; len <= bytes.len; len++) {
        ck_assert(reads(golden_set, len) == (len == bytes.len));
    }
    ck_assert(has("sam") && has("billing"));
    ck_assert(!reads(unsorted, sizeof unsorted - 1) && !reads(twice, sizeof twice - 1));
}
