/* Property checks for client protocol frames, shared by the unit tests, the golden vectors and the
 * fuzzer. Provides one interface for both directions of the protocol, a generator of valid frames,
 * and a check of the properties that must hold for any byte stream. */
#ifndef LQ_FRAME_PROPERTIES_H
#define LQ_FRAME_PROPERTIES_H

#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <stdbool.h>

/* One direction of the client protocol: requests or responses. */
struct lq_direction {
    const char *name; /* label for test output */
    const char *ops;  /* all opcodes of this direction */
    enum lq_decoded (*decode)(const uint8_t *bytes, size_t len, struct lq_frame *ret_frame,
                              size_t *ret_used);
    size_t (*encode)(const struct lq_frame *frame, uint8_t *ret_bytes, size_t cap);
};

extern const struct lq_direction lq_requests;
extern const struct lq_direction lq_responses;

/* Returns a valid frame for `direction` with random field values, biased toward boundary values and
 * line feed bytes (0x0A). The key is stored in `ret_key`, which needs LQ_KEY_MAX bytes. */
struct lq_frame lq_props_random_frame(const struct lq_direction *direction, struct lq_rand *rand,
                                      uint8_t *ret_key);

bool lq_props_equal(const struct lq_frame *a, const struct lq_frame *b);

/* Decodes a stream of `len` bytes and checks the properties that hold for any input:
 * - Every proper prefix of a frame is reported as incomplete.
 * - A decoding error stays the same regardless of the bytes that follow.
 * - The decoder leaves its outputs unmodified where its contract says so.
 * - A decoded frame encodes to the original bytes.
 *
 * Each prefix is placed at the end of a buffer, so that a sanitizer detects overreads. Returns NULL
 * if all properties hold, or a description of the violation. */
const char *lq_props_check_stream(const struct lq_direction *direction, const uint8_t *bytes,
                                  size_t len);

#endif
