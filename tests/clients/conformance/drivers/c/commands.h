/* Implements the driver commands with libloquet. */
#ifndef LQ_COMMANDS_H
#define LQ_COMMANDS_H

#include "line_protocol.h"
#include "loquet_set.h"

#include <stdatomic.h>

/* A command and the objects that it created. A command is never freed if later commands may refer
 * to it. */
struct lq_command {
    char *text;
    struct lq_line line;
    /* The earlier command that this command refers to: the one that created its client or lock, or
     * the one that it cancels. */
    struct lq_command *subject;
    struct loquet_client *_Atomic client;
    struct loquet_ticket *_Atomic ticket;
    struct loquet_set *_Atomic set;
    struct loquet_ticket **_Atomic tickets; /* those of `hold` */
    struct loquet_cancel *cancel;
    atomic_bool is_cancelled;
    bool is_named;
};

/* Executes `command` and writes its result line. Blocks until the command completes. */
void lq_command_run(struct lq_command *command);

/* Writes the result line of a command whose result has no fields. */
void lq_command_report(const struct lq_command *command, enum loquet_result result,
                       const struct loquet_why *why);

/* The loss callback for the lock of the command `context`. */
loquet_lost_fn lq_command_on_lost;

/* The commands in elections.c. */
void lq_command_campaign(struct lq_command *command);
void lq_command_lead(struct lq_command *command);
void lq_command_leader(struct lq_command *command);
void lq_command_observe(struct lq_command *command);

/* The commands in measurements.c. */
void lq_command_pairs(struct lq_command *command);
void lq_command_hold(struct lq_command *command);
void lq_command_held(struct lq_command *command);

#endif
