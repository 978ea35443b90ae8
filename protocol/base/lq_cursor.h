/* Bounds-checked cursors for reading and writing bytes. Errors are sticky: read or write all
 * fields, then check `failed` once. Integers are big-endian, as on the wire. A cursor never owns
 * its bytes. */
#ifndef LQ_CURSOR_H
#define LQ_CURSOR_H

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct lq_reader {
    const uint8_t *at;
    size_t left;
    bool failed; /* a read ran past the end; all later reads return 0 or NULL */
};

struct lq_writer {
    uint8_t *at;
    size_t left;
    bool failed; /* a write did not fit; all later writes are ignored */
};

/* Inlining is forced because every field of every request goes through these functions. When
 * inlined, a cursor stays in registers and a field costs one move. Otherwise the compiler calls
 * memcpy even for a single byte. */
#define LQ_CURSOR_FN __attribute__((always_inline)) static inline

LQ_CURSOR_FN struct lq_reader lq_reader_of(const uint8_t *bytes, size_t len)
{
    return (struct lq_reader){.at = bytes, .left = len};
}

/* Consumes `len` bytes and returns a pointer to them in the input, or NULL if fewer remain. */
LQ_CURSOR_FN const uint8_t *lq_read_bytes(struct lq_reader *reader, size_t len)
{
    const uint8_t *bytes = reader->at;
    if (reader->failed || len > reader->left) {
        reader->failed = true;
        return NULL;
    }
    reader->at += len;
    reader->left -= len;
    return bytes;
}

/* Copies the next `len` bytes to `ret_value`, or leaves `ret_value` unchanged if fewer remain. */
LQ_CURSOR_FN void lq_read_into(struct lq_reader *reader, void *ret_value, size_t len)
{
    const uint8_t *bytes = lq_read_bytes(reader, len);
    if (!reader->failed && len > 0) {
        memcpy(ret_value, bytes, len);
    }
}

LQ_CURSOR_FN uint8_t lq_read_u8(struct lq_reader *reader)
{
    uint8_t value = 0;
    lq_read_into(reader, &value, sizeof value);
    return value;
}

LQ_CURSOR_FN uint16_t lq_read_u16(struct lq_reader *reader)
{
    uint16_t value = 0;
    lq_read_into(reader, &value, sizeof value);
    return be16toh(value);
}

LQ_CURSOR_FN uint32_t lq_read_u32(struct lq_reader *reader)
{
    uint32_t value = 0;
    lq_read_into(reader, &value, sizeof value);
    return be32toh(value);
}

LQ_CURSOR_FN uint64_t lq_read_u64(struct lq_reader *reader)
{
    uint64_t value = 0;
    lq_read_into(reader, &value, sizeof value);
    return be64toh(value);
}

LQ_CURSOR_FN struct lq_writer lq_writer_of(uint8_t *bytes, size_t len)
{
    return (struct lq_writer){.at = bytes, .left = len};
}

LQ_CURSOR_FN void lq_write_bytes(struct lq_writer *writer, const void *bytes, size_t len)
{
    if (writer->failed || len > writer->left) {
        writer->failed = true;
        return;
    }
    if (len == 0) {
        return; /* avoid memcpy, because `bytes` may be NULL if `len` is 0 */
    }
    memcpy(writer->at, bytes, len);
    writer->at += len;
    writer->left -= len;
}

LQ_CURSOR_FN void lq_write_u8(struct lq_writer *writer, uint8_t value)
{
    lq_write_bytes(writer, &value, sizeof value);
}

LQ_CURSOR_FN void lq_write_u16(struct lq_writer *writer, uint16_t value)
{
    value = htobe16(value);
    lq_write_bytes(writer, &value, sizeof value);
}

LQ_CURSOR_FN void lq_write_u32(struct lq_writer *writer, uint32_t value)
{
    value = htobe32(value);
    lq_write_bytes(writer, &value, sizeof value);
}

LQ_CURSOR_FN void lq_write_u64(struct lq_writer *writer, uint64_t value)
{
    value = htobe64(value);
    lq_write_bytes(writer, &value, sizeof value);
}

#endif
