/* Tests of the client protocol's requests and responses: the exact bytes of each opcode, invalid
 * frames, and the precedence of errors. tests/unit/golden has more valid frames, which the clients in
 * other languages also use. test_frame_stream.c covers streams of frames. */
#include "lq_frame_properties.h"

#include <signal.h>
#include <string.h>

#define LEN(literal)   (sizeof(literal) - 1)
#define BYTES(literal) (const uint8_t *)(literal), LEN(literal)
#define KEY(literal)   .key = (const uint8_t *)(literal), .key_len = LEN(literal)
#define LIST(literal)  .list = (const uint8_t *)(literal), .list_len = LEN(literal)
#define VALUE(literal) .value = (const uint8_t *)(literal), .value_len = LEN(literal)

static const struct lq_direction *const directions[] = {&lq_requests, &lq_responses};
#define N_DIRECTIONS 2

/* ---- Examples of each opcode. */

struct example {
    const struct lq_direction *direction;
    const uint8_t *bytes;
    size_t len;
    struct lq_frame frame;
};

#define NUMBER   UINT64_C(0x0102030405060708)
#define CLAIM_ID 10, 1, 2, 3, [15] = 15
#define FEEDS    UINT64_C(0x0A0A0A0A0A0A0A0A)

static const struct example examples[] = {
    {&lq_requests,
     BYTES("A\x05\x1E\1\2\3\4\5\6\7\10key\n"),
     {.op = 'A', .wait_s = 5, .lease_s = 30, .owner = NUMBER, KEY("key")}},
    {&lq_requests, BYTES("R\1\2\3\4\5\6\7\10key\n"), {.op = 'R', .token = NUMBER, KEY("key")}},
    {&lq_requests,
     BYTES("K\xFF\1\2\3\4\5\6\7\10key\n"),
     {.op = 'K', .lease_s = 255, .token = NUMBER, KEY("key")}},
    {&lq_requests, BYTES("C\1\2\3\4\5\6\7\10key\n"), {.op = 'C', .owner = NUMBER, KEY("key")}},
    {&lq_requests, BYTES("P\1\2\3\4\5\6\7\10\n"), {.op = 'P', .owner = NUMBER, KEY("")}},
    {&lq_requests, BYTES("Iweb-3/4711 deploy\n"), {.op = 'I', KEY("web-3/4711 deploy")}},
    {&lq_requests, BYTES("I\xFF\n"), {.op = 'I', KEY("\xFF")}},
    {&lq_requests,
     BYTES("X\0\0\3\xE8\1\2\3\4\5\6\7\10key\n"),
     {.op = 'X', .lease_ms = 1000, .token = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("X\1\2\3\4\5\6\7\10key\n"), {.op = 'X', .token = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("D\1\2\3\4\5\6\7\10\n"), {.op = 'D', .owner = NUMBER, KEY("")}},
    {&lq_requests,
     BYTES("Q\0\0\0\5\0\0\3\xE8\0\2\1\2\3\4\5\6\7\10\n\1\2\3\0\0\0\0\0\0\0\0\0\0\0\17\0\0\0\n\0\0\0"
           "\0\0\0\0\0\0\1vkey\n"),
     {.op = 'Q',
      .wait_ms = 5,
      .lease_ms = 1000,
      .limit = 2,
      .owner = NUMBER,
      .claim = {{CLAIM_ID}, 10},
      VALUE("v"),
      KEY("key")}},
    {&lq_requests,
     BYTES("Z\1\2\3\4\5\6\7\10\n\1\2\3\0\0\0\0\0\0\0\0\0\0\0\17\0\0\1\0key\n"),
     {.op = 'Z', .owner = NUMBER, .claim = {{CLAIM_ID}, 256}, KEY("key")}},
    {&lq_responses, BYTES("Z\1\2\3\4\5\6\7\10key\n"), {.op = 'Z', .owner = NUMBER, KEY("key")}},
    {&lq_requests,
     BYTES("H\1\2\3\4\5\6\7\10\0\0\0\0\0\0\0\7key\n"),
     {.op = 'H', .token = NUMBER, .owner = 7, KEY("key")}},
    {&lq_responses,
     BYTES("H\1\2\3\4\5\6\7\10\1\0\0\1\2\3\4key\n"),
     {.op = 'H', .owner = NUMBER, .is_held = 1, .lease_ms = 0x0102, .slot = 0x0304, KEY("key")}},
    {&lq_responses,
     BYTES("G\1\2\3\4\5\6\7\10\0\0\0\0\0\0\0\7\3\4key\n"),
     {.op = 'G', .token = NUMBER, .owner = 7, .slot = 0x0304, KEY("key")}},
    {&lq_requests,
     BYTES("J\0\0\0\5\0\0\3\xE8\0\2\1\2\3\4\5\6\7\10\n\1\2\3\0\0\0\0\0\0\0\0\0\0\0\17\0\0\0\n\0\0\0"
           "\0\0\0\0\7\2\1\0\4\0\1a\nb\nvkey\n"),
     {.op = 'J',
      .wait_ms = 5,
      .lease_ms = 1000,
      .limit = 2,
      .owner = NUMBER,
      .claim = {{CLAIM_ID}, 10},
      .pool = 7,
      .count = 2,
      .has_list = 1,
      LIST("a\nb\n"),
      VALUE("v"),
      KEY("key")}},
    {&lq_responses,
     BYTES("J\1\2\3\4\5\6\7\10\0\0\0\0\0\0\0\7\0\4\0\n\1\0key\n"),
     {.op = 'J', .token = NUMBER, .owner = 7, LIST("\0\n\1\0"), KEY("key")}},
    {&lq_responses,
     BYTES("M\1\2\3\4\5\6\7\10\0\3whykey\n"),
     {.op = 'M', .owner = NUMBER, LIST("why"), KEY("key")}},
    {&lq_requests, BYTES("Y\1\2\3key\n"), {.op = 'Y', .kind = 1, .index = 0x0203, KEY("key")}},
    {&lq_responses,
     BYTES("Y\1\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\3\4\2\3\0\4mewhy\0\n\1gkey\n"),
     {.op = 'Y',
      .index = 0x0102,
      .reservations = 0x0304,
      .name_len = 2,
      .name = (const uint8_t *)"me",
      .reason_len = 3,
      .reason = (const uint8_t *)"why",
      LIST("\0\n\1g"),
      KEY("key")}},
    {&lq_requests,
     BYTES("r\1\2\3\4\5\6\7\10\0\0\0\0\0\0\0\7\0\2v\nkey\n"),
     {.op = 'r', .token = NUMBER, .owner = 7, VALUE("v\n"), KEY("key")}},
    {&lq_responses,
     BYTES("r\1\2\3\4\5\6\7\10\0\0\0\0\0\0\0\7\2\0\1mevkey\n"),
     {.op = 'r',
      .owner = NUMBER,
      .instance = 7,
      .name_len = 2,
      .name = (const uint8_t *)"me",
      VALUE("v"),
      KEY("key")}},
    {&lq_requests,
     BYTES("n\0\0\1\2\0\3\1\2\3\4\5\6\7\10"
           "\5\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\6\0\4\0\2prevv\nkey\n"),
     {.op = 'n',
      .lease_ms = 0x0102,
      .limit = 3,
      .owner = NUMBER,
      .claim = {{5}, 6},
      LIST("prev"),
      VALUE("v\n"),
      KEY("key")}},
    {&lq_requests, BYTES("I\n"), {.op = 'I', KEY("")}},
    {&lq_responses,
     BYTES("A\1\2\3\4\5\6\7\10\x11\x12\x13\x14\x15\x16\x17\x18key\n"),
     {.op = 'A', .token = NUMBER, .owner = UINT64_C(0x1112131415161718), KEY("key")}},
    {&lq_responses, BYTES("T\1\2\3\4\5\6\7\10key\n"), {.op = 'T', .owner = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("B\1\2\3\4\5\6\7\10key\n"), {.op = 'B', .owner = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("R\1\2\3\4\5\6\7\10key\n"), {.op = 'R', .token = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("N\1\2\3\4\5\6\7\10key\n"), {.op = 'N', .token = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("K\1\2\3\4\5\6\7\10key\n"), {.op = 'K', .token = NUMBER, KEY("key")}},
    {&lq_responses, BYTES("P\1\2\3\4\5\6\7\10\n"), {.op = 'P', .owner = NUMBER, KEY("")}},
    {&lq_responses, BYTES("E\6bye\n"), {.op = 'E', .code = 6, KEY("bye")}},
    {&lq_responses, BYTES("E\6\n"), {.op = 'E', .code = 6, KEY("")}},
    {&lq_responses, BYTES("I\1\1node1\n"), {.op = 'I', .level = 1, .ready = 1, KEY("node1")}},
    {&lq_responses, BYTES("I\n\n\n"), {.op = 'I', .level = 10, .ready = 10, KEY("")}},
    {&lq_responses,
     BYTES("FA\4\1\2\3\4\5\6\7\10key\n"),
     {.op = 'F', .failed_op = 'A', .code = 4, .owner = NUMBER, KEY("key")}},
    {&lq_requests,
     BYTES("S\1\2\3\4\x11\x12\x13\x14\x21\x22\1\2\3\4\5\6\7\10key\n"),
     {.op = 'S',
      .wait_ms = 0x01020304,
      .lease_ms = 0x11121314,
      .limit = 0x2122,
      .owner = NUMBER,
      KEY("key")}},
    {&lq_requests,
     BYTES("L\0\0\0\0\1\2\3\4\5\6\7\10key\n"),
     {.op = 'L', .token = NUMBER, KEY("key")}},
    {&lq_requests, BYTES("W\1\2key\n"), {.op = 'W', .index = 0x0102, KEY("key")}},
    {&lq_responses,
     BYTES("W\1\2\3\4\5\6\7\10\x11\x12\1\2\3\4\5\6\7\10\x13\x14\x15\x16\2mekey\n"),
     {.op = 'W',
      .index = 0x0102,
      .holders = 0x0304,
      .limit = 0x0506,
      .waiters = 0x07081112,
      .held_ms = NUMBER,
      .lease_ms = 0x13141516,
      .name_len = 2,
      .name = (const uint8_t *)"me",
      KEY("key")}},
    {&lq_responses,
     BYTES("F\n\n\n\n\n\n\n\n\n\nk\n"),
     {.op = 'F', .failed_op = 10, .code = 10, .owner = FEEDS, KEY("k")}},
    /* These frames have a line feed in every header byte that allows one. The decoder must not
     * mistake those bytes for the end of the frame. */
    {&lq_requests,
     BYTES("A\n\n\n\n\n\n\n\n\n\nk\n"),
     {.op = 'A', .wait_s = 10, .lease_s = 10, .owner = FEEDS, KEY("k")}},
    {&lq_requests, BYTES("R\n\n\n\n\n\n\n\nk\n"), {.op = 'R', .token = FEEDS, KEY("k")}},
    {&lq_requests,
     BYTES("K\n\n\n\n\n\n\n\n\nk\n"),
     {.op = 'K', .lease_s = 10, .token = FEEDS, KEY("k")}},
    {&lq_requests, BYTES("C\n\n\n\n\n\n\n\nk\n"), {.op = 'C', .owner = FEEDS, KEY("k")}},
    {&lq_requests, BYTES("P\n\n\n\n\n\n\n\n\n"), {.op = 'P', .owner = FEEDS, KEY("")}},
    {&lq_responses,
     BYTES("A\n\n\n\n\n\n\n\n\n\n\n\n\n\n\n\nk\n"),
     {.op = 'A', .token = FEEDS, .owner = FEEDS, KEY("k")}},
    {&lq_responses, BYTES("T\n\n\n\n\n\n\n\nk\n"), {.op = 'T', .owner = FEEDS, KEY("k")}},
    {&lq_responses, BYTES("P\n\n\n\n\n\n\n\n\n"), {.op = 'P', .owner = FEEDS, KEY("")}},
    {&lq_responses, BYTES("E\n\n"), {.op = 'E', .code = 10, KEY("")}},
    /* A value may hold any byte, including the line feed. */
    {&lq_requests,
     BYTES("V\0\0\0\1\0\0\3\xE8\0\2\1\2\3\4\5\6\7\10\0\3\n\xFF\nk\n"),
     {.op = 'V',
      .wait_ms = 1,
      .lease_ms = 1000,
      .limit = 2,
      .owner = NUMBER,
      VALUE("\n\xFF\n"),
      KEY("k")}},
    {&lq_responses,
     BYTES("O\1\2\3\4\5\6\7\10\n\n\n\n\n\n\n\n\0\0\0\0\0\0\0\5\0\2\1\0\2w\n\0k\n"),
     {.op = 'O',
      .owner = NUMBER,
      .instance = FEEDS,
      .revision = 5,
      .holders = 2,
      .name = (const uint8_t *)"w",
      .name_len = 1,
      VALUE("\n\0"),
      KEY("k")}},
    {&lq_requests,
     BYTES("O\2\1\2\3\4\5\6\7\10k\n"),
     {.op = 'O', .mode = 2, .owner = NUMBER, KEY("k")}},
    {&lq_requests, BYTES("U\1\2\3\4\5\6\7\10k\n"), {.op = 'U', .owner = NUMBER, KEY("k")}},
    /* A key may hold any character but the line feed, including NUL and carriage return. */
    {&lq_requests,
     BYTES("R\1\2\3\4\5\6\7\10\0\r\x7F\xC3\xA9\xF0\x9F\x94\x92\n"),
     {.op = 'R', .token = NUMBER, KEY("\0\r\x7F\xC3\xA9\xF0\x9F\x94\x92")}},
    /* A wait of 0 is valid and means a single attempt. An unknown error code is valid too. */
    {&lq_requests, BYTES("A\0\1\0\0\0\0\0\0\0\0k\n"), {.op = 'A', .lease_s = 1, KEY("k")}},
    {&lq_responses, BYTES("E\xFFsome\n"), {.op = 'E', .code = 255, KEY("some")}},
};
#define N_EXAMPLES (int)(sizeof examples / sizeof *examples)

/* Encodes into buffers of every size, from 0 to one byte more than needed, and checks that nothing
 * is written past the buffer or the frame. */
static void encode_into_every_buffer_size(const struct example *example)
{
    uint8_t bytes[80];

    for (size_t cap = 0; cap <= example->len + 1; cap++) {
        size_t expected = cap < example->len ? 0 : example->len;
        memset(bytes, 0xA5, sizeof bytes);
        ck_assert_uint_eq(example->direction->encode(&example->frame, bytes, cap), expected);
        for (size_t i = cap < example->len ? cap : example->len; i < sizeof bytes; i++) {
            ck_assert_uint_eq(bytes[i], 0xA5);
        }
    }
    ck_assert_mem_eq(bytes, example->bytes, example->len);
}

LQ_LOOP_TEST(decodes_and_encodes_example, 0, N_EXAMPLES)
{
    const struct example *example = &examples[_i];
    struct lq_frame frame = {0};
    size_t used = 0;

    ck_assert_int_eq(example->direction->decode(example->bytes, example->len, &frame, &used),
                     LQ_DECODED_FRAME);
    ck_assert_uint_eq(used, example->len);
    ck_assert(lq_props_equal(&frame, &example->frame));
    ck_assert_ptr_eq(frame.key, example->bytes + example->len - 1 - frame.key_len);
    ck_assert_ptr_null(lq_props_check_stream(example->direction, example->bytes, example->len));
    encode_into_every_buffer_size(example);
}

LQ_TEST(every_op_has_an_example)
{
    for (int w = 0; w < N_DIRECTIONS; w++) {
        for (const char *op = directions[w]->ops; *op != '\0'; op++) {
            int found = 0;
            for (int i = 0; i < N_EXAMPLES; i++) {
                found +=
                    examples[i].direction == directions[w] && examples[i].frame.op == (uint8_t)*op;
            }
            ck_assert_msg(found > 0, "%s %c", directions[w]->name, *op);
        }
    }
}

/* ---- Invalid frames. */

LQ_TEST(an_http_status_line_is_not_the_result_of_a_check)
{
    static const uint8_t line[] = "HTTP/1.1 400 Bad Request\r\n";
    struct lq_frame frame;
    size_t used;
    ck_assert_int_eq(lq_response_decode(line, sizeof line - 1, &frame, &used), LQ_DECODED_BAD);
    ck_assert_ptr_null(lq_props_check_stream(&lq_responses, line, sizeof line - 1));
}

struct fault {
    const struct lq_direction *direction;
    const uint8_t *bytes;
    size_t len; /* number of bytes after which the error can be detected */
    uint8_t code;
};

#define ZEROS "\0\0\0\0\0\0\0\0"

static const struct fault faults[] = {
    {&lq_requests, BYTES("R" ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_requests, BYTES("C" ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_requests, BYTES("A\0\1" ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_requests, BYTES("K\1" ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_responses, BYTES("A" ZEROS ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_responses, BYTES("T" ZEROS "\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_requests, BYTES("A\0\0"), LQ_WIRE_LEASE_ZERO},
    {&lq_requests, BYTES("A\xFF\0"), LQ_WIRE_LEASE_ZERO},
    {&lq_requests, BYTES("A\n\0"), LQ_WIRE_LEASE_ZERO},
    {&lq_requests, BYTES("K\0"), LQ_WIRE_LEASE_ZERO},
    {&lq_requests, BYTES("P" ZEROS "k"), LQ_WIRE_KEY_TOO_LONG},
    {&lq_responses, BYTES("P" ZEROS "\0"), LQ_WIRE_KEY_TOO_LONG},
    {&lq_requests, BYTES("R" ZEROS "\x80\n"), LQ_WIRE_KEY_NOT_UTF8},
    {&lq_requests, BYTES("C" ZEROS "k\xC3\n"), LQ_WIRE_KEY_NOT_UTF8},
    {&lq_requests, BYTES("A\0\1" ZEROS "\xED\xA0\x80\n"), LQ_WIRE_KEY_NOT_UTF8},
    {&lq_requests, BYTES("K\1" ZEROS "\xC0\x80\n"), LQ_WIRE_KEY_NOT_UTF8},
    {&lq_responses, BYTES("B" ZEROS "\xF4\x90\x80\x80\n"), LQ_WIRE_KEY_NOT_UTF8},
    {&lq_requests, BYTES("V" ZEROS "\0\1" ZEROS "\4\1"), LQ_WIRE_VALUE_TOO_LONG},
    {&lq_requests, BYTES("V" ZEROS "\0\1" ZEROS "\0\1\n\n"), LQ_WIRE_EMPTY_KEY},
    {&lq_responses, BYTES("J" ZEROS ZEROS "\0\x81"), LQ_WIRE_VALUE_TOO_LONG},
    {&lq_responses, BYTES("M" ZEROS "\4\1"), LQ_WIRE_VALUE_TOO_LONG},
    {&lq_responses, BYTES("Y" ZEROS ZEROS ZEROS "\0\0\x40\x81"), LQ_WIRE_VALUE_TOO_LONG},
    {&lq_responses, BYTES("O" ZEROS ZEROS ZEROS "\0\1\0\xFF\xFF"), LQ_WIRE_VALUE_TOO_LONG},
    {&lq_responses, BYTES("O" ZEROS ZEROS ZEROS "\0\1\1\0\0\nk\n"), LQ_WIRE_KEY_NOT_UTF8},
};
#define N_FAULTS (int)(sizeof faults / sizeof *faults)

static void expect_bad(const struct lq_direction *direction, const uint8_t *bytes, size_t len,
                       uint8_t code)
{
    struct lq_frame frame = {.owner = 1, .token = 1, .key_len = 1};
    const struct lq_frame expected = {.op = bytes[0], .code = code};
    size_t used = 77;

    ck_assert_int_eq(direction->decode(bytes, len, &frame, &used), LQ_DECODED_BAD);
    ck_assert_uint_eq(frame.code, code);
    ck_assert(lq_props_equal(&frame, &expected));
    ck_assert_uint_eq(used, 77);
}

static void expect_more(const struct lq_direction *direction, const uint8_t *bytes, size_t len)
{
    struct lq_frame frame;
    size_t used;

    ck_assert_int_eq(direction->decode(bytes, len, &frame, &used), LQ_DECODED_MORE);
}

LQ_LOOP_TEST(error_is_reported_at_the_first_invalid_byte, 0, N_FAULTS)
{
    const struct fault *fault = &faults[_i];

    expect_bad(fault->direction, fault->bytes, fault->len, fault->code);
    expect_more(fault->direction, fault->bytes, fault->len - 1);
    ck_assert_ptr_null(lq_props_check_stream(fault->direction, fault->bytes, fault->len));
}

LQ_TEST(every_other_op_is_unknown_at_once)
{
    for (int w = 0; w < N_DIRECTIONS; w++) {
        for (unsigned int op = 0; op < 256; op++) {
            uint8_t byte = (uint8_t)op;
            if (op != 0 && strchr(directions[w]->ops, (int)op) != NULL) {
                expect_more(directions[w], &byte, 1);
            } else {
                expect_bad(directions[w], &byte, 1, LQ_WIRE_UNKNOWN_OP);
            }
        }
        expect_more(directions[w], NULL, 0);
    }
}

/* A key of the maximum length is accepted. One more byte is an error immediately, without waiting
 * for the line feed. */
LQ_TEST(key_length_is_bounded_for_every_op)
{
    uint8_t bytes[LQ_FRAME_MAX + 1];

    for (int i = 0; i < N_EXAMPLES; i++) {
        const struct example *example = &examples[i];
        size_t header = example->len - 1 - example->frame.key_len;
        struct lq_frame frame;
        size_t used;

        if (example->frame.op == 'P' || example->frame.op == 'D') {
            continue;
        }
        memcpy(bytes, example->bytes, header);
        memset(bytes + header, 'k', LQ_KEY_MAX + 1);
        expect_more(example->direction, bytes, header + LQ_KEY_MAX);
        expect_bad(example->direction, bytes, header + LQ_KEY_MAX + 1, LQ_WIRE_KEY_TOO_LONG);
        bytes[header + LQ_KEY_MAX] = '\n';
        ck_assert_int_eq(example->direction->decode(bytes, header + LQ_KEY_MAX + 1, &frame, &used),
                         LQ_DECODED_FRAME);
        ck_assert_uint_eq(frame.key_len, LQ_KEY_MAX);
        ck_assert_uint_eq(used, header + LQ_KEY_MAX + 1);
        ck_assert(used <= LQ_FRAME_MAX);
    }
}

/* If a frame has several errors, the decoder reports the one at the earliest byte. */
LQ_TEST(earliest_error_in_a_frame_is_reported)
{
    uint8_t bytes[LQ_FRAME_MAX + 1];

    expect_bad(&lq_requests, BYTES("A\0\0" ZEROS "\n"), LQ_WIRE_LEASE_ZERO);
    expect_bad(&lq_requests, BYTES("A\0\0" ZEROS "\x80\n"), LQ_WIRE_LEASE_ZERO);
    expect_bad(&lq_requests, BYTES("K\0" ZEROS "\n"), LQ_WIRE_LEASE_ZERO);
    expect_bad(&lq_requests, BYTES("T\0\0" ZEROS "\n"), LQ_WIRE_UNKNOWN_OP);
    expect_bad(&lq_responses, BYTES("C" ZEROS "\n"), LQ_WIRE_UNKNOWN_OP);
    memset(bytes, 0xFF, sizeof bytes);
    memcpy(bytes, "A\0\0", 3);
    expect_bad(&lq_requests, bytes, sizeof bytes, LQ_WIRE_LEASE_ZERO);
    memcpy(bytes, "A\0\1", 3);
    expect_bad(&lq_requests, bytes, sizeof bytes, LQ_WIRE_KEY_TOO_LONG);
    bytes[sizeof bytes - 1] = '\n';
    expect_bad(&lq_requests, bytes, sizeof bytes, LQ_WIRE_KEY_TOO_LONG);
    /* In an ACQUIRE or RENEW request, a lease byte of 0 is an error. The frames below have no lease
     * field, so a 0 at the same offset is valid. */
    expect_more(&lq_requests, BYTES("R\0\0"));
    expect_more(&lq_responses, BYTES("K\0"));
    expect_more(&lq_responses, BYTES("A\0\0"));
}

LQ_TEST(every_code_has_its_text)
{
    for (unsigned int code = 0; code < 256; code++) {
        const char *text = lq_wire_error_text((uint8_t)code);
        ck_assert_ptr_nonnull(text);
        ck_assert(strlen(text) > 0 && strlen(text) <= LQ_KEY_MAX);
        ck_assert_ptr_null(strchr(text, '\n'));
        for (unsigned int other = 0; other < code && other <= LQ_WIRE_NO_LEADER; other++) {
            ck_assert_str_ne(text, lq_wire_error_text((uint8_t)other));
        }
    }
}

/* ---- Misuse of the encoder aborts the process. */

LQ_TEST(encoding_a_response_as_a_request_aborts, .signal = SIGABRT)
{
    const struct lq_frame frame = {.op = LQ_OP_TIMEOUT, KEY("k")};
    uint8_t bytes[32];
    (void)lq_request_encode(&frame, bytes, sizeof bytes);
}

LQ_TEST(encoding_a_ping_with_a_key_aborts, .signal = SIGABRT)
{
    const struct lq_frame frame = {.op = LQ_OP_PING, KEY("k")};
    uint8_t bytes[32];
    (void)lq_request_encode(&frame, bytes, sizeof bytes);
}

LQ_TEST(encoding_a_key_too_long_aborts, .signal = SIGABRT)
{
    static const uint8_t key[LQ_KEY_MAX + 1];
    const struct lq_frame frame = {.op = LQ_OP_RELEASE, .key = key, .key_len = sizeof key};
    uint8_t bytes[LQ_FRAME_MAX + 1];
    (void)lq_request_encode(&frame, bytes, sizeof bytes);
}
