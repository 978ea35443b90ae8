/* The frontend is the `loquet run` process that the shell starts. It forwards signals, lends the
 * terminal to the command, and waits for the report of the supervisor, its child that runs the
 * command.
 *
 * The shell knows only our process group, not the command's, so we mirror job control. When the
 * command is stopped (Ctrl-Z), we take the terminal back and stop ourselves with the same signal.
 * When the shell continues us, we lend the terminal again if we have it, and continue the command.
 *
 * If the command uses the terminal without having it, the kernel stops the command with TTIN or
 * TTOU. If we are in the foreground, we then lend it the terminal and continue it. If we are in the
 * background, we stop as well.
 *
 * While the command has the terminal, Ctrl-C reaches only its group. We then send the signal to our
 * own group too, which contains the calling script or make. A Ctrl-C that comes too late for the
 * command ends this process instead, because bash continues its script after a normal exit.
 *
 * If the supervisor dies without a report, we kill the command's group and release the lock
 * ourselves. */
#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_descendants.h"
#include "lq_output.h"
#include "lq_run.h"
#include "lq_time.h"
#include "lq_tty.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Timeout and polling interval for waiting until a killed group has exited. */
#define GONE_LIMIT_MS 2000
#define GONE_POLL_MS  5

struct lq_run_frontend {
    struct lq_run *run;
    int link_fd;
    pid_t supervisor;
    pid_t group; /* 0 until the supervisor reports that the command has started */
    /* The number of signals forwarded: in all, and up to the latest CONT and INT. Comparing them with
     * `n_signals` of a report shows whether a signal and that report have crossed. */
    uint64_t n_signals, n_until_cont, n_until_int;
    bool over;
    struct lq_run_report report;
};

static void forward(struct lq_run_frontend *frontend, struct lq_signal signal)
{
    struct lq_run_message message = {.kind = LQ_RUN_SIGNAL, .signal = signal};
    if (signal.number == SIGCONT) {
        /* Send SIGCONT to the supervisor too. It starts out in our process group, and may have been
         * stopped while it was still there. */
        (void)kill(frontend->supervisor, SIGCONT);
    }
    if (send(frontend->link_fd, &message, sizeof message, MSG_NOSIGNAL | MSG_DONTWAIT) < 0 &&
        errno == EAGAIN) {
        return;
    }
    frontend->n_signals++;
    if (signal.number == SIGCONT) {
        frontend->n_until_cont = frontend->n_signals;
    } else if (signal.number == SIGINT) {
        frontend->n_until_int = frontend->n_signals;
    }
}

/* Sends the command's group a signal, as the terminal would. */
static void forward_signal(struct lq_run_frontend *frontend, int number)
{
    forward(frontend, (struct lq_signal){.number = number, .origin = LQ_SIGNAL_FROM_KERNEL});
}

/* Forwards a signal that this process has received, unless it came from lq_signals_pass_up.
 *
 * Only the signals of an ancestor can count as a broadcast (lq_signal_queue.h). A tool such as killall
 * may select all processes of our executable, and thus the witness but not the command. */
static void forward_received(struct lq_run_frontend *frontend, struct lq_signal signal)
{
    bool is_job_control = signal.number == SIGTSTP || signal.number == SIGCONT;

    if (signal.sender == getpid()) {
        return;
    }
    if (signal.origin == LQ_SIGNAL_FROM_PROCESS && !is_job_control &&
        lq_process_is_ancestor(signal.sender)) {
        signal.origin = LQ_SIGNAL_FROM_ANCESTOR;
    }
    forward(frontend, signal);
}

static void forward_pending(struct lq_run_frontend *frontend)
{
    struct lq_signal signal;

    while (lq_signals_read_from(frontend->run->signals->fd, &signal)) {
        forward_received(frontend, signal);
    }
}

/* ---- Job control. */

/* Stops our process group, which the shell sees as the job. Returns true once it is continued.
 * Returns false immediately if the group is orphaned and therefore cannot be stopped. */
