#include "lq_prompt.h"

#include <stdio.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

bool lq_prompt_is_possible(void)
{
    return isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1;
}

bool lq_prompt_confirm(const char *question)
{
    char line[200], word[8], more;

    (void)tcflush(STDIN_FILENO, TCIFLUSH); /* discard input typed before the prompt */
    (void)fprintf(stderr, "%s [y/N] ", question);
    if (fgets(line, sizeof line, stdin) == NULL) {
        (void)fputc('\n', stderr);
        return false;
    }
    return sscanf(line, "%7s %c", word, &more) == 1 &&
           (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0);
}
