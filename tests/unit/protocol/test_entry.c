/* Tests of the log entry codec. An entry consists of segments, each of which is a group of
 * commands. Any mix of segments must round-trip. A segment must have the same bytes whether it is
 * copied into an entry or encoded in place. The decoder must validate all input without reading
 * past its end. */
#include "lq_entry.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <string.h>

static const struct lq_stamp stamp = {
    .time_ms = UINT64_C(0x0102030405060708),
    .limits = {
        .keys = 1, .waiters_per_key = 2, .waiters = 3, .state_bytes = UINT64_MAX, .lease_ms = 5}};
static const struct lq_origin_id origin = {.node = 7, .incarnation = UINT64_C(0x1122334455667788)};
static const struct lq_origin_id no_origin = {0};

static const uint8_t origin_types[] = {LQ_COMMAND_ACQUIRE,       LQ_COMMAND_RELEASE,
                                       LQ_COMMAND_RENEW,         LQ_COMMAND_CANCEL,
                                       LQ_COMMAND_FORCE_RELEASE, LQ_COMMAND_WHO};
static const uint8_t leader_types[] = {LQ_COMMAND_EXPIRE, LQ_COMMAND_ORIGIN_OPEN,
                                       LQ_COMMAND_ORIGIN_CLOSE, LQ_COMMAND_ADMIT};

/* Client names for random commands. Two have the same length, so that comparing lengths alone
 * cannot tell them apart. */
static const uint8_t *const names[] = {(const uint8_t *)"10.0.0.1 web-3/4711 deploy",
                                       (const uint8_t *)"10.0.0.2 web-4/4711 deploy",
                                       (const uint8_t *)"\xc3\xa9"};

static const uint8_t value[LQ_VALUE_MAX + 1] = "\xff\n\0 any bytes";

static bool is_named(uint8_t type)
{
    return type == LQ_COMMAND_ACQUIRE || type == LQ_COMMAND_RELEASE || type == LQ_COMMAND_RENEW ||
           type == LQ_COMMAND_FORCE_RELEASE;
}

/* Generates a valid random command of `type`, with its key stored in `key`. */
static struct lq_command draw(struct lq_rand *rand, uint8_t type, uint8_t key[LQ_KEY_MAX])
{
    struct lq_command command = {.type = type};
    bool has_key = type != LQ_COMMAND_CANCEL && type != LQ_COMMAND_ORIGIN_OPEN &&
                   type != LQ_COMMAND_ORIGIN_CLOSE;
    if (has_key) {
        size_t max = lq_rand_below(rand, 8) == 0 ? LQ_KEY_MAX : 40;
        command.key_len = (uint16_t)(1 + lq_rand_below(rand, max));
        memset(key, 'a' + (int)lq_rand_below(rand, 26), command.key_len);
        command.key = key;
    }
    if (type == LQ_COMMAND_ACQUIRE) {
        command.wait_ms =
            (uint32_t)(lq_rand_below(rand, 2) == 0 ? 1000 * lq_rand_below(rand, 256)
                                                   : lq_rand_below(rand, LQ_WAIT_MAX_MS + 1));
        command.limit =
            (uint16_t)(lq_rand_below(rand, 2) == 0 ? 1 : 1 + lq_rand_below(rand, 65535));
        command.owner = lq_rand_next(rand);
    }
    if (type == LQ_COMMAND_ACQUIRE && lq_rand_below(rand, 3) == 0) {
        command.value = value;
        command.value_len = (uint16_t)(1 + lq_rand_below(rand, LQ_VALUE_MAX));
    }
    if (type == LQ_COMMAND_ACQUIRE || type == LQ_COMMAND_RENEW) {
        command.lease_ms = lq_rand_below(rand, 2) == 0
                               ? 1000 * (uint32_t)(1 + lq_rand_below(rand, 255))
                               : (uint32_t)(LQ_LEASE_MIN_MS +
                                            lq_rand_below(rand, LQ_LEASE_MAX_MS - LQ_LEASE_MIN_MS));
    }
    if (type == LQ_COMMAND_RELEASE || type == LQ_COMMAND_RENEW || type == LQ_COMMAND_EXPIRE ||
        type == LQ_COMMAND_FORCE_RELEASE) {
        command.token = lq_rand_next(rand);
    }
    if (type == LQ_COMMAND_WHO) {
        command.index = (uint16_t)lq_rand_next(rand);
    }
    if (is_named(type) && lq_rand_below(rand, 2) == 0) {
        command.name = names[lq_rand_below(rand, 3)];
        command.name_len = (uint8_t)strlen((const char *)command.name);
    }
    if (type == LQ_COMMAND_FORCE_RELEASE && lq_rand_below(rand, 2) == 0) {
        command.reason = names[lq_rand_below(rand, 3)];
        command.reason_len = (uint8_t)strlen((const char *)command.reason);
    }
    if (type == LQ_COMMAND_CANCEL) {
        command.target = lq_rand_next(rand);
    }
    if (type == LQ_COMMAND_ORIGIN_OPEN || type == LQ_COMMAND_ORIGIN_CLOSE) {
        command.origin.node = (uint32_t)lq_rand_next(rand);
        command.origin.incarnation = lq_rand_next(rand);
    }
    return command;
}

