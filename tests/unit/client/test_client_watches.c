/* Observers, single reads and early notice of loss in the client core (lq_client_watch.h). */
#include "lq_client_watch.h"
#include "lq_lease.h"
#include "support/client_rig.h"

#define OLD 7 /* cluster instances */
#define NEW 8

static struct lq_key_state state;
static struct lq_lease lease;

static void send_event(struct lq_connection *connection, struct lq_frame watch, uint64_t revision,
                       const char *value, uint64_t now_ms)
{
    const struct lq_frame event = {.op = LQ_OP_WATCH,
                                   .owner = watch.owner,
                                   .instance = connection->instance,
                                   .revision = revision,
                                   .holders = 1,
                                   .value = (const uint8_t *)value,
                                   .value_len = (uint16_t)strlen(value),
                                   .key = watch.key,
                                   .key_len = watch.key_len};

    answer_frame(connection, &event, now_ms);
}

static struct lq_frame expect_frame(struct lq_connection *connection, char op, uint64_t now_ms)
{
    struct lq_frame frame = written(connection, now_ms);

    ck_assert_int_eq(frame.op, op);
    return frame;
}

static void expect_state(struct lq_client_watch *watch, uint64_t revision, bool is_reset)
{
    ck_assert_ptr_eq(lq_core_take_news(core), watch);
    ck_assert_int_eq(lq_client_watch_read(core, watch, &state), LQ_NEWS_EVENT);
    ck_assert_uint_eq(state.revision, revision);
    ck_assert_int_eq(state.is_reset, is_reset);
    ck_assert_int_eq(lq_client_watch_read(core, watch, &state), LQ_NEWS_NONE);
}

static void announce(struct lq_connection *connection, uint8_t ready, uint64_t now_ms)
{
    const struct lq_frame info = {
        .op = LQ_OP_INFO, .level = LQ_LEVEL_MAX, .ready = ready, .key = (const uint8_t *)""};

    answer_frame(connection, &info, now_ms);
}

/* ---- Observers. */

static struct lq_client_watch *observer;
static struct lq_connection *live;
static struct lq_frame started;

/* Starts an observer, and delivers the value "a" at revision 10. */
static void observe(void)
{
    const struct lq_request_params key = params_of(LQ_GOAL_WATCH, 0);

    observer = lq_client_watch_observe(core, &key, 0);
    live = connect_to(OLD, true, 0);
    started = expect_frame(live, 'O', 0);
    ck_assert_int_eq(started.mode, LQ_WATCH_CHANGES);
    send_event(live, started, 10, "a", 0);
    expect_state(observer, 10, false);
}

