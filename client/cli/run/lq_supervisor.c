/* The keeper: renews the lock, and makes sure that no process of the command is left when the lock
 * is not held any more. One loop over five descriptors: the front, children's signals, the result
 * of exec, the server and an alarm.
 *
 * Happy path: start the command; renew at a third of the lease, again and again; the leader ends;
 * what is left of the group is ended; when the group is gone, release, report, end.
 *
 * Failures: the lease is about to end and no renewal was answered; a renewal was refused; the front
 * is gone. Each ends the command by TERM and KILL, at times of its own (lq_renewal_plan.h), and then the
 * rest of the happy path follows. But if the lock is lost, --on-lost may spare the command.
 * Whatever happens, the lock is released only after the group is gone, including processes that
 * left it for sessions of their own. */
#include "lq_supervisor.h"

#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* How long processes that the command leaves behind may go on: they may still be finishing, like
 * the last process of a pipeline. */
#define LEFTOVER_PATIENCE_MS 1000
#define LEFTOVER_GRACE_MS    5000

/* A process may fork in the moment in which it is killed, so KILL is sent again at this
 * interval. */
#define GONE_POLL_MS 20

/* ---- The front. */

void lq_supervisor_tell(struct lq_supervisor *keeper, enum lq_run_kind kind, int number)
{
    struct lq_run_message message = {.kind = kind, .number = number};
    int flags = MSG_NOSIGNAL;
    if (kind == LQ_RUN_REPORT || kind == LQ_RUN_LOST) {
        message.report = keeper->report;
    }
    if (kind != LQ_RUN_REPORT) {
        flags |= MSG_DONTWAIT; /* a stopped front must not hold up the renewals */
    }
    (void)send(keeper->link_fd, &message, sizeof message, flags); /* fails if the front is gone */
}

static void lose_front(struct lq_supervisor *keeper)
{
    keeper->front_gone = true;
    /* We may run inside of another `loquet run` that lost its lock. It sent TERM to us as well, and
     * then KILL to the front. There is no time left to ask the command again. */
    lq_renewal_plan_end(&keeper->plan, lq_time_now_ms(), 0,
                        keeper->term_passed_on ? 0 : LQ_SUPERVISOR_URGENT_MS);
}

/* The front got a signal. Before the command was started, it means: don't start it. When only the
 * release is left, it means: don't wait for the release. */
static void take_signal(struct lq_supervisor *keeper, int number)
{
    bool is_ending = number != SIGTSTP && number != SIGCONT;

    if (keeper->group.id == 0 && is_ending) {
        keeper->report.end = LQ_RUN_INTERRUPTED;
        keeper->report.number = number;
    } else if (keeper->state == LQ_SUPERVISOR_RELEASING && is_ending) {
        lq_core_shut(keeper->run->driver->cluster.core, lq_time_now_ms());
    } else {
        keeper->term_passed_on |= number == SIGTERM;
        lq_process_group_signal(&keeper->group, number);
    }
}

/* Reads messages of the front, which are signals to pass on, and notices when the front is gone. */
static void listen_to_front(struct lq_supervisor *keeper)
{
    struct lq_run_message message;

    while (!keeper->front_gone) {
        ssize_t n = recv(keeper->link_fd, &message, sizeof message, MSG_DONTWAIT);
        if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
            return;
        }
        if (n != (ssize_t)sizeof message) {
            lose_front(keeper);
        } else if (message.kind == LQ_RUN_SIGNAL) {
            take_signal(keeper, message.number);
        }
    }
}

/* ---- The command. */

static void start(struct lq_supervisor *keeper)
{
    listen_to_front(keeper);
    if (keeper->front_gone || keeper->report.end == LQ_RUN_INTERRUPTED) {
        return;
    }
    if (lq_renewal_plan_is_lease_over(&keeper->plan, lq_time_now_ms())) {
        keeper->report.end = LQ_RUN_NOT_STARTED;
        lq_supervisor_lose(keeper, "its lease was over before the command could be started");
    } else if (!lq_process_group_start(&keeper->group, keeper->run)) {
        keeper->report.end = LQ_RUN_NO_PROCESS;
        keeper->report.number = errno;
    } else {
        lq_supervisor_tell(keeper, LQ_RUN_STARTED, keeper->group.id);
    }
}

static void take_leader_end(struct lq_supervisor *keeper)
{
    int wait_status = keeper->group.wait_status;
    bool was_told = keeper->report.end == LQ_RUN_NOT_FOUND || keeper->report.end == LQ_RUN_NO_EXEC;

    keeper->ending_leftover = true;
    lq_renewal_plan_end(&keeper->plan, lq_time_now_ms(), LEFTOVER_PATIENCE_MS, LEFTOVER_GRACE_MS);
    if (was_told) {
        return;
    }
    keeper->report.end = WIFSIGNALED(wait_status) ? LQ_RUN_KILLED : LQ_RUN_EXITED;
    keeper->report.number =
        WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
}

