/* Tests of the bounds-checked cursors: big-endian integers, exact bounds, sticky errors and huge
 * lengths. */
#include "lq_cursor.h"
#include "lq_test.h"

#include <string.h>

static const uint8_t counting[] = {0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x07, 0x08,
                                   0x09, 0x0A, 0x0B, 0x0C, 0x0D, 0x0E, 0x0F};

LQ_TEST(reads_big_endian_to_the_last_byte)
{
    struct lq_reader reader = lq_reader_of(counting, sizeof counting);

    ck_assert_uint_eq(lq_read_u8(&reader), 0x01);
    ck_assert_uint_eq(lq_read_u16(&reader), 0x0203);
    ck_assert_uint_eq(lq_read_u32(&reader), 0x04050607);
    ck_assert_uint_eq(lq_read_u64(&reader), UINT64_C(0x08090A0B0C0D0E0F));
    ck_assert_uint_eq(reader.left, 0);
    ck_assert(!reader.failed);
    ck_assert_ptr_eq(reader.at, counting + sizeof counting);
}

LQ_TEST(reads_bytes_in_place)
{
    struct lq_reader reader = lq_reader_of(counting, sizeof counting);

    ck_assert_ptr_eq(lq_read_bytes(&reader, 3), counting);
    ck_assert_ptr_eq(lq_read_bytes(&reader, 0), counting + 3);
    ck_assert_ptr_eq(lq_read_bytes(&reader, sizeof counting - 3), counting + 3);
    ck_assert_ptr_eq(lq_read_bytes(&reader, 0), counting + sizeof counting);
    ck_assert(!reader.failed);
}

/* Reads an integer of `width` bytes. */
static uint64_t read_width(struct lq_reader *reader, int width)
{
    switch (width) {
    case 1:
        return lq_read_u8(reader);
    case 2:
        return lq_read_u16(reader);
    case 4:
        return lq_read_u32(reader);
    default:
        return lq_read_u64(reader);
    }
}

static const int widths[] = {1, 2, 4, 8};

/* For each width, reads from an input that is one byte too short. The read returns 0 and consumes
 * nothing, and all later reads fail, even those that would fit. */
LQ_TABLE_TEST(a_read_beyond_the_end_is_sticky, widths)
{
    int width = widths[_i];
    struct lq_reader reader = lq_reader_of(counting, (size_t)width - 1);

    ck_assert_uint_eq(read_width(&reader, width), 0);
    ck_assert(reader.failed);
    ck_assert_uint_eq(reader.left, (size_t)width - 1);
    for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
        ck_assert_uint_eq(read_width(&reader, widths[i]), 0);
    }
    ck_assert_ptr_null(lq_read_bytes(&reader, 1));
    ck_assert_ptr_null(lq_read_bytes(&reader, 0));
    ck_assert(reader.failed);
    ck_assert_ptr_eq(reader.at, counting);
}

LQ_TEST(hostile_lengths_do_not_wrap)
{
    static const size_t lengths[] = {sizeof counting + 1, SIZE_MAX / 2, SIZE_MAX - 1, SIZE_MAX};

    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        struct lq_reader reader = lq_reader_of(counting, sizeof counting);
        uint8_t out[4] = {0};
        struct lq_writer writer = lq_writer_of(out, sizeof out);

        ck_assert_uint_eq(lq_read_u8(&reader), 1);
        ck_assert_ptr_null(lq_read_bytes(&reader, lengths[i]));
        ck_assert(reader.failed);
        lq_write_u8(&writer, 7);
        lq_write_bytes(&writer, counting, lengths[i]);
        ck_assert(writer.failed);
        ck_assert_uint_eq(out[0], 7);
        ck_assert_uint_eq(out[1], 0);
    }
}

LQ_TEST(an_empty_reader_fails_only_when_read)
{
    struct lq_reader reader = lq_reader_of(NULL, 0);

    (void)lq_read_bytes(&reader, 0);
    ck_assert(!reader.failed);
    ck_assert_uint_eq(lq_read_u8(&reader), 0);
    ck_assert(reader.failed);
}

LQ_TEST(writes_big_endian_to_the_last_byte)
{
    uint8_t bytes[sizeof counting + 1] = {0};
    struct lq_writer writer = lq_writer_of(bytes, sizeof counting);

    lq_write_u8(&writer, 0x01);
    lq_write_u16(&writer, 0x0203);
    lq_write_u32(&writer, 0x04050607);
    lq_write_bytes(&writer, NULL, 0);
    lq_write_u64(&writer, UINT64_C(0x08090A0B0C0D0E0F));
    ck_assert(!writer.failed);
    ck_assert_uint_eq(writer.left, 0);
    ck_assert_mem_eq(bytes, counting, sizeof counting);
    lq_write_u8(&writer, 0xFF);
    ck_assert(writer.failed);
    ck_assert_uint_eq(bytes[sizeof counting], 0);
}

static void write_width(struct lq_writer *writer, int width)
{
    switch (width) {
    case 1:
        lq_write_u8(writer, UINT8_MAX);
        break;
    case 2:
        lq_write_u16(writer, UINT16_MAX);
        break;
    case 4:
        lq_write_u32(writer, UINT32_MAX);
        break;
    default:
        lq_write_u64(writer, UINT64_MAX);
        break;
    }
}

/* For each width, writes to a buffer that is one byte too small. No part of the integer is written,
 * and all later writes fail, even those that would fit. */
LQ_TABLE_TEST(a_write_beyond_the_end_is_sticky, widths)
{
    int width = widths[_i];
    uint8_t bytes[8] = {0};
    const uint8_t zero[8] = {0};
    struct lq_writer writer = lq_writer_of(bytes, (size_t)width - 1);

    write_width(&writer, width);
    ck_assert(writer.failed);
    for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
        write_width(&writer, widths[i]);
    }
    lq_write_bytes(&writer, counting, 1);
    lq_write_bytes(&writer, NULL, 0);
    ck_assert(writer.failed);
    ck_assert_mem_eq(bytes, zero, sizeof bytes);
}

LQ_TEST(values_round_trip)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);

    for (int round = 0; round < 1000; round++) {
        uint8_t bytes[15];
        uint64_t value = lq_rand_next(&rand);
        struct lq_writer writer = lq_writer_of(bytes, sizeof bytes);
        struct lq_reader reader = lq_reader_of(bytes, sizeof bytes);

        lq_write_u64(&writer, value);
        lq_write_u8(&writer, (uint8_t)value);
        lq_write_u32(&writer, (uint32_t)value);
        lq_write_u16(&writer, (uint16_t)value);
        ck_assert_uint_eq(lq_read_u64(&reader), value);
        ck_assert_uint_eq(lq_read_u8(&reader), (uint8_t)value);
        ck_assert_uint_eq(lq_read_u32(&reader), (uint32_t)value);
        ck_assert_uint_eq(lq_read_u16(&reader), (uint16_t)value);
        ck_assert(!writer.failed && !reader.failed);
    }
}
