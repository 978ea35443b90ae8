/* Texts of users and servers: makes them safe to print, and finds characters in them that people do
 * not see. Pure. */
#ifndef LQ_SAFE_TEXT_H
#define LQ_SAFE_TEXT_H

#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>

/* Room for what lq_text_odd says. */
#define LQ_TEXT_ODD_MAX 320

/* The most bytes that one character becomes: "\U0010ffff". */
#define LQ_TEXT_SHOWN_MAX 10

/* Copies a text for a terminal: control characters and those that change the direction of writing
 * become "\x1b" or "\u202e", bytes that are no UTF-8 "\xff". All else stays as it is. Cuts between
 * characters when `cap` is too small. */
void lq_text_show(char *ret_text, size_t cap, const char *text);

/* The columns that a text of lq_text_show takes on a terminal. */
size_t lq_text_width(const char *text);

/* How many bytes at the beginning of such a text fit into `width` columns. */
size_t lq_text_fit(const char *text, size_t width);

/* Replaces the middle of such a text by "..." if it is wider than `width`, which is at least 3.
 * Keys tend to differ at their ends. */
void lq_text_shorten(char *text, size_t width);

/* Room for a key in which every byte is escaped. */
#define LQ_TEXT_QUOTED_MAX (4 * LQ_KEY_MAX + 4)

/* Writes at most LQ_KEY_MAX bytes as one word of a shell, safe to print, and with nothing hidden:
 * plain, 'with blanks', or $'with \x1b'. */
void lq_text_quote(char ret_text[LQ_TEXT_QUOTED_MAX], const char *bytes, size_t len);

/* Describes the first character that is not printable ASCII, in a text that should have nothing
 * else: " (it has a FULLWIDTH DIGIT FIVE in it, U+FF15)"; "" when there is nothing. At most
 * LQ_TEXT_ODD_MAX bytes. */
void lq_text_odd(char *ret_text, size_t cap, const char *text);

/* The same of one line of a text; the first is 1. */
void lq_text_odd_line(char *ret_text, size_t cap, const char *text, int line);

/* Whether a text begins with another dash than the "-" of options: text processors replace "-" by
 * such dashes. */
bool lq_text_has_unicode_dash(const char *text);

/* Whether a text has a character that looks like a blank, or is invisible. */
bool lq_text_has_blank(const char *text);

/* Says why a key may differ from what it looks like, as a part of a sentence: "ends with a blank".
 * NULL: no reason for doubt. */
const char *lq_text_doubt(const char *key);

#endif
