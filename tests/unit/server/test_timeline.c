/* Tests what a node concludes about the real age of a timestamp. */
#include "lq_heap.h"
#include "lq_test.h"
#include "lq_timeline.h"

#define AT(cluster, own) ((struct lq_timeline_now){.cluster_ms = (cluster), .own_ms = (own)})

static struct lq_timeline timeline;

/* The node starts, and meets a leader that has made the timestamps from 5,000 on. */
static void set_up(void)
{
    timeline = (struct lq_timeline){0};
    ck_assert(!lq_timeline_extend(&timeline, AT(9000, 100), 8000));
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(9000, 100), 8000), LQ_NEVER);
    lq_timeline_begin(&timeline, AT(9000, 100), 5000, 8000);
}

LQ_FIXTURE(.setup = set_up);

LQ_TEST(the_timestamps_of_earlier_leaders_have_no_known_age)
{
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(10000, 1100), 5000), 5000);
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(10000, 1100), 4999), LQ_NEVER);
    ck_assert_uint_eq(lq_timeline_steady_from_ms(&timeline, AT(10000, 1100)), 5000);
}

LQ_TEST(small_losses_add_up)
{
    ck_assert(lq_timeline_extend(&timeline, AT(18400, 10100), 18000));
    ck_assert(!lq_timeline_extend(&timeline, AT(27800, 20100), 27000));
}

LQ_TEST(a_node_that_outlives_an_outage_keeps_the_ages_that_it_knew)
{
    ck_assert(lq_timeline_extend(&timeline, AT(19000, 10100), 12000));
    /* Two minutes without a leader, in which the estimate falls behind. */
    ck_assert_uint_eq(lq_timeline_steady_from_ms(&timeline, AT(136600, 130100)), LQ_NEVER);
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(136600, 130100), 12000), 127000);
    /* Restarted nodes have continued from 12,000, and have had another leader before this one. */
    lq_timeline_begin(&timeline, AT(15000, 130100), 14000, 14500);
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(16000, 131100), 12000), 128000);
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(16000, 131100), 13000), LQ_NEVER);
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, AT(16000, 131100), 14000), 2000);
}

LQ_TEST(a_drifting_clock_leaves_no_hole_until_the_oldest_span_is_dropped)
{
    struct lq_timeline_now now = AT(9000, 100);
    for (size_t i = 0; i < LQ_TIMELINE_SPANS; i++) {
        ck_assert_uint_eq(lq_timeline_age_ms(&timeline, now, 8000), now.own_ms + 900);
        now = AT(now.cluster_ms + 200000, now.own_ms + 201500);
        ck_assert(!lq_timeline_extend(&timeline, now, now.cluster_ms));
        lq_timeline_begin(&timeline, now, 5000, now.cluster_ms);
    }
    ck_assert_uint_eq(lq_timeline_age_ms(&timeline, now, 8000), LQ_NEVER);
    ck_assert_uint_ne(lq_timeline_age_ms(&timeline, now, 8001), LQ_NEVER);
}
