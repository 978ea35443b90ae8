#include "lq_signals.h"

#include "lq_check.h"
#include "lq_exit.h"
#include "lq_libc.h"

#include <poll.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

static struct {
    bool at_all, by_terminal;
} interrupted;

static bool is_ignored(int number)
{
    struct sigaction action;
    /* An emulator may refuse the real-time signals that it uses itself. */
    return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static void end_at_once(int number)
{
    _exit(LQ_EXIT_SIGNAL + number);
}

void lq_signals_begin(void)
{
    static const int ending[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, 0};

    for (const int *number = ending; getpid() == 1 && *number != 0; number++) {
        if (!is_ignored(*number)) {
            (void)signal(*number, end_at_once);
        }
    }
}

/* Adds a signal to the signalfd set. A signal that was ignored at startup stays ignored. */
static void add(struct lq_signals *signals, int number)
{
    if (!is_ignored(number)) {
        LQ_CHECK(sigaddset(&signals->ours, number) == 0);
    }
}

/* Blocks SIGPIPE and SIGXFSZ. A write that raises one of these signals also returns an error, so
 * the error is handled there. */
static void block_write_signals(void)
{
    sigset_t set;
    LQ_CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGPIPE) == 0);
    LQ_CHECK(sigaddset(&set, SIGXFSZ) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
}

bool lq_signals_init(struct lq_signals *signals)
{
    static const int ending[] = {SIGTERM,   SIGINT,  SIGHUP, SIGQUIT,   SIGUSR1, SIGUSR2, SIGALRM,
                                 SIGVTALRM, SIGPROF, SIGIO,  SIGSTKFLT, SIGPWR,  SIGXCPU, 0};

    LQ_CHECK(sigprocmask(SIG_BLOCK, NULL, &signals->before) == 0);
    LQ_CHECK(sigemptyset(&signals->ours) == 0);
    signals->chld_ignored = is_ignored(SIGCHLD);
    /* with SIGCHLD ignored, waitpid would return no status */
    LQ_CHECK(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    for (const int *number = ending; *number != 0; number++) {
        add(signals, *number);
    }
    for (int number = SIGRTMIN; number <= SIGRTMAX; number++) {
        add(signals, number);
    }
    LQ_CHECK(sigprocmask(SIG_BLOCK, &signals->ours, NULL) == 0);
    block_write_signals();
    signals->fd = signalfd(-1, &signals->ours, SFD_NONBLOCK | SFD_CLOEXEC);
    return signals->fd >= 0;
}

void lq_signals_add_job_control(struct lq_signals *signals)
{
    add(signals, SIGTSTP);
    add(signals, SIGCONT);
    LQ_CHECK(sigprocmask(SIG_BLOCK, &signals->ours, NULL) == 0);
    /* Linux returns the descriptor, and gVisor 0. */
    LQ_CHECK(signalfd(signals->fd, &signals->ours, 0) >= 0);
}

void lq_signals_add_screen(struct lq_signals *signals)
{
    add(signals, SIGWINCH);
    lq_signals_add_job_control(signals);
}

/* Lets a blocked signal take its default action. */
static void act_by_default(int number)
{
    sigset_t set;
    LQ_CHECK(sigemptyset(&set) == 0 && sigaddset(&set, number) == 0);
    (void)raise(number);
    LQ_CHECK(sigprocmask(SIG_UNBLOCK, &set, NULL) == 0);
    LQ_CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
}

void lq_signals_suspend(void)
{
    act_by_default(SIGTSTP);
}

void lq_signals_die(int number)
{
    (void)fflush(NULL);
    act_by_default(number);
}

void lq_signals_end(const struct lq_signals *signals)
{
    sigset_t set;

    if (getsid(0) != getpid() && sigismember(&signals->before, SIGINT) == 0) {
        (void)fflush(NULL);
        LQ_CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGINT) == 0);
        LQ_CHECK(sigprocmask(SIG_UNBLOCK, &set, NULL) == 0);
    }
}

bool lq_signals_read_from(int fd, struct lq_signal *ret_signal)
{
    struct signalfd_siginfo info;
    bool is_kernel;

    if (read(fd, &info, sizeof info) != (ssize_t)sizeof info) {
        return false;
    }
    is_kernel = info.ssi_code == SI_KERNEL;
    *ret_signal =
        (struct lq_signal){.number = (int)info.ssi_signo,
                           .origin = is_kernel ? LQ_SIGNAL_FROM_KERNEL : LQ_SIGNAL_FROM_PROCESS,
                           .sender = (pid_t)info.ssi_pid};
    interrupted.at_all |= info.ssi_signo == SIGINT;
    interrupted.by_terminal |= info.ssi_signo == SIGINT && is_kernel;
    return true;
}

int lq_signals_read(const struct lq_signals *signals)
{
    struct lq_signal signal;
    return lq_signals_read_from(signals->fd, &signal) ? signal.number : 0;
}

void lq_signals_pass_up(int number)
{
    interrupted.at_all |= number == SIGINT;
    interrupted.by_terminal |= number == SIGINT;
    (void)kill(0, number);
}

bool lq_signals_is_interrupted(void)
{
    return interrupted.at_all;
}

bool lq_signals_is_interrupted_job(void)
{
    return interrupted.by_terminal && getsid(0) != getpid();
}

int lq_signals_await_output(const struct lq_signals *signals, int fd)
{
    struct pollfd pollfds[2] = {{.fd = fd, .events = POLLOUT},
                                {.fd = signals->fd, .events = POLLIN}};
    int number = 0;

    while (number == 0 && pollfds[0].revents == 0) {
        (void)poll(pollfds, 2, -1);
        number = pollfds[0].revents == 0 ? lq_signals_read(signals) : 0;
    }
    return number;
}

void lq_signals_restore(const struct lq_signals *signals)
{
    if (signals->chld_ignored) {
        (void)signal(SIGCHLD, SIG_IGN);
    }
    (void)sigprocmask(SIG_SETMASK, &signals->before, NULL);
}

const char *lq_signals_name(int number)
{
    static char text[12];
    const char *name = lq_libc_signal_name(number);
    (void)snprintf(text, sizeof text, "%d", number);
    return name == NULL ? text : name;
}