/* Looks at what the children did. */
static void attend_children(struct lq_supervisor *keeper)
{
    struct lq_process_group *group = &keeper->group;
    struct signalfd_siginfo info;
    int code;

    while (read(keeper->signal_fd, &info, sizeof info) > 0) {
        /* SIGCHLD only means that children are to be looked at, which the loop does. */
    }
    lq_process_group_reap(group);
    code = lq_process_group_exec_error(group);
    if (code > 0) {
        keeper->report.end = code == ENOENT ? LQ_RUN_NOT_FOUND : LQ_RUN_NO_EXEC;
        keeper->report.number = code;
    }
    if (group->stopped_by != 0) {
        lq_supervisor_tell(keeper, LQ_RUN_STOPPED, group->stopped_by);
        group->stopped_by = 0;
    }
    if (group->leader_ended && !keeper->ending_leftover) {
        take_leader_end(keeper);
    }
}

/* Sends TERM or KILL to the group when the plan says so. */
static void act_by_plan(struct lq_supervisor *keeper)
{
    uint64_t now_ms = lq_time_now_ms();
    enum lq_renewal_plan_act act;

    if (lq_renewal_plan_is_lease_over(&keeper->plan, now_ms)) {
        lq_supervisor_lose(keeper, lq_supervisor_trouble(keeper));
        if (keeper->run->cli->on_lost != LQ_CLI_KILL) {
            lq_supervisor_spare(keeper);
        }
    }
    act = lq_renewal_plan_next(&keeper->plan, now_ms);
    if (act == LQ_RENEWAL_PLAN_GO_ON) {
        return;
    }
    keeper->report.killed = true;
    lq_process_group_end(&keeper->group, act == LQ_RENEWAL_PLAN_KILL ? SIGKILL : SIGTERM);
}

/* ---- The loop. */

static uint64_t due_ms(const struct lq_supervisor *keeper)
{
    uint64_t due = lq_driver_due_ms(keeper->run->driver), now_ms = lq_time_now_ms();

    if (keeper->state != LQ_SUPERVISOR_KEEPING) {
        return due;
    }
    if (lq_renewal_plan_due_ms(&keeper->plan) <= now_ms || keeper->group.leader_ended) {
        due = lq_earlier(due, now_ms + GONE_POLL_MS);
    } else {
        due = lq_earlier(due, lq_renewal_plan_due_ms(&keeper->plan));
    }
    return lq_earlier(due, keeper->plan.renew_ms);
}

static void await_events(const struct lq_supervisor *keeper)
{
    struct pollfd own[4] = {
        {.fd = keeper->front_gone ? -1 : keeper->link_fd, .events = POLLIN},
        {.fd = keeper->signal_fd, .events = POLLIN},
        {.fd = keeper->group.id == 0 ? -1 : keeper->group.exec_fd, .events = POLLIN},
        {.fd = keeper->alarm_fd, .events = POLLIN},
    };
    lq_alarm_set(keeper->alarm_fd, due_ms(keeper));
    lq_driver_poll(keeper->run->driver, own, 4);
}

static void look_around(struct lq_supervisor *keeper)
{
    listen_to_front(keeper);
    attend_children(keeper);
    lq_supervisor_step(keeper);
    if (keeper->state != LQ_SUPERVISOR_KEEPING) {
        return;
    }
    if (keeper->group.gone) {
        lq_supervisor_release(keeper);
        return;
    }
    act_by_plan(keeper);
    if (keeper->renewal == NULL && !keeper->report.lost &&
        lq_time_now_ms() >= keeper->plan.renew_ms) {
        lq_supervisor_renew(keeper);
    }
}

void lq_supervisor_main(struct lq_run *run, int link_fd)
{
    static struct lq_supervisor keeper;
    sigset_t all, child;

    keeper = (struct lq_supervisor){
        .run = run,
        .link_fd = link_fd,
        .group.exec_fd = -1,
        .report = {.release = LOQUET_CLOSED, .has_stray = run->held.has_stray}};
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* else init would reap orphans of the group */
    LQ_CHECK(sigfillset(&all) == 0 && sigprocmask(SIG_SETMASK, &all, NULL) == 0);
    LQ_CHECK(sigemptyset(&child) == 0 && sigaddset(&child, SIGCHLD) == 0);
    keeper.signal_fd = signalfd(-1, &child, SFD_NONBLOCK | SFD_CLOEXEC);
    keeper.alarm_fd = lq_alarm_open();
    lq_renewal_plan_init(&keeper.plan, run->held.lease_ms, run->held.sent_ms, run->held.ends_ms);
    if (run->cli->no_renew) {
        keeper.plan.renew_ms = LQ_NEVER;
    }
    if (keeper.signal_fd < 0 || keeper.alarm_fd < 0) {
        _exit(LQ_EXIT_SYSTEM); /* the front sees us gone */
    }
    start(&keeper);
    lq_run_let_go();
    lq_run_rename(run);
    if (keeper.group.id == 0) {
        lq_supervisor_release(&keeper);
    }
    look_around(&keeper);
    while (keeper.state != LQ_SUPERVISOR_OVER) {
        await_events(&keeper);
        look_around(&keeper);
    }
    lq_supervisor_tell(&keeper, LQ_RUN_REPORT, 0);
    _exit(LQ_EXIT_OK);
}
