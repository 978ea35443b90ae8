/* Implements the driver commands with libloquet. */
#ifndef LQ_COMMANDS_H
#define LQ_COMMANDS_H

#include "line_protocol.h"
#include "loquet.h"

#include <stdatomic.h>

/* A command and the objects it created. It is never freed if later commands can refer to it. */
struct lq_command {
    char *text;
    struct lq_line line;
    /* The command that created the client or lock to use, or the command to cancel. */
    struct lq_command *subject;
    struct loquet_client *_Atomic client;
    struct loquet_ticket *_Atomic ticket;
    struct loquet_cancel *cancel;
    atomic_bool is_cancelled;
    bool is_named;
};

/* Executes `command` and writes its result line. Blocks until the command completes. */
void lq_command_run(struct lq_command *command);

#endif
