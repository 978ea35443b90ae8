/* Parses the command line using the command and option tables. */
#ifndef LQ_ARGS_H
#define LQ_ARGS_H

#include "lq_cli.h"

/* Parses `argv`. On a usage error, prints the error with a hint and returns false.
 *
 * Options may appear before the command and between its arguments, up to "--". For `run`, they end
 * at the child command. If `help` is set, the remaining arguments are not checked and `command` may
 * be NULL. */
bool lq_args_parse(struct lq_cli *ret_cli, int argc, char **argv);

#endif