static void assert_equal(const struct lq_command *got, const struct lq_command *wanted)
{
    LQ_FAST_ASSERT(got->type == wanted->type);
    LQ_FAST_ASSERT(got->wait_ms == wanted->wait_ms);
    LQ_FAST_ASSERT(got->lease_ms == wanted->lease_ms);
    LQ_FAST_ASSERT(got->limit == wanted->limit);
    LQ_FAST_ASSERT(got->index == wanted->index);
    LQ_FAST_ASSERT(got->origin.node == wanted->origin.node);
    LQ_FAST_ASSERT(got->origin.incarnation == wanted->origin.incarnation);
    LQ_FAST_ASSERT(got->seq == wanted->seq);
    LQ_FAST_ASSERT(got->owner == wanted->owner);
    LQ_FAST_ASSERT(got->token == wanted->token);
    LQ_FAST_ASSERT(got->target == wanted->target);
    LQ_FAST_ASSERT(got->key_len == wanted->key_len);
    if (wanted->key_len > 0) {
        LQ_FAST_ASSERT(memcmp(got->key, wanted->key, wanted->key_len) == 0);
    }
    LQ_FAST_ASSERT(got->reason_len == wanted->reason_len);
    if (wanted->reason_len > 0) {
        LQ_FAST_ASSERT(memcmp(got->reason, wanted->reason, wanted->reason_len) == 0);
    }
    LQ_FAST_ASSERT(got->value_len == wanted->value_len);
    if (wanted->value_len > 0) {
        LQ_FAST_ASSERT(memcmp(got->value, wanted->value, wanted->value_len) == 0);
    }
    LQ_FAST_ASSERT(got->name_len == wanted->name_len);
    if (wanted->name_len > 0) {
        LQ_FAST_ASSERT(memcmp(got->name, wanted->name, wanted->name_len) == 0);
    }
}

#define COMMANDS 200

/* Approximate number of commands per entry. The test's size, LQ_OPS, is a number of commands.
 * Dividing LQ_OPS by this constant gives the number of entries to test. */
#define COMMANDS_USUAL 10

/* The encoded commands, kept for comparison with the decoded commands. */
struct script {
    struct lq_command commands[COMMANDS];
    uint8_t keys[COMMANDS][LQ_KEY_MAX];
    size_t n;
};

/* Encodes a segment with a few random commands, and records the expected decoding in `script`. */
static void write_segment(struct lq_buffer *out, struct lq_rand *rand, enum lq_segment_kind kind,
                          uint64_t first_seq, struct script *script)
{
    bool is_origin = kind == LQ_SEGMENT_ORIGIN;
    struct lq_segment_writer at =
        lq_segment_begin(out, kind, is_origin ? origin : no_origin, is_origin ? first_seq : 0);
    size_t n = 1 + lq_rand_below(rand, 8);
    for (size_t i = 0; i < n; i++) {
        uint8_t type = is_origin ? origin_types[lq_rand_below(rand, sizeof origin_types)]
                                 : leader_types[lq_rand_below(rand, sizeof leader_types)];
        struct lq_command *command = &script->commands[script->n];
        *command = draw(rand, type, script->keys[script->n]);
        if (is_origin) {
            command->origin = origin;
            command->seq = first_seq + i;
        }
        lq_segment_add(out, &at, command);
        script->n++;
    }
}

