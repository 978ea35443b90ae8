/* Word wrapping for the help of loquet and loquetd. */
#ifndef LQ_WRAP_H
#define LQ_WRAP_H

#include <stdio.h>

/* Prints ASCII `text` in lines of at most 80 columns, indented by `indent`. The current line
 * already has `used` columns of output; if they reach the indentation, the text starts on the next
 * line. A word that does not fit on a line is not split. */
void lq_wrap_print(FILE *stream, const char *text, int indent, int used);

#endif
