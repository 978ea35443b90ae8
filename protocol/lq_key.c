/* Validates lock keys and UTF-8 text. */
#include "lq_key.h"

#include "lq_limits.h"

#include <string.h>
#include <unistr.h>

/* A 64-bit word in which every byte has the value `byte`. */
#define EACH_BYTE(byte) (UINT64_C(0x0101010101010101) * (byte))

/* Returns the length of the leading ASCII run. Most keys are pure ASCII, so this fast path checks
 * eight bytes at a time. */
static size_t ascii_prefix(const uint8_t *bytes, size_t len)
{
    size_t at = 0;
    while (len - at >= sizeof(uint64_t)) {
        uint64_t word;
        memcpy(&word, bytes + at, sizeof word);
        if ((word & EACH_BYTE(0x80)) != 0) {
            break;
        }
        at += sizeof word;
    }
    while (at < len && bytes[at] < 0x80) {
        at++;
    }
    return at;
}

bool lq_key_is_utf8(const uint8_t *bytes, size_t len)
{
    size_t ascii = ascii_prefix(bytes, len);
    return ascii == len || u8_check(bytes + ascii, len - ascii) == NULL;
}

/* Returns true if the key is certainly ASCII without a line feed. Subtracting '\n' + 1 from all
 * bytes of a word sets a high bit if any of them is smaller than that. */
static bool is_plain(const uint8_t *bytes, size_t len)
{
    uint64_t word, seen = 0;
    if (len < sizeof word) {
        return false;
    }
    for (size_t at = 0; at < len; at += sizeof word) {
        /* the last word may overlap the previous one */
        memcpy(&word, bytes + (at < len - sizeof word ? at : len - sizeof word), sizeof word);
        seen |= word | (word - EACH_BYTE('\n' + 1));
    }
    return (seen & EACH_BYTE(0x80)) == 0;
}

bool lq_key_is_valid(const uint8_t *bytes, size_t len)
{
    return len >= 1 && len <= LQ_KEY_MAX &&
           (is_plain(bytes, len) ||
            (memchr(bytes, '\n', len) == NULL && lq_key_is_utf8(bytes, len)));
}