/* Builds an entry from up to four segments, each encoded separately and then copied in. */
static void write_entry(struct lq_buffer *out, struct lq_rand *rand, struct script *script)
{
    size_t n = lq_rand_below(rand, 5);
    script->n = 0;
    lq_entry_begin(out, &stamp, 2);
    for (size_t i = 0; i < n; i++) {
        enum lq_segment_kind kind =
            lq_rand_below(rand, 3) == 0 ? LQ_SEGMENT_LEADER : LQ_SEGMENT_ORIGIN;
        struct lq_buffer copy;
        lq_buffer_init(&copy);
        write_segment(&copy, rand, kind, 1 + lq_rand_below(rand, 1000), script);
        lq_buffer_add(out, copy.bytes, copy.len);
        lq_entry_count_segment(out);
        lq_buffer_done(&copy);
    }
}

LQ_FIXTURE(.timeout_s = 120);

LQ_TEST(encoding_round_trips)
{
    static struct script script;
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    for (uint64_t round = 0; round < lq_test_number("LQ_OPS", 20000) / COMMANDS_USUAL; round++) {
        struct lq_buffer out;
        struct lq_commands commands;
        struct lq_command command;
        lq_buffer_init(&out);
        write_entry(&out, &rand, &script);
        LQ_FAST_ASSERT(lq_entry_open(&commands, out.bytes, out.len));
        LQ_FAST_ASSERT(memcmp(&commands.stamp, &stamp, sizeof stamp) == 0);
        for (size_t i = 0; i < script.n; i++) {
            LQ_FAST_ASSERT(lq_commands_next(&commands, &command) == LQ_COMMANDS_ONE);
            assert_equal(&command, &script.commands[i]);
        }
        LQ_FAST_ASSERT(lq_commands_next(&commands, &command) == LQ_COMMANDS_END);
        lq_buffer_done(&out);
    }
}

/* Existing logs on disk use this format, so these bytes must never change. */
LQ_TEST(the_bytes_are_as_documented)
{
    static const uint8_t wanted[] = {
        1,    0,    0,    0,    0,    0,    0,    1, /* version, segments */
        1,    2,    3,    4,    5,    6,    7,    8, /* time */
        0,    0,    0,    0,    0,    0,    0,    1,    0,    0,    0,    0,    0,    0,
        0,    2, /* limits */
        0,    0,    0,    0,    0,    0,    0,    3,    0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        0xff, 0xff, 1,    0,    0,    0,    0,    0,    0,    7, /* kind, node */
        0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88,          /* incarnation */
        0,    0,    0,    0,    0,    0,    0,    5,             /* first seq */
        0,    0,    0,    1,    0,    0,    0,    14,            /* commands, len */
        1,    10,   30,   0,    0,    0,    0,    0,    0,    0,    9,    0,    1,    'k'};
    struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                 .limit = 1,
                                 .wait_ms = 10000,
                                 .lease_ms = 30000,
                                 .owner = 9,
                                 .key_len = 1,
                                 .key = (const uint8_t *)"k"};
    struct lq_buffer out;
    struct lq_segment_writer at;
    lq_buffer_init(&out);
    lq_entry_begin(&out, &stamp, 1);
    at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 5);
    lq_segment_add(&out, &at, &command);
    lq_entry_count_segment(&out);
    ck_assert_uint_eq(out.len, sizeof wanted);
    ck_assert_mem_eq(out.bytes, wanted, sizeof wanted);
    lq_buffer_done(&out);
}

/* Decodes a whole entry. Returns true if it is valid. */
static bool reads(const uint8_t *bytes, size_t len)
{
    struct lq_commands commands;
    struct lq_command command;
    enum lq_commands_next next = LQ_COMMANDS_BAD;
    if (lq_entry_open(&commands, bytes, len)) {
        do {
            next = lq_commands_next(&commands, &command);
        } while (next == LQ_COMMANDS_ONE);
    }
    return next == LQ_COMMANDS_END;
}

