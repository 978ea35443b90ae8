/* Tests that claims never repeat, within a process or across a fork. */
#include "lq_claim_batch.h"
#include "lq_test.h"

#include <sys/wait.h>
#include <unistd.h>

#define N_CLAIMS (3 * (size_t)LQ_CLAIMS_PER_DRAW)

LQ_TEST(claims_differ_across_batches)
{
    struct lq_claim_batch batch = {0};
    struct lq_claim claims[N_CLAIMS];

    for (size_t i = 0; i < N_CLAIMS; i++) {
        lq_claim_batch_draw(&batch, claims[i].id);
        for (size_t j = 0; j < i; j++) {
            ck_assert(!lq_claim_matches(&claims[i], &claims[j]));
        }
    }
}

LQ_TEST(a_child_does_not_continue_the_batch)
{
    struct lq_claim_batch batch = {0};
    struct lq_claim own, childs;
    int fds[2], status;
    pid_t child;

    lq_claim_batch_draw(&batch, own.id);
    ck_assert_int_eq(pipe(fds), 0);
    child = fork();
    ck_assert_int_ge(child, 0);
    lq_claim_batch_draw(&batch, own.id);
    if (child == 0) {
        _exit(write(fds[1], own.id, sizeof own.id) == sizeof own.id ? 0 : 1);
    }
    (void)close(fds[1]);
    ck_assert_int_eq(read(fds[0], childs.id, sizeof childs.id), sizeof childs.id);
    (void)close(fds[0]);
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(!lq_claim_matches(&own, &childs));
}