static bool stop_ourselves(struct lq_run_frontend *frontend, int number)
{
    bool continued = false;
    sigset_t set, before;
    struct lq_signal seen;

    LQ_CHECK(sigemptyset(&set) == 0 && sigaddset(&set, number) == 0);
    (void)kill(0, number);
    LQ_CHECK(sigprocmask(SIG_UNBLOCK, &set, &before) == 0); /* the process stops here */
    LQ_CHECK(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
    while (lq_signals_read_from(frontend->run->signals->fd, &seen)) {
        if (seen.number == SIGCONT) {
            continued = true;
        } else {
            forward_received(frontend, seen);
        }
    }
    return continued;
}

static bool is_tty_access_signal(int number)
{
    return number == SIGTTIN || number == SIGTTOU;
}

/* Handles the command being stopped by signal `number`. If that is job control (Ctrl-Z), stops this
 * process too, so that the shell notices. */
static void follow_stop(struct lq_run_frontend *frontend, int number)
{
    bool had_terminal = frontend->run->tty.borrower != 0;

    if (is_tty_access_signal(number) && lq_tty_is_ours(&frontend->run->tty)) {
        lq_tty_lend(&frontend->run->tty, frontend->group);
        forward_signal(frontend, SIGCONT);
        return;
    }
    bool is_external_stop = frontend->run->tty.fd < 0 || (number == SIGSTOP && !had_terminal);
    if (is_external_stop) {
        /* The command was stopped by something other than job control. Leave it stopped, and keep
         * holding the lock. */
        return;
    }
    lq_tty_take_back(&frontend->run->tty);
    if (!stop_ourselves(frontend, number == SIGSTOP ? SIGTSTP : number) &&
        is_tty_access_signal(number)) {
        /* Our process group is orphaned and cannot be stopped. Send the command SIGHUP, as the
         * kernel would. Otherwise the command would stop and be continued in an endless loop. */
        forward_signal(frontend, SIGHUP);
    }
    if (had_terminal || is_tty_access_signal(number)) {
        lq_tty_lend(&frontend->run->tty, frontend->group);
    }
    forward_signal(frontend, SIGCONT);
}

/* ---- The supervisor. */

/* Kills the command's remaining processes, and returns true if none is left.
 *
 * The supervisor may have died before it reported the command's process group. In that case, the
 * command is known to have exited only if we have no descendants at all. If we have unrelated
 * children, we must assume that it may still be running. */
static bool kill_rest(const struct lq_run_frontend *frontend)
{
    bool no_group;

    lq_descendants_remember();
    no_group = frontend->group != 0 && kill(-frontend->group, SIGKILL) != 0 && errno == ESRCH;
    if (!frontend->run->had_children) {
        lq_descendants_signal(SIGKILL, &(struct lq_descendants_filter){0}, NULL);
    }
    while (waitpid(-1, NULL, WNOHANG) > 0) {
        /* As a subreaper, we have inherited the dead supervisor's descendants. */
    }
    return frontend->run->had_children ? no_group : !lq_descendants_exist();
}

/* Releases the locks. If the --keep-at-least period has not ended, renews them for the remaining
 * time instead. */
static void give_up_locks(struct lq_run_frontend *frontend)
{
    struct lq_run *run = frontend->run;
    struct lq_run_report *report = &frontend->report;
    uint32_t hold_ms =
        frontend->group == 0 ? 0 : lq_min_hold_left_ms(&run->min_hold, lq_time_now_ms());

    report->held_until_ms = hold_ms > 0 ? run->min_hold.until_ms : 0;
    lq_blocking_give_up(run->driver, &run->locks, hold_ms, report->releases);
}

/* Cleans up after the supervisor was killed without sending a report. The kernel kills the group
 * leader, and this function kills the remaining processes. */
static void recover_from_supervisor_death(struct lq_run_frontend *frontend)
{
    struct lq_run_report *report = &frontend->report;
    uint64_t limit_ms = lq_time_now_ms() + GONE_LIMIT_MS;
    bool all_exited = kill_rest(frontend);

    while (!all_exited && lq_time_now_ms() < limit_ms) {
        (void)poll(NULL, 0, GONE_POLL_MS);
        all_exited = kill_rest(frontend);
    }
    *report = lq_run_new_report(frontend->run);
    report->end = LQ_RUN_KILLED;
    report->number = SIGKILL;
    report->n_signals = frontend->n_signals;
    report->lost = report->killed = true;
    report->unstoppable = *lq_descendants_unstoppable();
    (void)snprintf(report->why, sizeof report->why,
                   "loquet's supervisor process (lq-keeper) was killed");
    if (all_exited) {
        give_up_locks(frontend);
    }
}

static void name_processes(const struct lq_run *run, const struct lq_run_message *message)
{
    if (!lq_out_can_warn()) {
        return; /* a full pipe must not hold up the next signal */
    }
    if (message->kind == LQ_RUN_ENDED_BYSTANDERS) {
        lq_run_output_signaled(run, &message->report, LQ_RUN_BYSTANDERS);
    } else if (message->kind == LQ_RUN_CANNOT_STOP) {
        lq_run_output_unstoppable(run, &message->report);
    } else {
        lq_run_note_awaited(run, &message->report, (uint64_t)message->number);
    }
}

/* Reads and handles the supervisor's messages. */
static void read_supervisor_messages(struct lq_run_frontend *frontend)
{
    struct lq_run_message message;

    while (!frontend->over) {
        ssize_t n = recv(frontend->link_fd, &message, sizeof message, MSG_DONTWAIT);
        if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
            return;
        }
        if (n < 0 && errno == ECONNRESET) {
            continue; /* the supervisor has left a signal unread, and its messages follow */
        }
        if (n != (ssize_t)sizeof message) {
            recover_from_supervisor_death(frontend);
            frontend->over = true;
            return;
        }
        switch (message.kind) {
        case LQ_RUN_STARTED:
            frontend->group = message.number;
            lq_descendants_set_group(frontend->group);
            frontend->run->tty.borrower = frontend->run->foreground ? frontend->group : 0;
            break;
        case LQ_RUN_STOPPED:
            forward_pending(frontend);
            if (frontend->n_until_cont <= message.report.n_signals) {
                follow_stop(frontend, message.number);
            }
            break;
        case LQ_RUN_LOST:
            lq_run_warn(frontend->run, &message.report);
            break;
        case LQ_RUN_INTERRUPT:
            if (frontend->run->tty.borrower != 0) {
                lq_signals_pass_up(message.number);
                forward_pending(frontend); /* discards our own copy */
            }
            break;
        case LQ_RUN_ENDED_BYSTANDERS:
        case LQ_RUN_CANNOT_STOP:
        case LQ_RUN_AWAITS_WORK:
            name_processes(frontend->run, &message);
            break;
        case LQ_RUN_REPORT:
            frontend->report = message.report;
            frontend->over = true;
            break;
        case LQ_RUN_SIGNAL:
            break; /* this message type is never sent to the frontend */
        }
    }
}

