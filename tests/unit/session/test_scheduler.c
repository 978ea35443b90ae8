/* Tests the order in which the scheduler takes requests under overload. */
#include "lq_limits.h"
#include "lq_scheduler.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#define N_GROUPS 4
#define N_QUEUES 40
#define N_ITEMS  100000
#define PLENTY   1000000

struct item {
    struct lq_scheduler_item base;
    unsigned queue, id;
};

static struct lq_scheduler scheduler;
static struct lq_scheduler_group groups[N_GROUPS];
static struct lq_scheduler_queue queues[N_QUEUES];
static struct item items[N_ITEMS];
static unsigned n_items;

/* The first queues have a group each, and the last group has all the others. */
static void set_up(void)
{
    lq_scheduler_init(&scheduler);
    for (unsigned i = 0; i < N_GROUPS; i++) {
        lq_scheduler_group_init(&groups[i]);
    }
    for (unsigned i = 0; i < N_QUEUES; i++) {
        lq_scheduler_queue_init(&queues[i], &groups[i < N_GROUPS ? i : N_GROUPS - 1]);
    }
    n_items = 0;
}

LQ_FIXTURE(.setup = set_up, .timeout_s = 60);

/* Adds `n` items, and returns the last. */
static struct item *add(unsigned queue, enum lq_scheduler_kind kind, unsigned n)
{
    LQ_FAST_ASSERT(n <= N_ITEMS - n_items);
    for (; n > 0; n--, n_items++) {
        items[n_items] = (struct item){.queue = queue, .id = n_items};
        lq_scheduler_add(&scheduler, &queues[queue], &items[n_items].base, kind);
    }
    return &items[n_items - 1];
}

static struct item *take(int64_t room)
{
    bool is_ready = lq_scheduler_is_ready(&scheduler, room);
    struct lq_scheduler_item *item = lq_scheduler_take(&scheduler, room);
    LQ_FAST_ASSERT(is_ready == (item != NULL));
    return item == NULL ? NULL : LQ_CONTAINER(item, struct item, base);
}

static void count(unsigned n, unsigned ret_counts[N_QUEUES])
{
    for (unsigned i = 0; i < n; i++) {
        ret_counts[take(PLENTY)->queue]++;
    }
}

LQ_TEST(identities_get_equal_shares_whatever_their_connections)
{
    unsigned counts[N_QUEUES] = {0};
    for (unsigned i = 3; i < 11; i++) {
        add(i, LQ_SCHEDULE_NORMAL, 4000);
    }
    add(0, LQ_SCHEDULE_NORMAL, 4000);
    count(32 * LQ_SCHEDULER_TURN, counts);
    ck_assert_uint_eq(counts[0], 16 * LQ_SCHEDULER_TURN);
    for (unsigned i = 3; i < 11; i++) {
        ck_assert_uint_eq(counts[i], 2 * LQ_SCHEDULER_TURN);
    }
}

LQ_TEST(a_light_connection_passes_the_floods_of_its_own_identity)
{
    struct item *quiet;
    for (unsigned i = 3; i < 39; i++) {
        add(i, LQ_SCHEDULE_NORMAL, 1000);
    }
    (void)take(PLENTY);
    quiet = add(39, LQ_SCHEDULE_NORMAL, 1);
    ck_assert_ptr_eq(take(PLENTY), quiet);
}

LQ_TEST(renewals_and_releases_pass_other_acquires)
{
    struct item *acquire = add(0, LQ_SCHEDULE_NORMAL, 1);
    struct item *release = add(1, LQ_SCHEDULE_RELEASE, 1);
    struct item *renewal = add(2, LQ_SCHEDULE_URGENT, 1);
    ck_assert_ptr_eq(take(PLENTY), release);
    ck_assert_ptr_eq(take(PLENTY), renewal);
    ck_assert_ptr_eq(take(PLENTY), acquire);
}

LQ_TEST(a_renewal_passes_its_own_acquires_but_not_its_own_releases)
{
    struct item *first = add(0, LQ_SCHEDULE_NORMAL, 1), *release, *renewal;
    add(0, LQ_SCHEDULE_NORMAL, 500);
    release = add(0, LQ_SCHEDULE_RELEASE, 1);
    renewal = add(0, LQ_SCHEDULE_URGENT, 1);
    add(0, LQ_SCHEDULE_RELEASE, 1);
    ck_assert_ptr_eq(take(0), release);
    ck_assert_ptr_eq(take(0), renewal);
    ck_assert_ptr_null(take(0));
    ck_assert_ptr_eq(take(1), first);
}

LQ_TEST(only_light_and_urgent_requests_use_the_headroom)
{
    struct item *quiet;
    add(0, LQ_SCHEDULE_NORMAL, LQ_SCHEDULER_LIGHT + 1);
    ck_assert_ptr_null(take(0));
    quiet = add(1, LQ_SCHEDULE_NORMAL, 1);
    ck_assert_ptr_null(take(-LQ_SCHEDULER_HEADROOM));
    ck_assert_ptr_eq(take(1 - LQ_SCHEDULER_HEADROOM), quiet);
}

