/* Tests the test double of loquet_testing.h, alone and against a real loquetd. The error classes
 * and events of both clients are tested here too, because the double makes every failure easy. */
#include "loquet_testing.h"
#include "loquet_uv.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define LEASE_MS 200000

static struct loquet_fake *fake;
static struct loquet_client *client;
static struct loquet_why why;

static void setup(void)
{
    fake = loquet_fake_new();
    client = loquet_fake_open(fake, "me");
    ck_assert_ptr_nonnull(client);
}

static void teardown(void)
{
    loquet_close(client);
    loquet_fake_free(fake);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

static struct loquet_lock_request request_for(const char *key, uint32_t wait_ms)
{
    return (struct loquet_lock_request){.size = sizeof(struct loquet_lock_request),
                                        .key = key,
                                        .wait_ms = wait_ms,
                                        .lease_ms = LEASE_MS};
}

/* Acquires "job", and checks the class of the error. */
static struct loquet_ticket *expect_lock(uint32_t wait_ms, enum loquet_error error)
{
    struct loquet_lock_request request = request_for("job", wait_ms);
    struct loquet_ticket *ticket = NULL;

    (void)loquet_lock(client, &request, &ticket, &why);
    ck_assert_msg(loquet_why_error(&why) == error, "%d: %s", loquet_why_error(&why), why.text);
    ck_assert((ticket != NULL) == (error == LOQUET_ERROR_NONE));
    return ticket;
}

/* The test's timeout bounds this wait. */
static void await_waiters(size_t n)
{
    while (loquet_fake_waiters(fake, "job") != n) {
        (void)poll(NULL, 0, 1);
    }
}

/* ---- Controls. */

LQ_TEST(failures_have_their_classes)
{
    ck_assert_uint_ne(loquet_fake_hold(fake, "job", LEASE_MS), 0);
    ck_assert_uint_eq(loquet_fake_hold(fake, "job", LEASE_MS), 0);
    (void)expect_lock(0, LOQUET_ERROR_HELD);
    ck_assert_str_eq(why.text, "the lock is held by another client");
    ck_assert_uint_eq(loquet_fake_expire(fake, "job"), 1);
    loquet_fake_fail_next(fake, LOQUET_BUSY);
    (void)expect_lock(0, LOQUET_ERROR_BUSY);
    loquet_fake_set_available(fake, false);
    (void)expect_lock(0, LOQUET_ERROR_UNAVAILABLE);
    (void)expect_lock(50, LOQUET_ERROR_UNAVAILABLE);
    loquet_fake_set_available(fake, true);
    (void)expect_lock(LOQUET_WAIT_MAX_MS + 1, LOQUET_ERROR_INVALID);
    loquet_fake_fail_next(fake, LOQUET_INDETERMINATE);
    (void)expect_lock(0, LOQUET_ERROR_UNKNOWN);
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", NULL, 0), 1);
}

/* The longest wait would outlast the test, so the call must end at once. */
LQ_LOOP_TEST(unknown_ends_the_call_and_leaves_its_grant, 0, 4)
{
    const bool waits = _i & 1, is_held = _i & 2;
    struct loquet_fake_holder holder;

    if (is_held) {
        ck_assert_uint_ne(loquet_fake_hold(fake, "job", LEASE_MS), 0);
    }
    loquet_fake_fail_next(fake, LOQUET_INDETERMINATE);
    (void)expect_lock(waits ? LOQUET_WAIT_MAX_MS : 0, LOQUET_ERROR_UNKNOWN);
    (void)expect_lock(0, LOQUET_ERROR_HELD);
    loquet_close(client); /* finishes the abandon */
    client = NULL;
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", &holder, 1), 1);
    ck_assert_str_eq(holder.name, is_held ? "other" : "me");
    ck_assert_uint_eq(loquet_fake_waiters(fake, "job"), 0);
}

LQ_TEST(a_pending_failure_can_be_withdrawn)
{
    loquet_fake_fail_next(fake, LOQUET_INDETERMINATE);
    loquet_fake_lose_next_response(fake);
    loquet_fake_fail_next(fake, LOQUET_ACQUIRED);
    loquet_ticket_free(expect_lock(0, LOQUET_ERROR_NONE));
}

LQ_TEST(own_lock_is_named)
{
    struct loquet_ticket *ticket = expect_lock(0, LOQUET_ERROR_NONE);
    struct loquet_fake_holder holder;

    (void)expect_lock(0, LOQUET_ERROR_HELD);
    ck_assert_ptr_nonnull(strstr(why.text, "is held by this client: by another thread"));
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", &holder, 1), 1);
    ck_assert_uint_eq(holder.token, loquet_ticket_token(ticket));
    ck_assert_str_eq(holder.name, "me");
    loquet_ticket_free(ticket);
}

LQ_TEST(lease_expires)
{
    uint64_t token = loquet_fake_hold(fake, "job", 30);
    struct loquet_ticket *ticket = expect_lock(20000, LOQUET_ERROR_NONE);

    ck_assert_uint_gt(loquet_ticket_token(ticket), token);
    loquet_ticket_free(ticket);
    /* A test's hold is not raised to the shortest lease. */
    ck_assert_uint_ne(loquet_fake_hold(fake, "brief", 0), 0);
    ck_assert_uint_eq(loquet_fake_holders(fake, "brief", NULL, 0), 0);
}

static void *wait_and_release(void *ret_token)
{
    struct loquet_lock_request request = request_for("job", 20000);
    struct loquet_ticket *ticket;

    if (loquet_lock(client, &request, &ticket, NULL) == LOQUET_ACQUIRED) {
        *(uint64_t *)ret_token = loquet_ticket_token(ticket);
        (void)loquet_release(ticket, NULL);
        loquet_ticket_free(ticket);
    }
    return NULL;
}

LQ_TEST(waiters_are_served_in_order)
{
    uint64_t first = loquet_fake_hold(fake, "job", LEASE_MS), tokens[10] = {0};
    pthread_t threads[10];

    for (size_t i = 0; i < 10; i++) {
        ck_assert_int_eq(pthread_create(&threads[i], NULL, wait_and_release, &tokens[i]), 0);
        await_waiters(i + 1);
    }
    (void)loquet_fake_expire(fake, "job");
    for (size_t i = 0; i < 10; i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
        ck_assert_uint_eq(tokens[i], first + 1 + i);
    }
}

/* ---- Events. */

static atomic_int n_events[LOQUET_EVENT_RELEASED + 1], n_losses;
static pthread_t caller;

static void count_event(const struct loquet_event *event, void *context)
{
    struct loquet_holder holder = {.size = sizeof holder};

    n_events[event->kind]++;
    if (event->kind == LOQUET_EVENT_LOST) {
        ck_assert_int_eq(event->priority, 3);
        ck_assert_int_eq(event->loss, LOQUET_LOSS_CERTAIN);
        ck_assert_str_eq(event->message, "lost 'job': the server reports that it is not held");
    } else if (event->kind == LOQUET_EVENT_ACQUIRED) {
        ck_assert(pthread_equal(pthread_self(), caller) && event->token != 0);
        ck_assert_str_eq(event->key, "job");
        ck_assert_str_eq(event->server, "fake:7311");
    }
    if (context != NULL && event->key_len > 0) { /* the callback may use the client */
        ck_assert_int_eq(loquet_who(context, event->key, 0, 0, &holder, NULL), LOQUET_ALIVE);
    }
}

static void count_loss(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)context;
    n_losses += loss == LOQUET_LOSS_CERTAIN && !loquet_ticket_is_held(ticket);
}

