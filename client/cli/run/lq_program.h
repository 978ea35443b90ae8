/* Tells from the words of a command which program it runs, and whether that program exists. */
#ifndef LQ_PROGRAM_H
#define LQ_PROGRAM_H

#include <stdbool.h>

/* Looks for a program as execvp does. Returns 0, or ENOENT, or EACCES if it cannot be executed. */
int lq_program_find(const char *word);

struct lq_program_lookup {
    int word;  /* the index of the program among the command's words */
    int error; /* as from lq_program_find */
};

/* Looks for the program without which a command does nothing. That is its first word, unless it begins
 * with timeout, nice or nohup. `args` is NULL-terminated and not empty, as below. */
struct lq_program_lookup lq_program_find_needed(char *const *args);

/* Returns the name by which a user would know a command that is about to run, such as "psql" for
 * "timeout 1h psql -X". Returns NULL if the first word is no program. The result is always the name of an
 * existing file, because any other word may contain a secret, as PASSWORD=x does. */
const char *lq_program_of_command(char *const *args);

/* Returns the name by which a user would know a running process, such as "nightly.sh" for
 * "bash -e /opt/nightly.sh --all". */
const char *lq_program_of_process(char *const *args);

bool lq_program_is_shell(const char *word);

#endif
