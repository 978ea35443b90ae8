/* Sanitizes untrusted text for a terminal or a log. */
#ifndef LQ_PRINTABLE_H
#define LQ_PRINTABLE_H

#include "lq_client_limits.h"

#include <stdbool.h>
#include <stddef.h>

/* Copies text, replacing invalid UTF-8 and control characters with '?'. Truncates at a character
 * boundary. */
void lq_printable_copy(char *ret_text, size_t cap, const void *text, size_t len);

/* Writes a key as messages show it: sanitized, in quotes, and with "..." if it is cut. */
#define LQ_KEY_QUOTED_MAX (LQ_KEY_SHOWN_MAX + sizeof "'...'")
void lq_printable_key(char ret_text[LQ_KEY_QUOTED_MAX], const void *key, size_t key_len);

/* Returns whether a path looks like PEM text, that text in base64, or its body alone. It
 * may then hold a private key, and must not be shown. */
bool lq_printable_looks_like_pem(const char *text);

#endif
