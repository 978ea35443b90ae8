/* The bounds on renewals and watches of a client that holds many locks (lq_lease.h,
 * lq_client_watch.h). */
#include "lq_lease.h"
#include "support/client_rig.h"

#define N_LEASES (2 * LQ_RENEWALS_MAX + 10)

static struct lq_lease leases[N_LEASES];
static struct lq_connection *live;

static void connect_live(void)
{
    memset(leases, 0, sizeof leases);
    (void)submit(LQ_GOAL_PING, 0);
    live = connect_now(0);
    answer(live, written(live, 0), 'P', 0);
    expect(LOQUET_ALIVE, 0);
}

/* Holds `n` locks from time 0. The token of a lock is its index plus one. */
static void keep(size_t first, size_t n, uint32_t lease_ms)
{
    struct lq_request_params lock = params_of(LQ_GOAL_RENEW, 0);
    const struct lq_lease_info known = {.ends_ms = lease_ms, .stray_ms = UINT32_MAX};

    lock.lease_ms = lease_ms;
    for (size_t i = first; i < first + n; i++) {
        lock.token = i + 1;
        lq_core_start_auto_renewal(core, &leases[i], &lock, &known);
    }
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- Renewals. */

static void keep_unwatched(size_t first, size_t n, uint32_t lease_ms)
{
    keep(first, n, lease_ms);
    for (size_t i = first; i < first + n; i++) {
        stop_watching(&leases[i]);
    }
}

LQ_TEST(lease_closest_to_its_loss_gets_the_free_room)
{
    connect_live();
    keep_unwatched(0, LQ_RENEWALS_MAX + 5, 30000);
    lq_core_tick(core, 10000);
    ck_assert_uint_eq(live->n_queued, LQ_RENEWALS_MAX);
    keep_unwatched(N_LEASES - 1, 1, 20000);
    lq_core_tick(core, 10000);
    ck_assert_ptr_null(leases[N_LEASES - 1].renewal);
    ck_assert_uint_gt(lq_core_timer_ms(core), 10000);
    answer(live, written(live, 10000), 'K', 10001);
    ck_assert_uint_eq(lq_core_timer_ms(core), 10001);
    lq_core_tick(core, 10001);
    ck_assert_ptr_nonnull(leases[N_LEASES - 1].renewal);
    ck_assert_uint_eq(live->n_queued, LQ_RENEWALS_MAX);
}

LQ_TEST(urgent_leases_have_room_of_their_own)
{
    connect_live();
    keep_unwatched(0, LQ_RENEWALS_MAX, 30000);
    lq_core_tick(core, 10000);
    keep_unwatched(LQ_RENEWALS_MAX, LQ_RENEWALS_MAX + 10, 12000);
    lq_core_tick(core, 10000);
    ck_assert_uint_eq(live->n_queued, 2 * LQ_RENEWALS_MAX);
}

LQ_TEST(waiting_renewal_does_not_delay_the_loss)
{
    enum loquet_loss loss;
    size_t n_lost = 0;

    connect_live();
    keep_unwatched(0, N_LEASES, 3000);
    lq_core_tick(core, 1000);
    while (lq_core_take_lost(core, 2700, &loss) != NULL) {
        n_lost++;
    }
    ck_assert(n_lost == N_LEASES && core->n_renewals == 0 && lq_core_is_idle(core));
}

LQ_TEST(manual_renewal_pauses_a_waiting_one)
{
    struct lq_lease *last = &leases[LQ_RENEWALS_MAX];

    connect_live();
    keep_unwatched(0, LQ_RENEWALS_MAX, 30000);
    keep_unwatched(LQ_RENEWALS_MAX, 1, 30001);
    lq_core_tick(core, 10000);
    lq_core_cap_lease(core, last, 20000);
    lq_core_stop_auto_renewal(core, &leases[0]);
    lq_core_tick(core, 10000);
    ck_assert_ptr_null(last->renewal);
    lq_core_cap_lease(core, last, LQ_NEVER);
    lq_core_tick(core, 10000);
    ck_assert_ptr_nonnull(last->renewal);
}

/* ---- Watches. */

static size_t early_notices_in(enum lq_client_watch_phase phase)
{
    size_t n = 0;

    for (size_t i = 0; i < N_LEASES; i++) {
        n += leases[i].early_notice != NULL && leases[i].early_notice->phase == phase;
    }
    return n;
}

/* Writes `n` frames, and returns the last. All must have the opcode `op`. */
static struct lq_frame expect_frames(char op, size_t n, uint64_t now_ms)
{
    struct lq_frame frame = {0};

    for (size_t i = 0; i < n; i++) {
        frame = written(live, now_ms);
        ck_assert_int_eq(frame.op, op);
    }
    return frame;
}

LQ_TEST(freed_watch_goes_to_a_lock_without_one)
{
    size_t watched = 0;

    connect_live();
    keep(0, LQ_EARLY_NOTICES_MAX + 2, 255000);
    lq_core_tick(core, 1000);
    ck_assert_uint_eq(live->n_queued, LQ_EARLY_NOTICES_MAX);
    while (leases[watched].early_notice->phase != LQ_CLIENT_WATCH_STARTING) {
        watched++;
    }
    lq_core_stop_auto_renewal(core, &leases[watched]);
    lq_core_tick(core, 2000);
    ck_assert_uint_eq(live->n_queued, LQ_EARLY_NOTICES_MAX);
    ck_assert_uint_eq(early_notices_in(LQ_CLIENT_WATCH_WAITING), 1);
}

LQ_TEST(refused_early_notice_is_not_replaced_by_the_next)
{
    connect_live();
    keep(0, LQ_EARLY_NOTICES_MAX + 2, 255000);
    lq_core_tick(core, 1000);
    refuse(live, expect_frames('O', 1, 1000), LQ_REASON_MAX_WATCHES, 1000);
    lq_core_tick(core, 2000);
    ck_assert_uint_eq(early_notices_in(LQ_CLIENT_WATCH_WAITING), 2);
}

LQ_TEST(early_notices_make_room_once_for_observers_that_are_refused_together)
{
    const struct lq_request_params key = params_of(LQ_GOAL_WATCH, 0);
    struct lq_client_watch *observers[5];
    struct lq_frame frames[5];

    connect_live();
    keep(0, 4, 255000);
    lq_core_tick(core, 1000);
    (void)expect_frames('O', 4, 1000);
    for (size_t i = 0; i < 5; i++) {
        observers[i] = lq_client_watch_observe(core, &key, 1000);
        frames[i] = expect_frames('O', 1, 1000);
    }
    for (size_t i = 0; i < 5; i++) {
        refuse(live, frames[i], LQ_REASON_MAX_WATCHES, 1000);
        ck_assert_int_eq(observers[i]->phase, LQ_CLIENT_WATCH_PAUSED);
    }
    ck_assert_uint_eq(early_notices_in(LQ_CLIENT_WATCH_WAITING), 2);
    lq_core_tick(core, 1100);
    (void)expect_frames('U', 2, 1100);
    (void)expect_frames('O', 5, 1100);
}

LQ_TEST(observer_fails_when_no_early_notice_is_left_and_early_notices_return_later)
{
    const struct lq_request_params key = params_of(LQ_GOAL_WATCH, 0);
    struct lq_client_watch *observer;

    connect_live();
    keep(0, 1, 255000);
    lq_core_tick(core, 1000);
    observer = lq_client_watch_observe(core, &key, 1000);
    refuse(live, expect_frames('O', 2, 1000), LQ_REASON_MAX_WATCHES, 1000);
    lq_core_tick(core, 1100);
    (void)expect_frames('U', 1, 1100);
    refuse(live, expect_frames('O', 1, 1100), LQ_REASON_MAX_WATCHES, 1100);
    ck_assert(observer->phase == LQ_CLIENT_WATCH_ENDED &&
              observer->outcome.why == LQ_WHY_MAX_WATCHES);
    lq_core_tick(core, 1000 + LQ_EARLY_NOTICES_LOWERED_MS - 1);
    ck_assert_uint_eq(early_notices_in(LQ_CLIENT_WATCH_WAITING), 1);
    lq_core_tick(core, 1000 + LQ_EARLY_NOTICES_LOWERED_MS);
    ck_assert_uint_eq(early_notices_in(LQ_CLIENT_WATCH_PAUSED), 1);
}
