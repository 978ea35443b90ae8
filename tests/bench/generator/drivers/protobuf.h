/* A minimal protocol buffers codec that writes and reads varints and byte strings in a bounded
 * buffer. Errors are sticky: once a cursor runs out of space or reads malformed data, its `bad`
 * flag stays set, so the caller only needs to check at the end. */
#ifndef LQ_BENCH_PROTOBUF_H
#define LQ_BENCH_PROTOBUF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_bench_pb_out {
    uint8_t *at, *end;
    bool bad; /* the buffer overflowed, so the message is unusable */
};

/* A decoded field. A number is in `value`. A string or nested message is in `bytes`, which points
 * into the input. */
struct lq_bench_pb_field {
    uint32_t number;
    uint64_t value;
    const uint8_t *bytes; /* NULL if the field is a number */
    size_t len;
};

struct lq_bench_pb_in {
    const uint8_t *at, *end;
    bool bad; /* the input is malformed */
};

void lq_bench_pb_put_number(struct lq_bench_pb_out *out, uint32_t field, uint64_t value);
void lq_bench_pb_put_bytes(struct lq_bench_pb_out *out, uint32_t field, const uint8_t *bytes,
                           size_t len);

/* These two functions open and close a nested message of up to 16,383 bytes, which contains
 * everything written between the two calls. `begin` is the return value of lq_bench_pb_open(). */
uint8_t *lq_bench_pb_open(struct lq_bench_pb_out *out, uint32_t field);
void lq_bench_pb_close(struct lq_bench_pb_out *out, const uint8_t *begin);

struct lq_bench_pb_in lq_bench_pb_in(const uint8_t *bytes, size_t len);

/* Reads the next field. Returns false at the end of the input or on malformed input. */
bool lq_bench_pb_next(struct lq_bench_pb_in *in, struct lq_bench_pb_field *ret);

#endif
