/* Synchronous signal handling. Signals are blocked and read from a signalfd, so none is lost
 * between polls and no handler interrupts the event loop. */
#ifndef LQ_SIGNALS_H
#define LQ_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

enum lq_signal_origin {
    LQ_SIGNAL_FROM_PROCESS,
    LQ_SIGNAL_FROM_ANCESTOR, /* such as a service manager; only `loquet run` tells these apart */
    LQ_SIGNAL_FROM_KERNEL,   /* the terminal, or a timer */
};

struct lq_signal {
    int number;
    enum lq_signal_origin origin;
    pid_t sender; /* 0 for the kernel, and for a process outside of our PID namespace */
};

struct lq_signals {
    sigset_t before; /* signal mask at startup, restored for the child command */
    sigset_t ours;
    int fd;
    bool chld_ignored; /* SIGCHLD was ignored at startup; restored for the child command */
};

/* Installs handlers for the terminating signals if the process is PID 1, as in a container, where
 * the kernel applies no default actions. Call this at startup. */
void lq_signals_begin(void);

/* Blocks the signals that terminate a process by default, such as TERM, INT and HUP, except those
 * raised by program faults. A signal that was ignored at startup (nohup, a background job) stays
 * ignored. Returns false and sets errno if the signalfd cannot be created. */
bool lq_signals_init(struct lq_signals *signals);

/* Adds TSTP and CONT to the set, so that they can be forwarded to a running command. */
void lq_signals_add_job_control(struct lq_signals *signals);

/* Adds TSTP, CONT and WINCH to the set, for a full-screen program. */
void lq_signals_add_screen(struct lq_signals *signals);

/* Stops this process, as SIGTSTP does by default. Call this after reading SIGTSTP from the
 * signalfd. The process does not stop if there is no shell to continue it. */
void lq_signals_suspend(void);

/* Returns the next pending signal, or 0 if there is none. Does not block. */
int lq_signals_read(const struct lq_signals *signals);

/* Like lq_signals_read, for any signalfd and with the sender. Returns false if there is no signal. */
bool lq_signals_read_from(int fd, struct lq_signal *ret_signal);

/* Sends a signal that the terminal sent to a child's process group to our own group too. This process
 * reads its copy, with itself as the sender. */
void lq_signals_pass_up(int number);

/* Returns true if this process has read or passed up an INT. */
bool lq_signals_is_interrupted(void);

/* Returns true if that INT came from a terminal on which another process leads the session. */
bool lq_signals_is_interrupted_job(void);

/* Terminates this process by a signal that it has blocked. Returns if the signal is ignored. */
void lq_signals_die(int number);

/* Lets a pending or later INT terminate this process, unless it leads its session. Call this before
 * exiting on a terminal, where a calling shell must see that Ctrl-C was not handled. */
void lq_signals_end(const struct lq_signals *signals);

/* Waits until a short write to `fd` would not block, as it would on a full pipe or a stopped
 * terminal. Returns 0, or the number of a signal that arrived first. */
int lq_signals_await_output(const struct lq_signals *signals, int fd);

/* Restores the signal state that loquet started with. Call this in a child before exec. */
void lq_signals_restore(const struct lq_signals *signals);

/* Returns the short name of a signal ("TERM"), or its number if it has no name. The result is valid
 * until the next call. */
const char *lq_signals_name(int number);

#endif
