#include "lq_witness.h"

#include <errno.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* How often to check that an exiting witness is only slow, and has not been stopped by a debugger. */
#define STOP_CHECK_MS 1000

/* How often to check whether it has exited, because older versions of gVisor report no hangup. */
#define EXIT_CHECK_MS 20

/* The witness closes descriptors up to this far beyond the newest, which covers all that loquet has
 * opened. Higher ones are inherited, and the supervisor keeps them open just as long. closefrom(3)
 * would need glibc 2.34, and either Linux 5.9 or /proc. */
#define FDS_MARGIN 1024

/* Reports signals on `link_fd` until the supervisor closes that socket or dies. */
__attribute__((noreturn)) static void become_witness(const struct lq_run *run, int link_fd,
                                                     pid_t supervisor)
{
    struct pollfd pollfds[2] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.events = POLLIN}};
    struct lq_tty tty = run->tty;
    struct lq_signal signal;
    sigset_t all;

    lq_run_set_title(run, "lq-witness", NULL);
    (void)!chdir("/");
    (void)dup2(link_fd, STDIN_FILENO);
    (void)close(STDOUT_FILENO);
    tty.fd = dup2(tty.fd, STDOUT_FILENO);
    for (int fd = STDOUT_FILENO + 1; fd < link_fd + FDS_MARGIN; fd++) {
        (void)close(fd);
    }
    (void)sigfillset(&all);
    pollfds[1].fd = signalfd(-1, &all, SFD_NONBLOCK);
    while (pollfds[0].revents == 0) {
        (void)poll(pollfds, 2, -1);
        if (pollfds[0].revents != 0) {
            lq_tty_give_back(&tty); /* before the last read, so that no Ctrl-C goes unseen */
        }
        while (lq_signals_read_from(pollfds[1].fd, &signal)) {
            if (signal.sender != supervisor) {
                (void)send(STDIN_FILENO, &signal, sizeof signal, MSG_NOSIGNAL | MSG_DONTWAIT);
            }
        }
    }
    _exit(LQ_EXIT_OK);
}

void lq_witness_start(struct lq_witness *witness, const struct lq_run *run, pid_t group)
{
    pid_t supervisor = getpid(), pid;
    bool is_plain_child;
    int fds[2];

    *witness = (struct lq_witness){.fd = -1};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) {
        return;
    }
    /* This is fork without an exit signal. Only waitpid with __WCLONE sees such a child. */
    pid = (pid_t)syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);
    is_plain_child = pid < 0; /* qemu-user refuses that call */
    if (is_plain_child) {
        pid = fork();
    }
    if (pid == 0) {
        become_witness(run, fds[1], supervisor);
    }
    (void)close(fds[1]);
    if (pid < 0) {
        (void)close(fds[0]);
        return;
    }
    if (run->tty.fd >= 0) {
        (void)setpgid(pid, group);
    }
    *witness = (struct lq_witness){.pid = pid, .fd = fds[0], .is_plain_child = is_plain_child};
}

bool lq_witness_read(struct lq_witness *witness, struct lq_signal *ret_signal)
{
    struct lq_signal signal;
    ssize_t n;

    if (witness->fd < 0) {
        return false;
    }
    n = recv(witness->fd, &signal, sizeof signal, MSG_DONTWAIT);
    if (n == (ssize_t)sizeof signal) {
        *ret_signal = signal;
        return true;
    }
    if (n >= 0 || (errno != EAGAIN && errno != EINTR)) {
        (void)close(witness->fd);
        witness->fd = -1;
    }
    return false;
}

void lq_witness_dismiss(const struct lq_witness *witness)
{
    if (witness->pid != 0 && witness->fd >= 0) {
        (void)shutdown(witness->fd, SHUT_WR);
        (void)kill(witness->pid, SIGCONT); /* a STOP for the command's group stops it too */
    }
}

static void await_exit(const struct lq_witness *witness)
{
    struct pollfd hangup = {.fd = witness->fd};

    for (uint64_t waited_ms = EXIT_CHECK_MS; poll(&hangup, 1, EXIT_CHECK_MS) == 0;
         waited_ms += EXIT_CHECK_MS) {
        struct lq_process process;
        bool is_visible = lq_process_read(witness->pid, &process);
        bool may_be_stuck = waited_ms % STOP_CHECK_MS == 0 && (!is_visible || process.is_stopped);

        if (may_be_stuck || (is_visible && process.has_exited)) {
            return;
        }
    }
}

void lq_witness_stop(struct lq_witness *witness)
{
    if (witness->pid == 0) {
        return;
    }
    lq_witness_dismiss(witness);
    if (witness->fd >= 0) {
        await_exit(witness);
    }
    (void)kill(witness->pid, SIGKILL);
    (void)waitpid(witness->pid, NULL, __WALL);
    witness->pid = 0;
}
