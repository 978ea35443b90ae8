/* Who we are, for those who find our lock held: "HOST/PID PROGRAM", unless the user says something
 * else. */
#ifndef LQ_CLIENT_NAME_H
#define LQ_CLIENT_NAME_H

#include "lq_cli.h"

/* Writes our name, as UTF-8 without line feed, cut to `cap`: that of --name, else LOQUET_NAME, else
 * of a configuration file. Else it is made of what helps somebody to find the cause: for `run` the
 * command, and the process number of loquet, which passes signals on to it; for other commands,
 * which end at once, the script or shell that called loquet. Arguments are never in it, as they may
 * be secret. */
void lq_client_name_get(const struct lq_cli *cli, char *ret_name, size_t cap);

/* "USER@HOST", for the servers' logs of who changed something: one line of UTF-8 of at most
 * LQ_NAME_MAX bytes, in static memory. Under sudo it is the user who called that. */
const char *lq_client_name_user(void);

#endif