/* A truncated entry is invalid, and so is an entry with trailing bytes. Each input is allocated at
 * its exact size, so a sanitizer detects any overread. */
LQ_TEST(truncated_or_extended_entries_are_rejected)
{
    static struct script script;
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 2);
    struct lq_buffer out;
    lq_buffer_init(&out);
    do {
        out.len = 0;
        write_entry(&out, &rand, &script);
    } while (script.n < 5);
    for (size_t len = 0; len <= out.len + 1; len++) {
        uint8_t *bytes = lq_calloc(len, 1);
        memcpy(bytes, out.bytes, len < out.len ? len : out.len);
        ck_assert_int_eq(reads(bytes, len), len == out.len);
        lq_free(bytes);
    }
    lq_buffer_done(&out);
}

/* Single-byte changes that invalidate an entry holding one ACQUIRE of the key "k". */
static const struct {
    size_t at;
    uint8_t value;
    const char *why;
} faults[] = {
    {0, 4, "an unknown version"},
    {1, 1, "a reserved byte"},
    {48, 3, "an unknown kind of segment"},
    {48, 2, "a leader's segment with an origin"},
    {49, 1, "a reserved byte of a segment"},
    {71, 0, "a first seq of 0"},
    {75, 0, "a segment without commands"},
    {75, 2, "more commands than there are"},
    {75, 15, "more commands than bytes"},
    {76, 1, "a length beyond the end"},
    {79, 13, "a length that cuts a command"},
    {80, 5, "a leader's command from an origin"},
    {80, 99, "an unknown command"},
    {82, 0, "a lease of 0"},
    {91, 4, "a key beyond the end"},
    {92, 0, "an empty key"},
    {93, 0xff, "a key that is not UTF-8"},
    {93, '\n', "a key with a line feed"},
};

LQ_TABLE_TEST(invalid_field_values_are_rejected, faults)
{
    struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                 .limit = 1,
                                 .lease_ms = 1000,
                                 .key_len = 1,
                                 .key = (const uint8_t *)"k"};
    struct lq_buffer out;
    struct lq_segment_writer at;
    lq_buffer_init(&out);
    lq_entry_begin(&out, &stamp, 1);
    at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 1);
    lq_segment_add(&out, &at, &command);
    lq_entry_count_segment(&out);
    ck_assert(reads(out.bytes, out.len));
    out.bytes[faults[_i].at] = faults[_i].value;
    ck_assert_msg(!reads(out.bytes, out.len), "%s was accepted", faults[_i].why);
    lq_buffer_done(&out);
}

LQ_TEST(sequence_number_overflow_is_rejected)
{
    struct lq_command command = {.type = LQ_COMMAND_CANCEL, .target = 1};
    struct lq_buffer out;
    struct lq_commands commands;
    struct lq_segment_writer at;
    lq_buffer_init(&out);
    at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, UINT64_MAX);
    lq_segment_add(&out, &at, &command);
    ck_assert(!lq_segment_open(&commands, out.bytes, out.len));
    lq_buffer_done(&out);
}

/* ---- Values. */

/* Returns the feature level that a segment needs, or 0 if its first command is malformed. */
static uint8_t level_of(const struct lq_buffer *segment)
{
    struct lq_commands commands;
    struct lq_command command;
    ck_assert(lq_segment_open(&commands, segment->bytes, segment->len));
    return lq_commands_next(&commands, &command) == LQ_COMMANDS_ONE ? commands.level : 0;
}

static struct lq_buffer acquire_with(uint16_t value_len)
{
    struct lq_buffer out;
    struct lq_segment_writer at;
    lq_buffer_init(&out);
    at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 1);
    lq_segment_add(&out, &at,
                   &(struct lq_command){.type = LQ_COMMAND_ACQUIRE,
                                        .limit = 1,
                                        .lease_ms = 1000,
                                        .owner = 9,
                                        .value = value,
                                        .value_len = value_len,
                                        .key = (const uint8_t *)"k",
                                        .key_len = 1});
    return out;
}