static void expect_one_event_of_each(void)
{
    ck_assert_int_eq(n_losses, 1);
    ck_assert_int_ge(n_events[LOQUET_EVENT_CONNECTED], 1);
    ck_assert_int_eq(n_events[LOQUET_EVENT_ACQUIRED], 1);
    ck_assert_int_eq(n_events[LOQUET_EVENT_LOST], 1);
    ck_assert_int_eq(n_events[LOQUET_EVENT_RELEASED], 1);
}

LQ_TEST(holder_learns_of_its_loss_at_once)
{
    struct loquet_ticket *ticket;

    caller = pthread_self();
    loquet_on_event(client, count_event, client);
    ticket = expect_lock(0, LOQUET_ERROR_NONE);
    (void)expect_lock(0, LOQUET_ERROR_HELD);
    ck_assert_int_eq(loquet_renew_ms(ticket, 0, NULL), LOQUET_RENEWED);
    ck_assert(loquet_keep(ticket, count_loss, NULL));
    ck_assert_uint_eq(loquet_fake_expire(fake, "job"), 1);
    ck_assert_int_eq(n_losses, 1);
    ck_assert_int_eq(loquet_renew_ms(ticket, 0, NULL), LOQUET_NOT_HELD);
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_NOT_HELD);
    ck_assert_int_eq(loquet_why_error(&why), LOQUET_ERROR_LOST);
    expect_one_event_of_each();
    ck_assert_int_eq(n_events[LOQUET_EVENT_ACQUIRE_FAILED], 1);
    ck_assert_int_eq(n_events[LOQUET_EVENT_RENEWED], 1);
    ck_assert_int_eq(n_events[LOQUET_EVENT_RENEW_FAILED], 1);
    loquet_ticket_free(ticket);
}

