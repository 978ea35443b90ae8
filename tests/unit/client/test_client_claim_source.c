/* Tests that claims never repeat, within a process or between its copies. */
#include "lq_core_impl.h"
#include "lq_server_set.h"
#include "lq_test.h"

#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static struct lq_server_set cluster;

static struct lq_claim draw(void)
{
    struct lq_claim claim = {.attempt = 0};

    cluster.core->claims.draw(cluster.core->claims.context, claim.id);
    return claim;
}

static int send_a_claim(void *fd)
{
    struct lq_claim claim = draw();

    _exit(write(*(int *)fd, &claim, sizeof claim) == sizeof claim ? 0 : 1);
}

/* clone runs no fork handlers, so its child can no more tell that it is a copy than a process that
 * was restored from a snapshot. */
LQ_TEST(a_copy_of_the_process_draws_other_claims)
{
    static _Alignas(16) char stack[1 << 18];
    struct lq_endpoints endpoints;
    struct lq_claim before, own, copys;
    char error[256];
    int fds[2];
    pid_t copy;

    ck_assert(lq_endpoints_parse(&endpoints, "127.0.0.1", "1", error, sizeof error));
    ck_assert_uint_eq(lq_endpoints_resolve_numeric(&endpoints), 0);
    lq_server_set_init(&cluster);
    lq_server_set_endpoints(&cluster, &endpoints);
    before = draw();
    ck_assert_int_eq(pipe(fds), 0);
    copy = clone(send_a_claim, stack + sizeof stack, SIGCHLD, &fds[1]);
    ck_assert_int_ge(copy, 0);
    own = draw();
    (void)close(fds[1]);
    ck_assert_int_eq(read(fds[0], &copys, sizeof copys), sizeof copys);
    (void)close(fds[0]);
    ck_assert_int_eq(waitpid(copy, NULL, 0), copy);
    ck_assert(!lq_claim_matches(&own, &before) && !lq_claim_matches(&own, &copys));
    lq_server_set_done(&cluster);
}
