#include "lq_wrap.h"

#include <string.h>

#define COLUMNS 80

/* Returns the length of the words at the start of `text` that fit in `room`, or of the first. */
static size_t line_len(const char *text, size_t room)
{
    size_t len = strcspn(text, " ");

    while (text[len] != '\0') {
        size_t longer = len + 1 + strcspn(text + len + 1, " ");
        if (longer > room) {
            break;
        }
        len = longer;
    }
    return len;
}

void lq_wrap_print(FILE *stream, const char *text, int indent, int used)
{
    if (used > 0 && used >= indent) {
        (void)fputc('\n', stream);
        used = 0;
    }
    while (*text != '\0') {
        size_t len = line_len(text, (size_t)(COLUMNS - indent));
        (void)fprintf(stream, "%*s%.*s\n", indent - used, "", (int)len, text);
        text += len + (text[len] == ' ');
        used = 0;
    }
}