LQ_TEST(a_value_is_encoded_as_documented)
{
    static const char wanted[] = "\xc1"               /* type */
                                 "\0\0\0\0"           /* wait */
                                 "\0\0\x03\xe8"       /* lease */
                                 "\0\1"               /* limit */
                                 "\0\0\0\0\0\0\0\x09" /* owner */
                                 "\0"                 /* name */
                                 "\0\2\xff\n"         /* value */
                                 "\0\1k";
    struct lq_buffer out = acquire_with(2);
    uint8_t *command = out.bytes + LQ_SEGMENT_HEADER;
    ck_assert_uint_eq(out.len, LQ_SEGMENT_HEADER + sizeof wanted - 1);
    ck_assert_mem_eq(command, wanted, sizeof wanted - 1);
    for (unsigned type = 0x40; type <= UINT8_MAX; type++) {
        command[0] = (uint8_t)(type | 0x40);
        ck_assert_uint_eq(level_of(&out), command[0] == 0xc1 ? 3 : 0);
    }
    command[0] = 0xc1;
    memcpy(command + 20, (const uint8_t[]){0, 0, 0, 3, 'k', 'e', 'y'},
           7); /* an empty value, and a longer key instead */
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}

LQ_LOOP_TEST(a_value_is_limited_and_needs_level_3, 0, 4)
{
    static const uint16_t lens[] = {0, 1, LQ_VALUE_MAX, LQ_VALUE_MAX + 1};
    static const uint8_t levels[] = {1, 3, 3, 0};
    struct lq_buffer out = acquire_with(lens[_i]);
    ck_assert_uint_eq(level_of(&out), levels[_i]);
    lq_buffer_done(&out);
}

/* ---- Claims. */

LQ_LOOP_TEST(the_commands_of_claims_are_encoded_as_documented_and_need_level_4, 0, 5)
{
#define CLAIM       "0123456789abcdef\0\0\0\2"
#define BYTES(text) (text), sizeof(text) - 1
    static const struct {
        uint8_t type;
        const char *bytes;
        size_t len;
    } rows[] = {
        {LQ_COMMAND_ACQUIRE,
         BYTES("\xb1\0\0\0\0\0\0\x03\xe8\0\1\0\0\0\0\0\0\0\x09" CLAIM "pooldgst\0\0\1k")},
        {LQ_COMMAND_ACQUIRE,
         BYTES("\xa1\0\0\0\0\0\0\x03\xe8\0\1\0\0\0\0\0\0\0\x09" CLAIM "\0\0\1k")},
        {LQ_COMMAND_ABANDON, BYTES("\x0d" CLAIM "\0\0\1k")},
        {LQ_COMMAND_SUSPEND, BYTES("\x0e\0\0\0\0\0\0\0\7")},
        {LQ_COMMAND_CONFIRM, BYTES("\x0f\0\0\x03\xe8\0\0\0\0\0\0\0\5\0\0\1k")},
    };
    struct lq_command command = {.type = rows[_i].type,
                                 .limit = 1,
                                 .lease_ms = 1000,
                                 .owner = 9,
                                 .token = 5,
                                 .target = 7,
                                 .pool = _i == 0 ? UINT64_C(0x706f6f6c64677374) : 0,
                                 .claim.attempt = 2,
                                 .key = (const uint8_t *)"k",
                                 .key_len = 1};
    struct lq_buffer out = {0};
    struct lq_segment_writer at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 1);
    uint8_t *claim;
    memcpy(command.claim.id, CLAIM, LQ_CLAIM_ID_LEN);
    lq_segment_add(&out, &at, &command);
    ck_assert_uint_eq(out.len, LQ_SEGMENT_HEADER + rows[_i].len);
    ck_assert_mem_eq(out.bytes + LQ_SEGMENT_HEADER, rows[_i].bytes, rows[_i].len);
    ck_assert_uint_eq(level_of(&out), 4);
    claim = memmem(out.bytes, out.len, CLAIM, LQ_CLAIM_LEN);
    if (claim != NULL) { /* neither the attempt nor the id may be 0 */
        claim[LQ_CLAIM_LEN - 1] = 0;
        ck_assert_uint_eq(level_of(&out), 0);
        memset(claim, 0, LQ_CLAIM_ID_LEN);
        claim[LQ_CLAIM_LEN - 1] = 1;
        ck_assert_uint_eq(level_of(&out), 0);
    }
    lq_buffer_done(&out);
