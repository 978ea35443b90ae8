/* Generates the help from the command, option and exit code tables. */
#ifndef LQ_HELP_H
#define LQ_HELP_H

#include "lq_cli.h"

/* Prints the help for `command`, or the general help if `command` is NULL. */
enum lq_exit lq_help_print(const struct lq_cli_command *command);

#endif