/* Each lane is kept busy, and the backend never has room. */
LQ_TEST(no_lane_starves)
{
    unsigned counts[3] = {0};
    add(0, LQ_SCHEDULE_URGENT, 9000);
    add(1, LQ_SCHEDULE_NORMAL, 1);
    add(2, LQ_SCHEDULE_NORMAL, 9000);
    for (unsigned i = 0; i < 30 * LQ_SCHEDULER_TURN; i++) {
        unsigned queue = take(-1)->queue;
        counts[queue]++;
        if (queue == 1) {
            add(1, LQ_SCHEDULE_NORMAL, 1);
        }
    }
    for (unsigned i = 0; i < 3; i++) {
        ck_assert_uint_eq(counts[i], 10 * LQ_SCHEDULER_TURN);
    }
}

LQ_TEST(a_flood_of_renewals_delays_another_renewal_by_one_turn)
{
    struct item *renewal;
    unsigned n_before = 0;
    for (unsigned i = 3; i < N_QUEUES; i++) {
        add(i, LQ_SCHEDULE_URGENT, 1000);
    }
    renewal = add(0, LQ_SCHEDULE_URGENT, 1);
    while (take(PLENTY) != renewal) {
        n_before++;
    }
    ck_assert_uint_le(n_before, LQ_SCHEDULER_LIGHT);
}

LQ_TEST(the_read_ahead_is_shared_by_identity_and_then_by_connection)
{
    ck_assert_uint_eq(lq_scheduler_read_ahead(&scheduler, &queues[0]), LQ_READ_AHEAD_MAX);
    for (unsigned i = 3; i < 35; i++) {
        add(i, LQ_SCHEDULE_NORMAL, 1);
    }
    ck_assert_uint_eq(lq_scheduler_read_ahead(&scheduler, &queues[3]), LQ_READ_AHEAD_TOTAL / 32);
    ck_assert_uint_eq(lq_scheduler_read_ahead(&scheduler, &queues[0]), LQ_READ_AHEAD_MAX);
    add(0, LQ_SCHEDULE_NORMAL, 1);
    ck_assert_uint_eq(lq_scheduler_read_ahead(&scheduler, &queues[3]), LQ_READ_AHEAD_TOTAL / 64);
}

/* Checks that `item` was taken in an order that its connection allows. `next` has the lowest ID
 * that may follow, for normal items and for the others. */
static void check_order(const struct item *item, unsigned next[2], unsigned n_urgent)
{
    bool is_normal = item->base.kind == LQ_SCHEDULE_NORMAL;
    LQ_FAST_ASSERT(item->id >= next[!is_normal]);
    LQ_FAST_ASSERT(is_normal || item->id >= next[0]); /* no later acquire has passed it */
    if (!is_normal && n_urgent == 0) {
        const struct lq_list *normal = &queues[item->queue].normal;
        LQ_FAST_ASSERT(lq_list_is_empty(normal) ||
                       LQ_CONTAINER(normal->next, struct item, base.in_queue)->id > item->id);
    }
    next[!is_normal] = item->id + 1;
}

LQ_TEST(random_traffic_keeps_the_order_of_each_connection)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 0);
    unsigned next[N_QUEUES][2] = {{0}}, n_urgent[N_QUEUES] = {0}, n_taken = 0;
    queues[0].next_number = UINT32_MAX - 100;
    while (n_items < N_ITEMS - 20 || scheduler.n > 0) {
        unsigned queue = (unsigned)lq_rand_below(&rand, N_QUEUES);
        unsigned dice = (unsigned)lq_rand_below(&rand, 40), n = 1 + dice % 20;
        struct item *item;
        if (n_items < N_ITEMS - 20 && lq_rand_below(&rand, 14) == 0) {
            add(queue,
                dice == 0  ? LQ_SCHEDULE_URGENT
                : dice % 2 ? LQ_SCHEDULE_NORMAL
                           : LQ_SCHEDULE_RELEASE,
                n);
            n_urgent[queue] += dice == 0;
        } else if ((item = take((int64_t)lq_rand_below(&rand, 10) - 1)) != NULL) {
            check_order(item, next[item->queue], n_urgent[item->queue]);
            n_urgent[item->queue] -= item->base.kind == LQ_SCHEDULE_URGENT;
            n_taken++;
        }
    }
    ck_assert_uint_eq(n_taken, n_items);
    ck_assert_uint_eq(scheduler.n_active, 0);
    ck_assert_ptr_null(take(PLENTY));
}

LQ_TEST(a_few_large_requests_count_as_bulk)
{
    for (unsigned i = 0; i < 3; i++) {
        items[i] = (struct item){.base.len = LQ_KEY_MAX + LQ_VALUE_MAX};
        lq_scheduler_add(&scheduler, &queues[0], &items[i].base, LQ_SCHEDULE_NORMAL);
    }
    ck_assert_ptr_null(take(0));
    ck_assert_ptr_eq(take(1), &items[0]);
    ck_assert_ptr_eq(take(0), &items[1]);
}
