/* The commands of a driver, as calls of libloquet. */
#ifndef LQ_COMMANDS_H
#define LQ_COMMANDS_H

#include "line.h"
#include "loquet.h"

#include <stdatomic.h>

/* A command, and what it made. Those that later ones may refer to live as long as the program. */
struct lq_command {
    char *text;
    struct lq_line line;
    struct lq_command *subject; /* the one that made its client or lock, or the one to cancel */
    struct loquet_client *_Atomic client;
    struct loquet_ticket *_Atomic ticket;
    struct loquet_cancel *cancel;
    atomic_bool is_cancelled;
    bool is_named;
};

/* Executes it, and writes its result. Blocks. */
void lq_command_run(struct lq_command *command);

#endif
