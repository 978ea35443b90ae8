/* Tests of quotas per identity: looking up overrides, and how a log entry carries them. */
#include "lq_entry.h"
#include "lq_quota.h"
#include "lq_test.h"

#include <string.h>

static const uint8_t overrides[] = "\3web\0\0\0\5"
                                   "\4web2\0\0\0\0"
                                   "\5batch\0\0\1\0";

static const struct lq_stamp stamp = {.limits.lock_quota = {.limit = 2,
                                                            .overrides = overrides,
                                                            .overrides_len = sizeof overrides - 1}};

static uint32_t limit_of(const struct lq_quota *quota, const char *identity)
{
    return lq_quota_of(quota, (const uint8_t *)identity, strlen(identity));
}

LQ_TEST(an_override_matches_a_whole_identity)
{
    const struct lq_quota *quota = &stamp.limits.lock_quota;
    ck_assert_uint_eq(limit_of(quota, "web"), 5);
    ck_assert_uint_eq(limit_of(quota, "web2"), LQ_QUOTA_UNLIMITED);
    ck_assert_uint_eq(limit_of(quota, "batch"), 256);
    ck_assert_uint_eq(limit_of(quota, "we"), 2);
    ck_assert_uint_eq(limit_of(quota, "web3"), 2);
    ck_assert(!lq_quota_is_reached(quota, (const uint8_t *)"web", 3, 4));
    ck_assert(lq_quota_is_reached(quota, (const uint8_t *)"web", 3, 5));
    ck_assert(!lq_quota_is_reached(quota, (const uint8_t *)"web2", 4, UINT64_MAX));
}

static void add(struct lq_buffer *out, struct lq_segment_writer *at, uint8_t type, const char *name)
{
    lq_segment_add(out, at,
                   &(struct lq_command){.type = type,
                                        .limit = type == LQ_COMMAND_ACQUIRE,
                                        .lease_ms = 1000,
                                        .name = (const uint8_t *)name,
                                        .name_len = (uint8_t)strlen(name),
                                        .key = (const uint8_t *)"k",
                                        .key_len = 1});
}

/* Builds an entry of six commands, in which `web` and `web2` acquire and `batch` only releases. */
static struct lq_buffer build(const struct lq_stamp *with, uint8_t level)
{
    struct lq_buffer out = {0};
    struct lq_segment_writer at;
    lq_entry_begin(&out, with, level);
    at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, (struct lq_origin_id){1, 1}, 1);
    lq_entry_count_segment(&out);
    add(&out, &at, LQ_COMMAND_RELEASE, "web2 a");
    add(&out, &at, LQ_COMMAND_ACQUIRE, "web2 a");
    add(&out, &at, LQ_COMMAND_ACQUIRE, "web a");
    add(&out, &at, LQ_COMMAND_ACQUIRE, "other batch");
    add(&out, &at, LQ_COMMAND_ACQUIRE, "web b");
    add(&out, &at, LQ_COMMAND_RELEASE, "batch");
    lq_entry_end(&out, with);
    return out;
}

LQ_TEST(an_entry_carries_the_overrides_of_its_acquires)
{
    struct lq_buffer out = build(&stamp, 3);
    struct lq_commands commands;
    struct lq_command command;
    const struct lq_quota *quota = &commands.stamp.limits.lock_quota;
    ck_assert(lq_entry_open(&commands, out.bytes, out.len));
    ck_assert_uint_eq(commands.level, 3);
    ck_assert_mem_eq(out.bytes + LQ_ENTRY_HEADER_2, "\0\0\0\2\0\0\0\21", 8);
    ck_assert_mem_eq(out.bytes + out.len - 17, "\4web2\0\0\0\0\3web\0\0\0\5", 17);
    ck_assert_uint_eq(limit_of(quota, "web"), 5);
    ck_assert_uint_eq(limit_of(quota, "other"), 2);
    for (int i = 0; i < 6; i++) {
        ck_assert_int_eq(lq_commands_next(&commands, &command), LQ_COMMANDS_ONE);
    }
    ck_assert_int_eq(lq_commands_next(&commands, &command), LQ_COMMANDS_END);
    lq_buffer_done(&out);
}

LQ_TEST(an_entry_is_unchanged_below_level_3_and_without_a_quota)
{
    struct lq_buffer plain = build(&(struct lq_stamp){0}, 3), level_2 = build(&stamp, 2);
    ck_assert_uint_eq(plain.bytes[0], 2);
    ck_assert_uint_eq(level_2.len, plain.len);
    ck_assert_mem_eq(level_2.bytes, plain.bytes, plain.len);
    lq_buffer_done(&plain);
    lq_buffer_done(&level_2);
}

LQ_TEST(malformed_overrides_invalidate_an_entry)
{
    struct lq_buffer out = build(&stamp, 3);
    struct lq_commands commands;
    const size_t lengths[] = {LQ_ENTRY_HEADER_3 - 3, LQ_ENTRY_HEADER_3 - 1, out.len - 17};
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        out.bytes[lengths[i]]++;
        ck_assert(!lq_entry_open(&commands, out.bytes, out.len));
        out.bytes[lengths[i]]--;
    }
    ck_assert(lq_entry_open(&commands, out.bytes, out.len));
    ck_assert(!lq_quota_is_valid(
        &(struct lq_quota){.overrides = (const uint8_t *)"\0\0\0\0\1", .overrides_len = 5}));
    lq_buffer_done(&out);
}
