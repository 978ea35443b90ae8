/* Key validation. A key is 1 to LQ_KEY_MAX bytes of valid UTF-8 without a line feed
 * (docs/internals/protocol.md, "Frames"). */
#ifndef LQ_KEY_H
#define LQ_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns true if the bytes are valid UTF-8: no overlong encodings, no surrogates and nothing above
 * U+10FFFF. NUL is allowed. */
bool lq_key_is_utf8(const uint8_t *bytes, size_t len);

/* Returns true if the bytes are a valid key. Call it before encoding a frame; the frame decoder
 * does its own validation. */
bool lq_key_is_valid(const uint8_t *bytes, size_t len);

#endif
