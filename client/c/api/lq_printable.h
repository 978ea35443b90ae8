/* Sanitizes untrusted text for a terminal or a log. */
#ifndef LQ_PRINTABLE_H
#define LQ_PRINTABLE_H

#include <stddef.h>

/* Copies text, replacing invalid UTF-8 and control characters with '?'. Truncates at a character
 * boundary. */
void lq_printable_copy(char *ret_text, size_t cap, const void *text, size_t len);

#endif
