/* Lenient parsing of numbers typed by users. No I/O. */
#ifndef LQ_NUMBER_H
#define LQ_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

/* Parses an integer that is no greater than `max`. The caller must choose a `max` far below 2^60.
 * Accepts surrounding whitespace, a leading plus sign and a zero fraction such as ".00". */
bool lq_number_read(const char *text, uint64_t max, uint64_t *ret_value);

/* Parses a token, which is a 64-bit decimal number, ignoring surrounding whitespace. Returns NULL
 * or an error message. */
const char *lq_number_token(const char *text, uint64_t *ret_token);

/* Like lq_number_token, for a line that `loquet acquire` printed: a space and items may follow the token. */
const char *lq_number_grant(const char *text, uint64_t *ret_token);

/* Returns true if `text` is `word`, in any case and with any whitespace around it. */
bool lq_number_is_word(const char *text, const char *word);

static inline bool lq_number_is_forever(const char *text)
{
    return lq_number_is_word(text, "forever");
}

#endif
