/* Asks the user to confirm a destructive action. */
#ifndef LQ_PROMPT_H
#define LQ_PROMPT_H

#include <stdbool.h>

/* Returns true if standard input and standard error are terminals. */
bool lq_prompt_is_possible(void);

/* Prints `question` on standard error, and returns true if the user types y or yes. */
bool lq_prompt_confirm(const char *question);

#endif
