/* Other people's text, made fit for a terminal or a log. */
#ifndef LQ_PRINTABLE_H
#define LQ_PRINTABLE_H

#include <stddef.h>

/* Copies text, and puts ? for what should not be printed. Cuts between characters. */
void lq_printable_copy(char *ret_text, size_t cap, const void *text, size_t len);

#endif