#undef BYTES
#undef CLAIM
}

LQ_TEST(a_pool_needs_a_claim_and_a_digest)
{
    struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                 .limit = 1,
                                 .lease_ms = 1000,
                                 .pool = 0x7e,
                                 .claim = {{1}, 1},
                                 .value = (const uint8_t *)"v",
                                 .value_len = 1,
                                 .key = (const uint8_t *)"k",
                                 .key_len = 1};
    struct lq_buffer out = {0};
    struct lq_segment_writer at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 1);
    uint8_t *type, *digest;
    lq_segment_add(&out, &at, &command);
    type = out.bytes + LQ_SEGMENT_HEADER;
    digest = memchr(type, 0x7e, out.len - LQ_SEGMENT_HEADER);
    ck_assert_uint_eq(*type, 0xf1);
    ck_assert_uint_eq(level_of(&out), 4);
    *digest = 0;
    ck_assert_uint_eq(level_of(&out), 0);
    /* Remove the claim, which precedes the digest. */
    *digest = 0x7e;
    *type = 0xd1;
    memmove(digest - 7 - LQ_CLAIM_LEN, digest - 7, out.len - (size_t)(digest - 7 - out.bytes));
    out.len -= LQ_CLAIM_LEN;
    type[-1] -= LQ_CLAIM_LEN; /* the low byte of the segment's length */
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}

/* ---- Lists, counts and reservations. */

#define TEXT(member, text) .member = (const uint8_t *)(text), .member##_len = sizeof(text) - 1
#define GPUS               .pool = UINT64_C(0x9bde52d414ebf979), .limit = 3
#define SIZE_3             .pool = UINT64_C(0x08328507b4eb6ad4), .limit = 3
#define LIST               TEXT(list, "gpu0\ngpu1\ngpu2\n")
#define ACQUIRE            .type = LQ_COMMAND_ACQUIRE, .lease_ms = 1000, .claim = {{1}, 2}, TEXT(key, "k")
#define RESERVE            .type = LQ_COMMAND_RESERVE, .wall_ms = 7, TEXT(reason, "why"), TEXT(key, "k")
#define UNRESERVE          .type = LQ_COMMAND_UNRESERVE, TEXT(key, "k")

#define BYTES(text) (text), sizeof(text) - 1
#define ACQUIRE_BYTES                                                                              \
    "\0\0\0\0\0\0\x03\xe8\0\3\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2"
#define GPUS_BYTES "\x9b\xde\x52\xd4\x14\xeb\xf9\x79"
#define LIST_BYTES "\0\x0fgpu0\ngpu1\ngpu2\n"

static struct lq_buffer segment_with(const struct lq_command *command)
{
    struct lq_buffer out = {0};
    struct lq_segment_writer at = lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, origin, 1);
    lq_segment_add(&out, &at, command);
    return out;
}

static const struct {
    struct lq_command command;
    const char *bytes;
    size_t len;
} level_5[] = {
    {{ACQUIRE, GPUS, .count = 2}, BYTES("\x91" ACQUIRE_BYTES GPUS_BYTES "\2\0\0\0\0\0\1k")},
    {{ACQUIRE, GPUS, .has_list = true, LIST, TEXT(value, "v")},
     BYTES("\xd1" ACQUIRE_BYTES GPUS_BYTES "\0\1" LIST_BYTES "\0\0\1v\0\1k")},
    {{RESERVE}, BYTES("\x10\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\3why\0\0\1k")},
    {{RESERVE, GPUS, LIST, .index = 1, TEXT(name, "me"), TEXT(value, "gpu1")},
     BYTES("\x10\0\0\0\0\0\0\0\7" GPUS_BYTES "\0\3\0\1" LIST_BYTES "\2me\3why\4gpu1\0\1k")},
    {{UNRESERVE, TEXT(value, "gpu1")}, BYTES("\x11\0\4gpu1\0\1k")},
};

