/* Tests which signals `loquet run` holds back and which it recognizes as broadcasts. */
#include "lq_signal_queue.h"
#include "lq_test.h"

#define NOW  5000
#define HOLD LQ_SIGNAL_QUEUE_HOLD_MS

static struct lq_signal_queue queue;
static const struct lq_signal term = {SIGTERM, LQ_SIGNAL_FROM_ANCESTOR, 1};

static void reset(void)
{
    queue = (struct lq_signal_queue){0};
}

LQ_FIXTURE(.setup = reset);

/* Returns the next signal, negated if it is a broadcast, or 0. */
static int take(uint64_t now_ms)
{
    struct lq_queued_signal item;

    if (!lq_signal_queue_take(&queue, now_ms, &item)) {
        return 0;
    }
    return item.is_broadcast ? -item.signal.number : item.signal.number;
}

LQ_TEST(cont_waits_behind_a_held_signal_and_copies_merge)
{
    lq_signal_queue_add(&queue, term, NOW);
    lq_signal_queue_add(&queue, term, NOW + 1);
    lq_signal_queue_add(&queue, (struct lq_signal){SIGCONT, LQ_SIGNAL_FROM_PROCESS, 1}, NOW + 1);
    ck_assert_int_eq(take(NOW + HOLD - 1), 0);
    ck_assert_int_eq(take(NOW + HOLD), SIGTERM);
    ck_assert_int_eq(take(NOW + HOLD), SIGCONT);
    ck_assert_int_eq(take(NOW + 2 * HOLD), 0);
}

LQ_TEST(a_broadcast_counts_once_in_either_order)
{
    lq_signal_queue_add(&queue, term, NOW);
    lq_signal_queue_witness(&queue, term, NOW);
    ck_assert_int_eq(take(NOW), -SIGTERM);
    lq_signal_queue_witness(&queue, term, NOW);
    lq_signal_queue_add(&queue, term, NOW);
    ck_assert_int_eq(take(NOW), -SIGTERM);
    lq_signal_queue_add(&queue, term, NOW);
    ck_assert_int_eq(take(NOW + HOLD), SIGTERM);
}

LQ_TEST(another_sender_or_an_old_signal_is_no_broadcast)
{
    lq_signal_queue_witness(&queue, term, NOW - HOLD);
    lq_signal_queue_add(&queue, term, NOW);
    lq_signal_queue_witness(&queue, (struct lq_signal){SIGTERM, LQ_SIGNAL_FROM_PROCESS, 2}, NOW);
    ck_assert_int_eq(take(NOW + HOLD), SIGTERM);
}

LQ_TEST(a_burst_loses_no_real_time_signal)
{
    int n = 0;

    for (int i = 0; i < 200; i++) {
        lq_signal_queue_add(&queue, (struct lq_signal){SIGRTMIN, LQ_SIGNAL_FROM_ANCESTOR, 1}, NOW);
        n += take(NOW) != 0;
    }
    while (take(NOW + HOLD) != 0) {
        n++;
    }
    ck_assert_int_eq(n, 200);
}