static void count_priority(const struct loquet_event *event, void *counts)
{
    ((atomic_int *)counts)[event->priority]++;
    ck_assert_ptr_null(strchr(event->message, '\033'));
}

LQ_TEST(outages_do_not_flood_the_log)
{
    struct loquet_lock_request request = request_for("\033[2J", 0);
    uint64_t began_ms = loquet_now_ms(), unused;
    struct loquet_ticket *ticket;
    atomic_int counts[8] = {0};

    loquet_on_event(client, count_priority, counts);
    for (int i = 0; i < 20; i++) {
        ck_assert_int_eq(loquet_ping(client, &unused, NULL), LOQUET_ALIVE);
        loquet_fake_set_available(fake, false);
        ck_assert_int_eq(loquet_lock(client, &request, &ticket, NULL), LOQUET_CLOSED);
        loquet_fake_set_available(fake, true);
    }
    loquet_close(client);
    client = NULL;
    ck_assert_int_ge(counts[6], 2);
    ck_assert_uint_le((unsigned)counts[6], 2 * (1 + (loquet_now_ms() - began_ms) / 9000));
    ck_assert_int_eq(counts[6] + counts[7], 60);
}

static void on_uv_lost(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)context;
    n_losses += loss == LOQUET_LOSS_CERTAIN;
    loquet_uv_release(ticket, NULL, NULL);
}

static void on_uv_acquired(void *ret_ticket, enum loquet_result result,
                           struct loquet_uv_ticket *ticket, const struct loquet_why *reason)
{
    (void)result;
    why = *reason;
    if (ticket != NULL) {
        *(struct loquet_uv_ticket **)ret_ticket = ticket;
    }
}