LQ_TABLE_TEST(the_commands_of_level_5_are_encoded_as_documented, level_5)
{
    struct lq_buffer out = segment_with(&level_5[_i].command), again;
    struct lq_commands commands;
    struct lq_command command;
    ck_assert_uint_eq(out.len, LQ_SEGMENT_HEADER + level_5[_i].len);
    ck_assert_mem_eq(out.bytes + LQ_SEGMENT_HEADER, level_5[_i].bytes, level_5[_i].len);
    ck_assert(lq_segment_open(&commands, out.bytes, out.len));
    ck_assert_int_eq(lq_commands_next(&commands, &command), LQ_COMMANDS_ONE);
    ck_assert_uint_eq(commands.level, 5);
    again = segment_with(&command);
    ck_assert_mem_eq(again.bytes, out.bytes, out.len);
    lq_buffer_done(&again);
    lq_buffer_done(&out);
}

static const struct lq_command malformed[] = {
    {ACQUIRE, GPUS, .count = 1},
    {ACQUIRE, GPUS, .count = 4},
    {ACQUIRE, .pool = 1, .limit = 99, .count = 65},
    {ACQUIRE, GPUS, .count = 2, LIST},
    {ACQUIRE, SIZE_3, .has_list = true, LIST},
    {.type = LQ_COMMAND_RESERVE, TEXT(key, "k")},
    {RESERVE, GPUS},
    {RESERVE, LIST, TEXT(value, "gpu0")},
    {RESERVE, .index = 1, TEXT(value, "gpu1")},
    {RESERVE, GPUS, .index = 3, TEXT(value, "gpu3")},
    {RESERVE, GPUS, LIST, TEXT(value, "gpu1")},
    {RESERVE, SIZE_3, LIST, TEXT(value, "gpu0")},
    {RESERVE, SIZE_3, .index = 1, TEXT(value, "01")},
    {UNRESERVE, TEXT(value, "gpu\n")},
};

LQ_TABLE_TEST(a_malformed_pool_is_rejected, malformed)
{
    struct lq_buffer out = segment_with(&malformed[_i]);
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}

LQ_TEST(the_longest_reservation_is_within_its_bound)
{
    static const uint8_t text[LQ_NAME_MAX];
    struct lq_command command = {RESERVE, .name = text, .name_len = LQ_NAME_MAX};
    struct lq_buffer out;
    command.reason = text;
    command.reason_len = LQ_NAME_MAX;
    out = segment_with(&command);
    ck_assert_uint_eq(out.len - LQ_SEGMENT_HEADER, LQ_COMMAND_BYTES(lq_command_len(&command)));
    lq_buffer_done(&out);
}

/* ---- Runs. */

#define RUN    .type = LQ_COMMAND_RUN, .token = 9
#define FINISH "\3\1\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0\5"

LQ_TEST(a_run_is_encoded_as_documented_and_needs_level_6)
{
    static const char wanted[] =
        "\x12\0\0\0\0\0\0\0\7\x10\0\0\0\0\0\0\0\0\x09\0\x1a" FINISH "\0\1k";
    struct lq_command command = {RUN, .wall_ms = 7, .limit = 4096, TEXT(value, FINISH),
                                 TEXT(key, "k")};
    struct lq_buffer out = segment_with(&command), again;
    struct lq_commands commands;
    ck_assert_uint_eq(out.len, LQ_SEGMENT_HEADER + sizeof wanted - 1);
    ck_assert_mem_eq(out.bytes + LQ_SEGMENT_HEADER, wanted, sizeof wanted - 1);
    ck_assert(lq_segment_open(&commands, out.bytes, out.len));
    ck_assert_int_eq(lq_commands_next(&commands, &command), LQ_COMMANDS_ONE);
    ck_assert_uint_eq(commands.level, 6);
    again = segment_with(&command);
    ck_assert_mem_eq(again.bytes, out.bytes, out.len);
    lq_buffer_done(&again);
    lq_buffer_done(&out);
}

