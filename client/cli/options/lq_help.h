/* Generates the help from the tables of commands, actions, options and exit codes.
 *
 * client/man/make_man.py turns this text into the manual page, and deploy/site/command_reference.py
 * into docs/reference/commands.md. Its layout therefore matters: a line that ends with a colon is a
 * title, and a row has two spaces before its term and at least two after. Code, and tables in
 * Markdown, are indented by four. */
#ifndef LQ_HELP_H
#define LQ_HELP_H

#include "lq_cli.h"

#include <stdio.h>

/* Prints the overview, which fits in 50 lines. */
void lq_help_print_overview(FILE *stream);

/* Prints the help of `command` to standard output, or only that of `action` unless it is NULL. */
void lq_help_print_command(const struct lq_cli_command *command,
                           const struct lq_cli_action *action);

/* Prints the options in the groups `set` to standard output. Uses the wording that `command` has for
 * them, unless it is NULL. */
void lq_help_print_options(uint64_t set, const struct lq_cli_command *command);

#endif