/* Breaks the observer's connection, and lets it resume a second later. */
static void resume(uint64_t instance, uint64_t now_ms)
{
    uint64_t id = started.owner;

    lq_core_lost(core, live, now_ms - 1000, LQ_WHY_EOF, 0);
    ck_assert_uint_eq(closed(), 1);
    lq_core_tick(core, now_ms);
    live = connect_to(instance, true, now_ms);
    started = expect_frame(live, 'O', now_ms);
    ck_assert_uint_ne(started.owner, id);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

LQ_TEST(resuming_drops_old_and_unchanged_states)
{
    observe();
    resume(OLD, 1000);
    send_event(live, started, 20, "a", 1000);
    send_event(live, started, 20, "b", 1000);
    ck_assert_ptr_null(lq_core_take_news(core));
    send_event(live, started, 21, "a", 1000);
    expect_state(observer, 21, false);
}

LQ_TEST(a_first_event_with_a_lower_revision_is_a_reset)
{
    observe();
    resume(OLD, 1000);
    send_event(live, started, 5, "a", 1000);
    expect_state(observer, 5, true);
    send_event(live, started, 6, "b", 1000);
    expect_state(observer, 6, false);
}

LQ_TEST(slow_reader_gets_the_latest_state_and_a_skipped_reset)
{
    observe();
    resume(NEW, 1000);
    send_event(live, started, 2, "a", 1000);
    send_event(live, started, 3, "b", 1000);
    expect_state(observer, 3, true);
    ck_assert(state.instance == NEW && state.value_len == 1 && state.value[0] == 'b');
    send_event(live, started, 4, "c", 1000);
    expect_state(observer, 4, false);
}

LQ_TEST(second_instance_is_withheld_until_the_first_is_gone)
{
    struct lq_connection *other;

    use_addresses(2);
    observe();
    announce(live, 0, 1000);
    (void)expect_frame(live, 'U', 1000);
    lq_core_tick(core, 1000);
    other = connect_to(NEW, true, 1000);
    send_event(other, expect_frame(other, 'O', 1000), 2, "b", 1000);
    ck_assert_ptr_null(lq_core_take_news(core));
    ck_assert_int_eq(lq_client_watch_read(core, observer, &state), LQ_NEWS_NONE);
    expect_no_dial(1000);
    answer(other, expect_frame(other, 'P', 1000), 'P', 1000);
    (void)expect_frame(live, 'P', 1000);
    lq_core_tick(core, 1000 + LQ_INSTANCE_CHECK_TIMEOUT_MS);
    expect_no_dial(1000 + LQ_INSTANCE_CHECK_TIMEOUT_MS);
    expect_state(observer, 2, true);
}

LQ_LOOP_TEST(refusal_follows_the_unread_state, 0, 4)
{
    static const uint8_t reasons[] = {LQ_REASON_NO_RIGHT, LQ_REASON_RANGE, LQ_REASON_LEVEL,
                                      LQ_REASON_MAX_WATCHES};

    observe();
    send_event(live, started, 11, "b", 1);
    refuse(live, started, reasons[_i], 1);
    ck_assert_int_eq(lq_client_watch_read(core, observer, &state), LQ_NEWS_EVENT);
    ck_assert_int_eq(lq_client_watch_read(core, observer, &state), LQ_NEWS_END);
    ck_assert_int_eq(observer->outcome.result, LOQUET_INVALID);
    ck_assert(lq_core_is_idle(core) && !lq_core_is_watching(core));
    expect_silence(live, 1);
}

LQ_TEST(ending_many_watches_overflows_no_buffer)
{
    enum { N = 100 };
    char long_key[LQ_KEY_MAX];
    struct lq_request_params key = {.key = memset(long_key, 'k', LQ_KEY_MAX),
                                    .key_len = LQ_KEY_MAX};
    struct lq_client_watch *watches[N];
    size_t n_bytes = 0, len;

    observe();
    for (size_t i = 0; i < N; i++) {
        watches[i] = lq_client_watch_observe(core, &key, 1);
        (void)expect_frame(live, 'O', 1);
    }
    for (size_t i = 0; i < N; i++) {
        lq_client_watch_free(core, watches[i]);
    }
    while (lq_core_next_output(core) != NULL) {
        (void)lq_core_output(core, live, 1, &len);
        lq_core_wrote(core, live, len);
        n_bytes += len;
    }
    ck_assert_uint_eq(n_bytes, (size_t)N * (9 + LQ_KEY_MAX + 1));
}

LQ_TEST(expired_connection_gets_no_unwatch)
{
    observe();
    (void)submit(LQ_GOAL_RELEASE, 1);
    (void)expect_frame(live, 'R', 1);
    announce(live, LQ_READY_EXPIRED, 1);
    expect_silence(live, 1);
    ck_assert_int_eq(observer->phase, LQ_CLIENT_WATCH_PAUSED);
}

LQ_TEST(single_read_leaves_no_watch)
{
    struct lq_request_params read = params_of(LQ_GOAL_WATCH, 0);

    read.state = &state;
    (void)lq_core_submit(core, &read, 0);
    live = connect_to(OLD, true, 0);
    started = expect_frame(live, 'O', 0);
    ck_assert_int_eq(started.mode, LQ_WATCH_ONCE);
    send_event(live, started, 5, "a", 0);
    expect(LOQUET_ALIVE, 0);
    ck_assert(state.revision == 5 && lq_core_is_idle(core));
    ck_assert_uint_eq(lq_core_due_ms(core), LQ_NEVER);
}

/* ---- Early notice. */

/* Holds a lock from time 0, with a lease of 30 s. */
static void keep(uint16_t limit)
{
    struct lq_request_params lock = params_of(LQ_GOAL_RENEW, 0);

    (void)acquire(0, 30, 0);
    live = connect_to(OLD, true, 0);
    answer(live, written(live, 0), 'A', 0);
    expect(LOQUET_ACQUIRED, 0);
    lock.limit = limit;
    lease = (struct lq_lease){0};
    lq_core_start_auto_renewal(core, &lease, &lock,
                               &(struct lq_lease_info){0, outcome.ends_ms, UINT32_MAX});
}

LQ_LOOP_TEST(every_event_causes_a_renewal, 0, 2)
{
    struct lq_frame renewal;
    enum loquet_loss loss;

    keep((uint16_t)(1 + _i));
    ck_assert_uint_eq(lq_core_due_ms(core), LQ_EARLY_NOTICE_AFTER_MS);
    lq_core_tick(core, 1000);
    started = expect_frame(live, 'O', 1000);
    ck_assert_int_eq(started.mode, _i == 0 ? LQ_WATCH_CHANGES : LQ_WATCH_FORCED);
    send_event(live, started, 10, "", 1001);
    lq_core_tick(core, 1001);
    renewal = expect_frame(live, 'X', 1001);
    send_event(live, started, 11, "", 1002);
    lq_core_tick(core, 1002);
    expect_silence(live, 1002);
    answer(live, renewal, 'K', 1003);
    lq_core_tick(core, 1003);
    answer(live, expect_frame(live, 'X', 1003), 'N', 1004);
    ck_assert_ptr_eq(lq_core_take_lost(core, 1004, &loss), &lease);
    ck_assert_uint_eq(expect_frame(live, 'U', 1004).owner, started.owner);
    ck_assert(lq_core_is_idle(core) && lq_core_take_news(core) == NULL);
}

LQ_TEST(denied_early_notice_leaves_the_renewals)
{
    keep(1);
    lq_core_tick(core, 5000);
    refuse(live, expect_frame(live, 'O', 5000), LQ_REASON_NO_RIGHT, 5000);
    ck_assert_uint_eq(lq_core_due_ms(core), 10000);
    ck_assert_int_eq(lease.state, LQ_LEASE_AUTO_RENEWED);
}

/* Each retry would replace the connection, and the cause is likely to persist. */
LQ_TEST(early_notice_ends_after_an_unknown_reason)
{
    keep(1);
    lq_core_tick(core, 1000);
    refuse(live, expect_frame(live, 'O', 1000), 99, 1000);
    ck_assert_int_eq(lease.early_notice->phase, LQ_CLIENT_WATCH_ENDED);
    ck_assert_int_eq(lease.state, LQ_LEASE_AUTO_RENEWED);
}

LQ_TEST(watch_in_backoff_delays_no_call)
{
    observe();
    lq_core_lost(core, live, 1000, LQ_WHY_EOF, 0);
    lq_core_tick(core, 1000);
    lq_core_lost(core, dial(1000), 1000, LQ_WHY_DIAL, 0);
    expect_no_dial(1000);
    (void)submit(LQ_GOAL_RELEASE, 1000);
    (void)dial(1000);
}
