/* Signals as something to read. They are blocked and read from a signalfd, so none is lost between
 * two looks, and no handler interrupts the loop. */
#ifndef LQ_SIGNALS_H
#define LQ_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

struct lq_signals {
    sigset_t before; /* the mask that loquet was started with, for the command */
    sigset_t ours;
    int fd;
    bool chld_ignored; /* loquet was started with SIGCHLD ignored, so the command will be, too */
};

/* To be called at the start of the program. The kernel has no default action for signals to the
 * first process of a container: a signal that is not handled would not end it. */
void lq_signals_begin(void);

/* Blocks the signals that end a process by default, such as TERM, INT and HUP, except for faults of
 * the program itself. One that was ignored when loquet was started (nohup, a background job) stays
 * ignored. False with errno set when there is no file descriptor. */
bool lq_signals_init(struct lq_signals *signals);

/* From now on also TSTP and CONT, which a running command is to see. */
void lq_signals_add_job_control(struct lq_signals *signals);

/* The same, and WINCH: for a program that fills the terminal. */
void lq_signals_add_screen(struct lq_signals *signals);

/* Does what a TSTP that was read would have done: stops this process, if a shell can continue it. */
void lq_signals_suspend(void);

/* The next signal that came, 0 when there is none. Does not block. */
int lq_signals_read(const struct lq_signals *signals);

/* Waits until a descriptor has room for a line or two; a full pipe or a stopped terminal has none.
 * Returns 0, or the signal that came first. */
int lq_signals_await_output(const struct lq_signals *signals, int fd);

/* In a child that is about to execute a command: restores the signals as loquet found them. */
void lq_signals_restore(const struct lq_signals *signals);

/* "TERM" for SIGTERM; the number of one without a name. Good until the next call. */
const char *lq_signals_name(int number);

#endif
