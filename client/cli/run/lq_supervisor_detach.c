/* Finishes unconfirmed releases after `loquet run` has exited.
 *
 * Leases stand still while all servers are down, so a job that ends during an outage would block its
 * key for a whole lease afterward. A fork of the supervisor therefore keeps trying, with the core's
 * background release, until a server responds, one more lease has passed, or it gets TERM. */
#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_libc.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

/* A lease up to this length expires too soon to be worth a process that outlives `loquet`. */
#define SHORT_LEASE_MS 60000

/* Bounds the descriptors that are closed one by one, before Linux 5.9. It is the default of
 * fs.nr_open, whereas a container's limit may be a billion. */
#define FDS_MAX 1048576

/* Gives up everything that the caller of `loquet` may wait for or want to unmount. Closes `ready_fd`
 * last. */
static void detach(struct lq_run *run, int ready_fd)
{
    int n_fds = (int)lq_earlier((uint64_t)sysconf(_SC_OPEN_MAX), FDS_MAX);
    sigset_t term;

    lq_driver_drop(run->driver);
    (void)setsid();
    (void)!chdir("/");
    (void)dup2(ready_fd, STDERR_FILENO);
    if (syscall(SYS_close_range, STDERR_FILENO + 1, UINT_MAX, 0) != 0) {
        for (int fd = STDERR_FILENO + 1; fd < n_fds; fd++) {
            (void)close(fd);
        }
    }
    LQ_CHECK(sigemptyset(&term) == 0 && sigaddset(&term, SIGTERM) == 0);
    LQ_CHECK(signal(SIGTERM, SIG_DFL) != SIG_ERR && sigprocmask(SIG_UNBLOCK, &term, NULL) == 0);
    if (!lq_run_detach_stdio() || dup2(STDOUT_FILENO, STDERR_FILENO) < 0) {
        _exit(LQ_EXIT_SYSTEM);
    }
}

static void finish_releases(struct lq_run *run, const struct lq_run_report *report, uint64_t by_ms)
{
    uint64_t now_ms;

    while ((now_ms = lq_time_now_ms()) < report->held_until_ms) {
        (void)poll(NULL, 0, (int)(report->held_until_ms - now_ms));
    }
    for (size_t i = 0; i < run->locks.n; i++) {
        if (lq_run_is_unanswered(report, i)) {
            const struct lq_held_lock *held = &run->locks.items[i];
            struct lq_request_params params = lq_blocking_params(LQ_GOAL_RELEASE, held, 0);

            params.instance = held->instance;
            (void)lq_core_release_grant(run->driver->cluster.core, &params, now_ms);
        }
    }
    (void)lq_driver_finish_cleanup(run->driver, by_ms);
}

static bool needs_release(const struct lq_supervisor *supervisor, uint64_t by_ms)
{
    bool has_unanswered = false;

    for (size_t i = 0; i < supervisor->run->locks.n; i++) {
        has_unanswered |= lq_run_is_unanswered(&supervisor->report, i);
    }
    return has_unanswered && supervisor->run->cli->lease_ms > SHORT_LEASE_MS &&
           supervisor->report.held_until_ms < by_ms;
}

/* A container ends with its first process, and a service manager that has sent TERM to all processes
 * waits for all of them. */
static bool may_outlive_frontend(const struct lq_supervisor *supervisor)
{
    bool is_frontend_first = !supervisor->frontend_gone && getppid() == 1;

    return !is_frontend_first && !lq_supervisor_has_received(SIGTERM);
}

void lq_supervisor_release_in_background(struct lq_supervisor *supervisor)
{
    uint64_t by_ms = lq_time_now_ms() + supervisor->run->cli->lease_ms;
    int ready[2];
    char unused;
    pid_t child;

    if (!needs_release(supervisor, by_ms) || !may_outlive_frontend(supervisor) ||
        pipe2(ready, O_CLOEXEC) != 0) {
        return;
    }
    child = fork(); /* the supervisor leads a process group, and so cannot start a session */
    if (child == 0) {
        detach(supervisor->run, ready[1]);
        finish_releases(supervisor->run, &supervisor->report, by_ms);
        _exit(LQ_EXIT_OK);
    }
    (void)close(ready[1]);
    (void)!read(ready[0], &unused, sizeof unused);
    (void)close(ready[0]);
    supervisor->report.releases_in_background = child > 0;
}
