/* The holder name that other clients see when they find a lock held. */
#ifndef LQ_CLIENT_NAME_H
#define LQ_CLIENT_NAME_H

#include "lq_cli.h"

/* Writes the client name as single-line UTF-8, truncated to `cap`. The name comes from --name,
 * LOQUET_NAME or a configuration file, in that order.
 *
 * The default is "HOST/PID PROGRAM", chosen to help an operator find the holder. For `loquet run`,
 * PROGRAM is the child command, and PID is that of loquet, which forwards signals to the child.
 * Other subcommands exit immediately, so for them the default names the calling script or shell.
 * Arguments are never included, because they may contain secrets.
 *
 * With --once-per, a chosen name becomes "NAME on HOST" (lq_job_name.h). */
void lq_client_name_get(const struct lq_cli *cli, char *ret_name, size_t cap);

/* Returns "USER@HOST" for the servers' audit logs, as single-line UTF-8 of at most LQ_NAME_MAX
 * bytes in static memory. Under sudo, USER is the invoking user. */
const char *lq_client_name_user(void);

/* Returns true if the parent process is a shell. */
bool lq_client_name_is_parent_shell(void);

#endif