LQ_TEST(libuv_client)
{
    struct loquet_lock_request request = request_for("job", 0);
    struct loquet_uv_ticket *ticket = NULL;
    struct loquet_uv *async;
    uv_loop_t loop;

    caller = pthread_self();
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    async = loquet_uv_open_transport(&loop, loquet_fake_transport(fake), NULL, NULL);
    loquet_uv_on_event(async, count_event, NULL);
    (void)loquet_uv_lock(async, &request, on_uv_acquired, &ticket);
    (void)loquet_uv_lock(async, &request, on_uv_acquired, &ticket);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_ptr_nonnull(strstr(why.text, "is held by this client: by another thread"));
    ck_assert(loquet_uv_keep(ticket, on_uv_lost, NULL));
    (void)loquet_fake_expire(fake, "job");
    ck_assert(!loquet_uv_ticket_is_held(ticket));
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    expect_one_event_of_each();
    loquet_uv_ticket_free(ticket);
    loquet_uv_close(async, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void copy_release(const struct loquet_event *event, void *ret_token)
{
    if (event->kind == LOQUET_EVENT_RELEASED) {
        ck_assert_str_eq(event->message, "released 'job'");
        *(uint64_t *)ret_token = event->token;
    }
}

LQ_TEST(libuv_event_outlives_the_ticket)
{
    uint64_t token = loquet_fake_hold(fake, "job", LEASE_MS), reported = 0;
    struct loquet_uv_ticket *ticket;
    struct loquet_uv *async;
    uv_loop_t loop;

    ck_assert_int_eq(uv_loop_init(&loop), 0);
    async = loquet_uv_open_transport(&loop, loquet_fake_transport(fake), NULL, NULL);
    loquet_uv_on_event(async, copy_release, &reported);
    ticket = loquet_uv_ticket_make(async, "job", 0, token);
    loquet_uv_release(ticket, NULL, NULL);
    loquet_uv_ticket_free(ticket);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(reported, token);
    loquet_uv_close(async, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

/* ---- The same random operations on the fake and on a real server. */

#define N_SLOTS 6

struct side {
    struct loquet_client *client;
    struct loquet_ticket *tickets[N_SLOTS];
    uint64_t last_token;
    struct loquet_observer *observer; /* of the key "a" */
    struct loquet_state observed;
};

/* Returns the length of a key's value. For "a", also waits until its observer has caught up. */
static size_t read_value(struct side *side, const char *key)
{
    struct loquet_state state = {.size = sizeof state}, *observed = &side->observed;

    ck_assert_int_eq(loquet_leader(side->client, key, 0, &state, NULL), LOQUET_ALIVE);
    ck_assert(strncmp(state.value, "value", state.value_len) == 0);
    while (key[0] == 'a' &&
           (observed->holders != state.holders || observed->value_len != state.value_len)) {
        uint64_t revision = observed->revision;
        ck_assert_int_eq(loquet_observer_next(side->observer, 20000, observed, NULL), LOQUET_ALIVE);
        ck_assert(observed->revision >= revision && observed->instance == state.instance);
    }
    return state.value_len;
}

static enum loquet_result lock_slot(struct side *side, struct lq_rand *rand, const char *key,
                                    struct loquet_ticket **slot)
{
    struct loquet_lock_request request = request_for(key, 0);
    struct loquet_ticket *ticket;
    enum loquet_result result;

    request.value = "value";
    request.value_len = lq_rand_below(rand, 6);
    request.limit = (const uint32_t[]){1, 2, 3, LOQUET_READER}[lq_rand_below(rand, 4)];
    request.lease_ms =
        (const uint32_t[]){LEASE_MS, 200500, 3600000, 3600001}[lq_rand_below(rand, 4)];
    result = loquet_lock(side->client, &request, &ticket, NULL);
    if (result == LOQUET_ACQUIRED) {
        ck_assert_uint_gt(loquet_ticket_token(ticket), side->last_token);
        side->last_token = loquet_ticket_token(ticket);
        *slot = ticket;
    }
    return result;
}

/* Runs one operation, and returns its result and the state of a key as one number. */
static uint64_t operate(struct side *side, struct lq_rand rand)
{
    struct loquet_ticket **slot = &side->tickets[lq_rand_below(&rand, N_SLOTS)];
    const char *key = lq_rand_below(&rand, 2) == 0 ? "a" : "b";
    struct loquet_holder holder = {.size = sizeof holder};
    uint64_t choice = lq_rand_below(&rand, 4), result;

    if (*slot == NULL) {
        result = lock_slot(side, &rand, key, slot);
    } else if (choice == 0) {
        result = loquet_renew_ms(*slot, LEASE_MS * (uint32_t)lq_rand_below(&rand, 3), NULL);
    } else {
        result = loquet_release(*slot, NULL);
    }
    if (result != LOQUET_ACQUIRED && choice > 1) { /* otherwise a released ticket is used again */
        loquet_ticket_free(*slot);
        *slot = NULL;
    }
    ck_assert_int_eq(loquet_who(side->client, key, 0, (uint32_t)choice, &holder, NULL),
                     LOQUET_ALIVE);
    result = result * 10 + read_value(side, key);
    return ((result * 100 + holder.holders) * 100000 + holder.limit) * 10 +
           (holder.address[0] != '\0');
}

LQ_TEST(fake_behaves_like_the_server)
{
    struct server server = {0};
    struct side sides[2] = {{.client = client}};

    server_start(&server);
    sides[1].client = open_client(server.endpoint, NULL);
    for (size_t i = 0; i < 2; i++) {
        sides[i].observer = loquet_observe(sides[i].client, "a", 0, NULL, NULL);
        sides[i].observed.size = sizeof sides[i].observed;
    }
    for (uint64_t i = 0; i < 1000; i++) {
        struct lq_rand rand = lq_rand_of(lq_test_seed(), i);
        ck_assert_uint_eq(operate(&sides[0], rand), operate(&sides[1], rand));
    }
    for (size_t i = 0; i < N_SLOTS; i++) {
        loquet_ticket_free(sides[0].tickets[i]);
        loquet_ticket_free(sides[1].tickets[i]);
    }
    loquet_observer_free(sides[0].observer);
    loquet_observer_free(sides[1].observer);
    loquet_close(sides[1].client);
    server_kill(&server);
}
