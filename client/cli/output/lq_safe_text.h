/* Escapes untrusted text for terminal output, and detects invisible or misleading characters. No
 * I/O. */
#ifndef LQ_SAFE_TEXT_H
#define LQ_SAFE_TEXT_H

#include "lq_limits.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

/* Buffer size for lq_text_non_ascii_hint. */
#define LQ_TEXT_HINT_MAX 320

/* Maximum length of one escaped character, "\U0010ffff". */
#define LQ_TEXT_ESCAPED_MAX 10

/* Copies `text`, escaping control and bidirectional characters ("\x1b", "\u202e") and invalid UTF-8
 * bytes ("\xff"). Truncates at a character boundary if `cap` is too small. */
void lq_text_escape(char *ret_text, size_t cap, const char *text);

/* Like vsnprintf followed by lq_text_escape, for text of up to 2 KiB. */
__attribute__((format(printf, 3, 0))) void lq_text_format(char *ret_text, size_t cap,
                                                          const char *format, va_list arguments);

/* Returns true if lq_text_escape would escape any part of `text`. */
bool lq_text_needs_escape(const char *text);

/* Returns the display width of escaped text, in terminal columns. */
size_t lq_text_width(const char *text);

/* Returns how many leading bytes of escaped text fit into `width` columns. */
size_t lq_text_fit(const char *text, size_t width);

/* Replaces the middle of escaped text with "..." if it is wider than `width`, which must be at
 * least 3. Both ends are kept, because keys tend to differ at the end. */
void lq_text_shorten(char *text, size_t width);

/* Buffer size for a key in which every byte is escaped. */
#define LQ_TEXT_QUOTED_MAX (4 * LQ_KEY_MAX + 4)

/* Quotes at most LQ_KEY_MAX bytes as one shell word that is safe to print and hides no characters:
 * plain, 'with spaces', or $'with \x1b'. */
void lq_text_quote(char ret_text[LQ_TEXT_QUOTED_MAX], const char *bytes, size_t len);

/* Writes a hint that names the first character of `text` that is not printable ASCII, such as "
 * (contains a FULLWIDTH DIGIT FIVE, U+FF15)". Writes "" if there is none. The hint has at most
 * LQ_TEXT_HINT_MAX bytes. */
void lq_text_non_ascii_hint(char *ret_text, size_t cap, const char *text);

/* Like lq_text_non_ascii_hint, but examines only the given line of `text`, counting from 1. */
void lq_text_non_ascii_hint_for_line(char *ret_text, size_t cap, const char *text, int line);

/* Returns true if `text` starts with a non-ASCII dash. Word processors often replace the "-" of an
 * option with such a dash. */
bool lq_text_has_unicode_dash(const char *text);

/* Returns true if `text` contains a whitespace or zero-width character. */
bool lq_text_has_blank(const char *text);

/* Returns a phrase that explains why a key may not be what it looks like, such as "starts or ends
 * with whitespace". Returns NULL if the key is unsuspicious. */
const char *lq_text_key_warning(const char *key);

#endif
