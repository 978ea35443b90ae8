#include "zookeeper_wire.h"

#include <endian.h>
#include <string.h>

enum {
    OP_CREATE = 1,
    OP_DELETE = 2,
    OP_GET_DATA = 4,
    OP_GET_CHILDREN = 8,
    OP_CLOSE_SESSION = -11,
    ALL_PERMISSIONS = 31,
    ANY_VERSION = -1,
    PASSWORD_BYTES = 16,
};

/* ---- Encoding. */

static uint8_t *put_int(uint8_t *out, int32_t n)
{
    uint32_t wire = htobe32((uint32_t)n);
    memcpy(out, &wire, sizeof wire);
    return out + sizeof wire;
}

static uint8_t *put_zeros(uint8_t *out, size_t n)
{
    memset(out, 0, n);
    return out + n;
}

static uint8_t *put_string(uint8_t *out, const void *bytes, size_t len)
{
    out = put_int(out, (int32_t)len);
    memcpy(out, bytes, len);
    return out + len;
}

/* Writes a request's header after the space for its length. */
static uint8_t *put_header(uint8_t *message, uint32_t xid, int32_t op)
{
    return put_int(put_int(message + 4, (int32_t)xid), op);
}

/* Writes the length of the message that ends at `end`, and returns `end`. */
static uint8_t *put_length(uint8_t *message, uint8_t *end)
{
    (void)put_int(message, (int32_t)(end - message - 4));
    return end;
}

uint8_t *lq_bench_zk_put_connect(uint8_t *out, uint32_t timeout_ms)
{
    uint8_t *at = put_zeros(out + 4, 4 + 8); /* protocol version, and last transaction seen */
    at = put_int(at, (int32_t)timeout_ms);
    at = put_zeros(at, 8); /* session ID: 0 requests a new session */
    at = put_zeros(put_int(at, PASSWORD_BYTES), PASSWORD_BYTES);
    return put_length(out, put_zeros(at, 1)); /* not read-only */
}

uint8_t *lq_bench_zk_put_close(uint8_t *out, uint32_t xid)
{
    return put_length(out, put_header(out, xid, OP_CLOSE_SESSION));
}

uint8_t *lq_bench_zk_put_create(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path,
                                enum lq_bench_zk_mode mode)
{
    uint8_t *at = put_string(put_header(out, xid, OP_CREATE), path.bytes, path.len);
    at = put_int(at, 0); /* no data */
    at = put_int(at, 1); /* an ACL of one entry */
    at = put_int(at, ALL_PERMISSIONS);
    at = put_string(at, "world", 5);
    at = put_string(at, "anyone", 6);
    return put_length(out, put_int(at, (int32_t)mode));
}

uint8_t *lq_bench_zk_put_delete(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path)
{
    uint8_t *at = put_string(put_header(out, xid, OP_DELETE), path.bytes, path.len);
    return put_length(out, put_int(at, ANY_VERSION));
}

uint8_t *lq_bench_zk_put_list(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path)
{
    uint8_t *at = put_string(put_header(out, xid, OP_GET_CHILDREN), path.bytes, path.len);
    *at++ = 0; /* no watch */
    return put_length(out, at);
}

uint8_t *lq_bench_zk_put_watch(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path)
{
    uint8_t *at = put_string(put_header(out, xid, OP_GET_DATA), path.bytes, path.len);
    *at++ = 1; /* set a watch */
    return put_length(out, at);
}

/* ---- Decoding. */

/* Consumes `n` bytes and returns them, or NULL if fewer are left. */
static const uint8_t *consume(struct lq_bench_zk_reader *reader, size_t n)
{
    const uint8_t *bytes = reader->at;
    if (reader->is_truncated || n > reader->left) {
        reader->is_truncated = true;
        return NULL;
    }
    reader->at += n;
    reader->left -= n;
    return bytes;
}

int32_t lq_bench_zk_get_int(struct lq_bench_zk_reader *reader)
{
    uint32_t wire = 0;
    const uint8_t *bytes = consume(reader, sizeof wire);
    if (bytes != NULL)
        memcpy(&wire, bytes, sizeof wire);
    return (int32_t)be32toh(wire);
}

uint64_t lq_bench_zk_get_long(struct lq_bench_zk_reader *reader)
{
    uint64_t high = (uint32_t)lq_bench_zk_get_int(reader);
    return high << 32 | (uint32_t)lq_bench_zk_get_int(reader);
}

struct lq_bench_zk_string lq_bench_zk_get_string(struct lq_bench_zk_reader *reader)
{
    size_t len = (uint32_t)lq_bench_zk_get_int(reader);
    const uint8_t *bytes = consume(reader, len);
    return (struct lq_bench_zk_string){bytes, bytes != NULL ? len : 0};
}
