/* Tests the etcd codec against bytes derived by hand from etcd's .proto files. */
#include <string.h>

#include "etcd_wire.h"
#include "lq_test.h"

static uint8_t buffer[4096];
static const struct lq_bench_etcd_buffer output = {buffer, sizeof buffer};

static struct lq_bench_etcd_key key_of(const char *text)
{
    struct lq_bench_etcd_key key = {(const uint8_t *)text, strlen(text)};
    return key;
}

#define AS_BYTES(text) (const uint8_t *)(text), sizeof(text) - 1

#define CHECK_MESSAGE(len, wanted)                                                                 \
    do {                                                                                           \
        size_t len_ = (len);                                                                       \
        ck_assert_mem_eq(buffer, wanted, sizeof(wanted) - 1);                                      \
        ck_assert_uint_eq(len_, sizeof(wanted) - 1);                                               \
    } while (0)

/* ---- Requests. The length of a nested message is always a two-byte varint. */

LQ_TEST(test_create)
{
    static const char wanted[] = "\x0a\x8b\x00\x08\x00\x10\x01\x1a\x03"
                                 "a/1\x28\x00"
                                 "\x12\x8d\x00\x12\x8a\x00\x0a\x03"
                                 "a/1\x12\x00\x18\xac\x02"
                                 "\x12\x91\x00\x0a\x8e\x00\x0a\x02"
                                 "a/\x12\x02"
                                 "a0\x18\x01\x28\x01\x30\x02"
                                 "\x1a\x88\x00\x0a\x85\x00\x0a\x03"
                                 "a/1"
                                 "\x1a\x91\x00\x0a\x8e\x00\x0a\x02"
                                 "a/\x12\x02"
                                 "a0\x18\x01\x28\x01\x30\x02";
    CHECK_MESSAGE(lq_bench_etcd_put_create(output, key_of("a/1"), key_of("a/"), 300), wanted);
}

LQ_TEST(test_small_requests)
{
    CHECK_MESSAGE(lq_bench_etcd_put_before(output, key_of("a/"), 129),
                  "\x0a\x02"
                  "a/\x12\x02"
                  "a0\x18\x01\x28\x02\x30\x02\x58\x80\x01");
    CHECK_MESSAGE(lq_bench_etcd_put_delete(output, key_of("a")), "\x0a\x01"
                                                                 "a");
    CHECK_MESSAGE(lq_bench_etcd_put_grant(output, 150), "\x08\x96\x01");
    CHECK_MESSAGE(lq_bench_etcd_put_watch(output, key_of("a"), 5), "\x0a\x85\x00\x0a\x01"
                                                                   "a\x18\x05");
    CHECK_MESSAGE(lq_bench_etcd_put_unwatch(output, 7), "\x12\x82\x00\x08\x07");
}

/* ---- Responses. */

#define HEADER_5  "\x0a\x04\x08\x01\x18\x05"
#define KV_A_AT_3 "\x0a\x01\x61\x10\x03"

LQ_TEST(test_created)
{
    struct lq_bench_etcd_created created;
    ck_assert_int_eq(
        lq_bench_etcd_get_created(
            AS_BYTES(HEADER_5 "\x10\x01\x1a\x02\x12\x00\x1a\x09\x0a\x07\x12\x05" KV_A_AT_3),
            &created),
        0);
    ck_assert(created.succeeded);
    ck_assert_int_eq(created.revision, 5);
    ck_assert_int_eq(created.oldest, 3);
    ck_assert_int_eq(lq_bench_etcd_get_created(AS_BYTES(HEADER_5), &created), 0);
    ck_assert(!created.succeeded);
    ck_assert_int_eq(created.oldest, 0);
    ck_assert_int_eq(lq_bench_etcd_get_created(AS_BYTES("\x10\x01"), &created), -1);
}

LQ_TEST(test_small_responses)
{
    struct lq_bench_etcd_before before;
    uint64_t count;
    int64_t lease;
    ck_assert_int_eq(lq_bench_etcd_get_before(AS_BYTES(HEADER_5 "\x12\x05" KV_A_AT_3), &before), 0);
    ck_assert(before.found);
    ck_assert_int_eq(before.revision, 5);
    ck_assert_uint_eq(before.key.len, 1);
    ck_assert_uint_eq(before.key.bytes[0], 'a');
    ck_assert_int_eq(lq_bench_etcd_get_before(AS_BYTES(HEADER_5), &before), 0);
    ck_assert(!before.found);
    ck_assert_int_eq(lq_bench_etcd_get_before(AS_BYTES(HEADER_5 "\x12\x00"), &before), -1);
    ck_assert_int_eq(lq_bench_etcd_get_deleted(AS_BYTES(HEADER_5 "\x10\x02"), &count), 0);
    ck_assert_uint_eq(count, 2);
    ck_assert_int_eq(lq_bench_etcd_get_deleted(AS_BYTES(HEADER_5), &count), 0);
    ck_assert_uint_eq(count, 0);
    ck_assert_int_eq(lq_bench_etcd_get_granted(AS_BYTES(HEADER_5 "\x10\xac\x02"), &lease), 0);
    ck_assert_int_eq(lease, 300);
}

LQ_TEST(test_watched)
{
    struct lq_bench_etcd_watched watched;
    ck_assert_int_eq(lq_bench_etcd_get_watched(AS_BYTES(HEADER_5 "\x10\x02\x18\x01"), &watched), 0);
    ck_assert_int_eq(watched.watch, 2);
    ck_assert(watched.created && !watched.canceled && !watched.deleted);
    ck_assert_int_eq(
        lq_bench_etcd_get_watched(AS_BYTES("\x5a\x02\x12\x00\x5a\x04\x08\x01\x12\x00"), &watched),
        0);
    ck_assert_int_eq(watched.watch, 0);
    ck_assert(!watched.created && watched.deleted);
    ck_assert_int_eq(lq_bench_etcd_get_watched(AS_BYTES("\x5a\x02\x12\x00\x20\x01"), &watched), 0);
    ck_assert(!watched.deleted && watched.canceled);
}
