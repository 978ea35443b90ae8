/* Texts in which tests say what is sent and applied: words between blanks, up to a semicolon. A test
 * that can't say what it means is wrong, so it stops at once. */
#ifndef WORDS_H
#define WORDS_H

#include <stdint.h>

/* The next word, which there must be; `*at` moves behind it. */
const char *lq_words_next(const char **at);

/* The same for a decimal number. */
uint64_t lq_format_number(const char **at);

#endif
