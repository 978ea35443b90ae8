/* All sockets and files are created before the nodes are forked, so the nodes need not agree on
 * ports or wait for connections. Each node closes the descriptors of the other nodes, so that every
 * node sees EOF when its peer exits. */
#include "durable_baseline.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "durable_baseline_journal.h"
#include "durable_baseline_node.h"
#include "net.h"
#include "options.h"

struct floor {
    struct lq_bench_baseline_fds fds[LQ_BENCH_BASELINE_NODES];
    pid_t pids[LQ_BENCH_BASELINE_NODES];
    char addresses[LQ_BENCH_BASELINE_NODES][LQ_BENCH_ADDRESS_SIZE];
};

/* Creates a pair of connected sockets. They use TCP, as nodes on separate machines would. */
static int connect_pair(int *ret_one, int *ret_other)
{
    char error[256], address[LQ_BENCH_ADDRESS_SIZE];
    int listener = lq_bench_net_listen("127.0.0.1:0", error, sizeof error);
    int one = -1, other = -1;
    if (listener >= 0 && lq_bench_net_name(listener, address, sizeof address) == 0)
        one = lq_bench_net_connect(address, NULL, error, sizeof error);
    if (one >= 0)
        other = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (listener >= 0)
        close(listener);
    if (other < 0 || lq_bench_net_tune(other) != 0)
        return -1;
    *ret_one = one;
    *ret_other = other;
    return 0;
}

static int make_journal(const char *folder, unsigned number)
{
    char path[4096];
    int n = snprintf(path, sizeof path, "%s/floor-%u", folder, number);
    if (n < 0 || (size_t)n >= sizeof path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    return lq_bench_baseline_journal_create(path);
}

static int open_all_fds(struct floor *floor, const char *folder)
{
    char error[256];
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_NODES; i++) {
        struct lq_bench_baseline_fds *fds = &floor->fds[i];
        fds->listener = lq_bench_net_listen("127.0.0.1:0", error, sizeof error);
        if (fds->listener < 0) {
            (void)fprintf(stderr, "lq_bench: %s\n", error);
            return LQ_BENCH_UNAVAILABLE;
        }
        fds->journal = make_journal(folder, i);
        if (fds->journal < 0 ||
            lq_bench_net_name(fds->listener, floor->addresses[i], LQ_BENCH_ADDRESS_SIZE) != 0) {
            (void)fprintf(stderr, "lq_bench: cannot set up a floor node in %s: %s\n", folder,
                          strerror(errno));
            return LQ_BENCH_FAILED;
        }
    }
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_FOLLOWERS; i++) {
        struct lq_bench_baseline_fds *leader = &floor->fds[0], *follower = &floor->fds[i + 1];
        if (connect_pair(&leader->logs[i], &follower->logs[0]) != 0 ||
            connect_pair(&leader->relays[i], &follower->relays[0]) != 0) {
            (void)fprintf(stderr, "lq_bench: cannot connect the floor nodes: %s\n",
                          strerror(errno));
            return LQ_BENCH_FAILED;
        }
    }
    return 0;
}

static void close_node_fds(unsigned number, const struct lq_bench_baseline_fds *fds)
{
    unsigned links = number == 0 ? LQ_BENCH_BASELINE_FOLLOWERS : 1;
    close(fds->listener);
    close(fds->journal);
    for (unsigned i = 0; i < links; i++) {
        close(fds->logs[i]);
        close(fds->relays[i]);
    }
}

/* Runs a node in the forked child. The child is killed when the parent exits. */
static void run_child(const struct floor *floor, unsigned number, pid_t parent)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
        _exit(LQ_BENCH_FAILED);
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_NODES; i++)
        if (i != number)
            close_node_fds(i, &floor->fds[i]);
    lq_bench_baseline_node_run(number, &floor->fds[number]);
    _exit(LQ_BENCH_FAILED);
}

static int start(struct floor *floor)
{
    pid_t parent = getpid();
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_NODES; i++) {
        floor->pids[i] = fork();
        if (floor->pids[i] < 0) {
            (void)fprintf(stderr, "lq_bench: cannot start a floor node: %s\n", strerror(errno));
            return LQ_BENCH_FAILED;
        }
        if (floor->pids[i] == 0)
            run_child(floor, i, parent);
    }
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_NODES; i++)
        close_node_fds(i, &floor->fds[i]);
    (void)fprintf(stderr, "level=info msg=listening address=%s,%s,%s pids=%d,%d,%d\n",
                  floor->addresses[0], floor->addresses[1], floor->addresses[2], floor->pids[0],
                  floor->pids[1], floor->pids[2]);
    return 0;
}

/* Waits for SIGINT or SIGTERM, or for a node to exit, which is always a failure. Returns the exit
 * status. */
static int wait_for_end(const sigset_t *ends)
{
    int signal_number;
    if (sigwait(ends, &signal_number) != 0 || signal_number == SIGCHLD)
        return LQ_BENCH_FAILED;
    return LQ_BENCH_OK;
}

static void stop(const struct floor *floor)
{
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_NODES; i++) {
        if (floor->pids[i] > 0) {
            (void)kill(floor->pids[i], SIGKILL);
            (void)waitpid(floor->pids[i], NULL, 0);
        }
    }
}

int lq_bench_baseline_run(const char *folder)
{
    static struct floor floor;
    sigset_t ends;
    int rv;
    (void)sigemptyset(&ends);
    (void)sigaddset(&ends, SIGCHLD);
    (void)sigaddset(&ends, SIGINT);
    (void)sigaddset(&ends, SIGTERM);
    /* The forked nodes inherit this signal mask. SIGTERM is thus blocked in them, and they have to
     * be stopped with SIGKILL. */
    (void)sigprocmask(SIG_BLOCK, &ends, NULL);
    rv = open_all_fds(&floor, folder);
    if (rv == 0)
        rv = start(&floor);
    if (rv == 0)
        rv = wait_for_end(&ends);
    stop(&floor);
    return rv;
}
