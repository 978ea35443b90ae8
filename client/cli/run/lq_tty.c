/* Lends the controlling terminal to the command's process group, and takes it back. */
#include "lq_tty.h"

#include "lq_check.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

void lq_tty_init(struct lq_tty *tty)
{
    tty->fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    tty->owner = getpgrp();
    tty->borrower = 0;
}

bool lq_tty_is_ours(const struct lq_tty *tty)
{
    return tty->fd >= 0 && tcgetpgrp(tty->fd) == tty->owner;
}

bool lq_tty_is_wanted(const struct lq_tty *tty)
{
    return lq_tty_is_ours(tty) && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
}

/* Sets the foreground process group. A background process may do this only with SIGTTOU blocked. */
static void set_foreground(const struct lq_tty *tty, pid_t group)
{
    sigset_t ttou, before;

    LQ_CHECK(sigemptyset(&ttou) == 0 && sigaddset(&ttou, SIGTTOU) == 0);
    LQ_CHECK(sigprocmask(SIG_BLOCK, &ttou, &before) == 0);
    (void)tcsetpgrp(tty->fd, group);
    LQ_CHECK(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
}

void lq_tty_lend(struct lq_tty *tty, pid_t group)
{
    if (lq_tty_is_ours(tty)) {
        set_foreground(tty, group);
        tty->borrower = group;
    }
}

static void interrupt_call(int number)
{
    (void)number;
}

void lq_tty_give_back(const struct lq_tty *tty)
{
    const struct sigaction action = {.sa_handler = interrupt_call};
    sigset_t ttou;

    if (tty->fd < 0 || tcgetpgrp(tty->fd) != getpgrp()) {
        return;
    }
    /* A shell may take the terminal right now. With TTOU caught, the kernel then refuses the call. */
    LQ_CHECK(sigemptyset(&ttou) == 0 && sigaddset(&ttou, SIGTTOU) == 0);
    LQ_CHECK(sigaction(SIGTTOU, &action, NULL) == 0 && sigprocmask(SIG_UNBLOCK, &ttou, NULL) == 0);
    (void)tcsetpgrp(tty->fd, tty->owner);
}

void lq_tty_take_back(struct lq_tty *tty)
{
    pid_t foreground = tty->borrower == 0 ? -1 : tcgetpgrp(tty->fd);

    /* The command may have passed the terminal on to a group that no longer exists. */
    bool must_take_back = foreground > 0 && (foreground == tty->borrower ||
                                             (kill(-foreground, 0) != 0 && errno == ESRCH));
    if (must_take_back) {
        set_foreground(tty, tty->owner);
    }
    tty->borrower = 0;
}