LQ_TEST(a_run_with_a_long_step_needs_level_8)
{
    struct lq_buffer out = segment_with(&(struct lq_command){
        RUN, .limit = 1, TEXT(value, FINISH "\0\0\0\0\0\0\0\6\0\0\0\1\0\0\0\0"), TEXT(key, "k")});
    ck_assert_uint_eq(level_of(&out), 8);
    lq_buffer_done(&out);
}

static const struct lq_command malformed_runs[] = {
    {RUN, .limit = 0, TEXT(value, FINISH), TEXT(key, "k")},
    {RUN, .limit = 1, TEXT(value, "\3"), TEXT(key, "k")},
    {RUN, .limit = 1, TEXT(value, FINISH "\0"), TEXT(key, "k")},
    {RUN, .limit = 1, TEXT(value, FINISH), TEXT(key, "k\0")},
    {RUN, .limit = 1, TEXT(value, FINISH), TEXT(key, "k"), .wall_ms = LQ_RUN_TIME_MAX_MS + 1},
};

LQ_TABLE_TEST(a_malformed_run_is_rejected, malformed_runs)
{
    struct lq_buffer out = segment_with(&malformed_runs[_i]);
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}

/* ---- Links. */

#define LINK_BYTES "\0\0\x03\xe8\0\3\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2\0\1j"

static const struct {
    struct lq_command command;
    const char *bytes;
    size_t len;
} links[] = {
    {{ACQUIRE, .limit = 3, TEXT(list, "j")}, BYTES("\xa0" LINK_BYTES "\0\0\1k")},
    {{ACQUIRE, .limit = 3, TEXT(list, "j"), TEXT(name, "me"), TEXT(value, "v")},
     BYTES("\xe0" LINK_BYTES "\2me\0\1v\0\1k")},
};

LQ_TABLE_TEST(a_link_is_encoded_as_documented_and_needs_level_7, links)
{
    struct lq_buffer out = segment_with(&links[_i].command), again;
    struct lq_commands commands;
    struct lq_command command;
    ck_assert_uint_eq(out.len, LQ_SEGMENT_HEADER + links[_i].len);
    ck_assert_mem_eq(out.bytes + LQ_SEGMENT_HEADER, links[_i].bytes, links[_i].len);
    ck_assert(lq_segment_open(&commands, out.bytes, out.len));
    ck_assert_int_eq(lq_commands_next(&commands, &command), LQ_COMMANDS_ONE);
    ck_assert_uint_eq(commands.level, 7);
    ck_assert(command.type == LQ_COMMAND_ACQUIRE && lq_command_is_link(&command));
    again = segment_with(&command);
    ck_assert_mem_eq(again.bytes, out.bytes, out.len);
    lq_buffer_done(&again);
    lq_buffer_done(&out);
}

static const struct lq_command malformed_links[] = {
    {ACQUIRE, .limit = 0, TEXT(list, "j")},
    {ACQUIRE, .limit = 1, TEXT(list, "j\n")},
    {ACQUIRE, .limit = 1, TEXT(list, "\xff")},
    {ACQUIRE, .limit = 1, .list = (const uint8_t[LQ_KEY_MAX + 1]){0}, .list_len = LQ_KEY_MAX + 1},
};

LQ_TABLE_TEST(a_malformed_link_is_rejected, malformed_links)
{
    struct lq_buffer out = segment_with(&malformed_links[_i]);
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}

/* It would be a second encoding of an attempt without a wait. */
LQ_TEST(a_link_without_a_previous_key_is_rejected)
{
    struct lq_buffer out = segment_with(&links[0].command);
    uint8_t *previous = memchr(out.bytes + LQ_SEGMENT_HEADER, 'j', links[0].len);
    previous[-1] = 0;
    memmove(previous, previous + 1, (size_t)(out.bytes + --out.len - previous));
    out.bytes[LQ_SEGMENT_HEADER - 1]--; /* the low byte of the segment's length */
    ck_assert_uint_eq(level_of(&out), 0);
    lq_buffer_done(&out);
}
