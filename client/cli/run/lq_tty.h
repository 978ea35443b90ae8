/* Manages the foreground process group of the controlling terminal. The command runs in its own
 * process group, so it must be lent the terminal in order to read from it and to receive Ctrl-C. */
#ifndef LQ_TTY_H
#define LQ_TTY_H

#include <stdbool.h>
#include <sys/types.h>

struct lq_tty {
    int fd;         /* -1 if there is no controlling terminal */
    pid_t owner;    /* the frontend's process group, which contains the calling script */
    pid_t borrower; /* the command's group while the terminal is lent to it, or else 0 */
};

/* Opens the controlling terminal, if there is one. */
void lq_tty_init(struct lq_tty *tty);

/* Returns true if the owner is in the foreground, and so may hand the terminal to the command. */
bool lq_tty_is_ours(const struct lq_tty *tty);

/* Returns true if the command should get the terminal from the start: we are in the foreground, and
 * standard input and output are both terminals. In a pipeline, other processes may need the
 * terminal, so the command gets it only when it tries to use it (lq_run_frontend.c). */
bool lq_tty_is_wanted(const struct lq_tty *tty);

/* Makes `group` the foreground process group, if the owner currently is. */
void lq_tty_lend(struct lq_tty *tty, pid_t group);

/* Returns the terminal to its owner, if the caller's own process group is in the foreground. Leaves
 * TTOU caught and unblocked. */
void lq_tty_give_back(const struct lq_tty *tty);

/* Moves our process group back to the foreground, if the terminal was lent. Leaves it to a
 * shell that has taken it since, as one does when Ctrl-C has ended the calling script. */
void lq_tty_take_back(struct lq_tty *tty);

#endif
