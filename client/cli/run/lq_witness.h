/* The witness, "lq-witness", is an idle sibling of the command that tells the supervisor which
 * signals it receives. A parent cannot see the signals of its child, but must know of two kinds:
 *
 * - Those that a service manager sends to all processes, which must not be forwarded as well.
 * - Those of the terminal, such as Ctrl-C. They reach only the command's process group, but are also
 *   meant for the calling script. The witness joins that group if there is a terminal, and gives
 *   the terminal back before it exits, so that later keys reach the script directly.
 *
 * A run works without a witness, except for these two cases. */
#ifndef LQ_WITNESS_H
#define LQ_WITNESS_H

#include "lq_run.h"

struct lq_witness {
    pid_t pid; /* 0 if there is none */
    int fd;    /* readable when there is a signal to read; -1 once the witness has exited */
    bool is_plain_child; /* waitpid(-1) sees it */
};

/* Starts the witness of process group `group`. The caller must have blocked all signals. Where the
 * system allows it, waitpid(-1) ignores the witness, so that ECHILD still means that all processes of the
 * command have exited. */
void lq_witness_start(struct lq_witness *witness, const struct lq_run *run, pid_t group);

/* Returns the next signal that another process than the caller has sent, or false. Does not block. */
bool lq_witness_read(struct lq_witness *witness, struct lq_signal *ret_signal);

/* Makes the witness give the terminal back, report its pending signals and exit. Does not block. */
void lq_witness_dismiss(const struct lq_witness *witness);

/* Dismisses the witness and waits until it has exited. Its reports can still be read. */
void lq_witness_stop(struct lq_witness *witness);

#endif
