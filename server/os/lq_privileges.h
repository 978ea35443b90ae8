/* Privilege dropping: a server started as root switches to another user before it touches its files
 * or serves a client. */
#ifndef LQ_PRIVILEGES_H
#define LQ_PRIVILEGES_H

#include "lq_config.h"

#include <stdbool.h>
#include <sys/types.h>

struct lq_privileges {
    uid_t uid;
    gid_t gid;
    char name[LQ_CONFIG_TEXT]; /* empty if only the numeric ID is known */
};

/* Resolves USER[:GROUP], where each part is a name or a number. A numeric user without a passwd
 * entry requires a group. On failure, returns false with a message in `ret_why`. */
bool lq_privileges_find(const char *text, struct lq_privileges *ret_user, char *ret_why,
                        size_t cap);

/* Does the setup that requires root (binding the sockets, creating the data directory or chowning
 * an empty one), then switches permanently to `config->user` and drops all capabilities. If no user
 * is configured, the user ID is unchanged. Sets no_new_privs in either case. Logs an error and
 * returns false on failure. */
bool lq_privileges_drop(const struct lq_config *config);

#endif