static void handle_events(struct lq_run_frontend *frontend)
{
    const struct lq_signals *signals = frontend->run->signals;

    while (!frontend->over) {
        struct pollfd pollfds[2] = {{.fd = frontend->link_fd, .events = POLLIN},
                                    {.fd = signals->fd, .events = POLLIN}};
        (void)poll(pollfds, 2, -1);
        forward_pending(frontend);
        read_supervisor_messages(frontend);
    }
}

bool lq_run_frontend_run(struct lq_run *run, struct lq_run_report *ret_report)
{
    struct lq_run_frontend frontend = {.run = run};
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) {
        return false;
    }
    lq_signals_add_job_control(run->signals);
    lq_tty_init(&run->tty);
    run->foreground = lq_tty_is_wanted(&run->tty);
    frontend.supervisor = fork();
    if (frontend.supervisor == 0) {
        (void)setpgid(0, 0); /* a signal that kills our group must not kill the supervisor */
        (void)close(fds[0]);
        lq_supervisor_main(run, fds[1]);
    }
    (void)close(fds[1]);
    if (frontend.supervisor < 0) {
        int code = errno;
        (void)close(fds[0]);
        errno = code;
        return false;
    }
    (void)setpgid(frontend.supervisor, frontend.supervisor);
    lq_driver_drop(run->driver);    /* the supervisor owns the connections now */
    (void)signal(SIGPIPE, SIG_IGN); /* a broken pipe must not change the exit code */
    if (!lq_descendants_are_adopted()) {
        (void)signal(SIGCHLD,
                     SIG_IGN); /* reaps the command's orphans, which are ours if we are PID 1 */
    }
    frontend.link_fd = fds[0];
    (void)lq_run_detach_stdio();
    handle_events(&frontend);
    lq_tty_take_back(&run->tty);
    (void)waitpid(frontend.supervisor, NULL, 0);
    if (frontend.n_until_int > frontend.report.n_signals) {
        (void)raise(SIGINT); /* stays pending until lq_signals_end */
    }
    *ret_report = frontend.report;
    return true;
}
