/* Tests loquet_election.h and loquet_set.h, on the test double and on a real loquetd. The client rules
 * behind them are tested in tests/clients/conformance. */
#include "loquet_election.h"
#include "loquet_set.h"
#include "loquet_testing.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define LEASE_MS 200000

static struct loquet_fake *fake;
static struct loquet_client *client;
static struct loquet_why why;
static struct loquet_state state;
static struct loquet_election election;
static atomic_int n_terms, n_losses;
static int stopping_ms;                /* how long the callback takes to stop */
static struct loquet_ticket *job_lock; /* the callback releases it, unless it is NULL */

static void setup(void)
{
    fake = loquet_fake_new();
    client = loquet_fake_open(fake, "me");
    state = (struct loquet_state){.size = sizeof state};
    election = (struct loquet_election){.size = sizeof election,
                                        .key = "job",
                                        .value = "a\0\nb",
                                        .value_len = 4,
                                        .lease_ms = LEASE_MS,
                                        .cancel = loquet_cancel_new(client)};
    n_terms = n_losses = stopping_ms = 0;
    job_lock = NULL;
}

static void teardown(void)
{
    loquet_close(client);
    loquet_cancel_free(election.cancel);
    loquet_fake_free(fake);
}

/* The timeout ends before the first regular renewal. */
LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 30);

/* The test's timeout bounds this wait. */
static void await_count(const atomic_int *count, int n)
{
    while (*count != n) {
        (void)poll(NULL, 0, 1);
    }
}

static void count_loss(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)context;
    n_losses += loss == LOQUET_LOSS_CERTAIN && strcmp(loquet_ticket_key(ticket, NULL), "job") == 0;
}

static void expect_error(enum loquet_result actual, enum loquet_result result,
                         enum loquet_error error)
{
    ck_assert_int_eq(actual, result);
    ck_assert_msg(loquet_why_error(&why) == error, "%d: %s", loquet_why_error(&why), why.text);
}

/* ---- Observers. */

static void expect_holders(struct loquet_observer *observer, uint32_t holders)
{
    uint64_t revision = state.revision;

    expect_error(loquet_observer_next(observer, LOQUET_FOREVER, &state, &why), LOQUET_ALIVE,
                 LOQUET_ERROR_NONE);
    ck_assert(state.holders == holders && state.revision > revision && !state.is_reset);
}

LQ_LOOP_TEST(observer_follows_the_leader, 0, 2)
{
    struct server server = {0};
    struct loquet_client *own = client;
    struct loquet_election candidate = election;
    struct loquet_observer *observer;
    struct loquet_ticket *ticket;

    if (_i == 1) {
        server_start(&server);
        own = open_client(server.endpoint, NULL);
    }
    candidate.cancel = NULL; /* it belongs to the client of the fake */
    observer = loquet_observe(own, "job", 0, NULL, &why);
    expect_holders(observer, 0);
    expect_error(loquet_observer_next(observer, 20, &state, &why), LOQUET_TIMEOUT,
                 LOQUET_ERROR_NONE);
    ck_assert_int_eq(loquet_campaign(own, &candidate, &ticket, &why), LOQUET_ACQUIRED);
    expect_holders(observer, 1);
    ck_assert(state.value_len == 4 && memcmp(state.value, "a\0\nb", 5) == 0);
    ck_assert(state.name[0] != '\0' && state.address[0] != '\0');
    ck_assert_int_eq(loquet_resign(ticket, &why), LOQUET_RELEASED);
    expect_holders(observer, 0);
    loquet_observer_free(observer);
    if (_i == 1) {
        loquet_close(own);
        server_kill(&server);
    }
}

LQ_TEST(observer_reports_an_outage_and_resumes)
{
    struct loquet_observer *observer = loquet_observe(client, "job", 0, election.cancel, NULL);

    expect_holders(observer, 0);
    loquet_fake_set_available(fake, false);
    do {
        ck_assert_int_eq(loquet_observer_next(observer, 5, &state, &why), LOQUET_TIMEOUT);
    } while (loquet_why_error(&why) != LOQUET_ERROR_UNAVAILABLE);
    (void)loquet_fake_hold(fake, "job", LEASE_MS);
    loquet_fake_set_available(fake, true);
    expect_holders(observer, 1);
    ck_assert_str_eq(state.name, "other");
    loquet_cancel_fire(election.cancel);
    expect_error(loquet_observer_next(observer, LOQUET_FOREVER, &state, &why), LOQUET_TIMEOUT,
                 LOQUET_ERROR_CANCELED);
    loquet_close(client);
    client = NULL;
    expect_error(loquet_observer_next(observer, 0, &state, &why), LOQUET_CLOSED,
                 LOQUET_ERROR_CLOSED);
    loquet_observer_free(observer);
}

/* The flag is relaxed, so that ThreadSanitizer sees no order between the closing and the next call. */
static atomic_bool is_closed;
static bool calls_next;

static void *follow(void *observer)
{
    while (!atomic_load_explicit(&is_closed, memory_order_relaxed)) {
        (void)poll(NULL, 0, 1);
    }
    if (calls_next) {
        ck_assert_int_eq(loquet_observer_next(observer, LOQUET_FOREVER, &state, NULL),
                         LOQUET_CLOSED);
    }
    loquet_observer_free(observer);
    return NULL;
}

/* A thread that loops over the states may be between two calls when another closes the client. */
LQ_LOOP_TEST(observer_needs_no_synchronization_with_closing, 0, 2)
{
    pthread_t thread;

    calls_next = _i == 0;
    is_closed = false;
    ck_assert_int_eq(
        pthread_create(&thread, NULL, follow, loquet_observe(client, "job", 0, NULL, NULL)), 0);
    loquet_close(client);
    client = NULL;
    atomic_store_explicit(&is_closed, true, memory_order_relaxed);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
}

static void *count_wakeups(void *ret_count)
{
    struct rusage usage;

    n_terms = 1;
    ck_assert(loquet_cancel_wait(election.cancel, LOQUET_FOREVER));
    ck_assert_int_eq(getrusage(RUSAGE_THREAD, &usage), 0);
    *(long *)ret_count = usage.ru_nvcsw;
    return NULL;
}

/* If the waiting thread polled the sockets, it would have to hand over every response. */
LQ_TEST(waiting_thread_sleeps_through_the_calls_of_others)
{
    const struct loquet_lock_request request = {
        .size = sizeof request, .key = "a", .lease_ms = LEASE_MS};
    struct loquet_ticket *ticket;
    pthread_t thread;
    long n_wakeups;

    ck_assert_int_eq(pthread_create(&thread, NULL, count_wakeups, &n_wakeups), 0);
    await_count(&n_terms, 1);
    for (int i = 0; i < 300; i++) {
        ck_assert_int_eq(loquet_lock(client, &request, &ticket, NULL), LOQUET_ACQUIRED);
        ck_assert_int_eq(loquet_resign(ticket, NULL), LOQUET_RELEASED);
    }
    loquet_cancel_fire(election.cancel);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_int_lt(n_wakeups, 100);
}

static void block_when_connected(const struct loquet_event *event, void *context)
{
    (void)context;
    if (event->kind == LOQUET_EVENT_CONNECTED) {
        n_terms = 1;
        await_count(&n_losses, 1);
    }
}

LQ_TEST(observer_polls_while_a_callback_runs)
{
    struct loquet_observer *observer;

    loquet_on_event(client, block_when_connected, NULL);
    observer = loquet_observe(client, "job", 0, NULL, NULL);
    expect_holders(observer, 0);
    await_count(&n_terms, 1);
    (void)loquet_fake_hold(fake, "job", LEASE_MS);
    expect_holders(observer, 1);
    ck_assert_int_eq(loquet_observer_next(observer, 10, &state, NULL), LOQUET_TIMEOUT);
    n_losses = 1;
    loquet_observer_free(observer);
}

/* ---- Terms. */

/* Waits for the end of the first two terms, and returns from the third. */
static void serve(struct loquet_ticket *term, struct loquet_cancel *stop, void *context)
{
    (void)context;
    ck_assert(loquet_ticket_is_held(term) && !loquet_cancel_wait(stop, 1));
    if (++n_terms < 3) {
        ck_assert(loquet_cancel_wait(stop, LOQUET_FOREVER));
        (void)poll(NULL, 0, stopping_ms);
    }
    if (job_lock != NULL) {
        ck_assert_int_eq(loquet_release(job_lock, NULL), LOQUET_RELEASED);
    }
}

static void *lead(void *ret_result)
{
    *(enum loquet_result *)ret_result = loquet_lead(client, &election, serve, &why);
    return NULL;
}

LQ_TEST(lead_campaigns_again_until_the_callback_returns)
{
    enum loquet_result result;
    pthread_t thread;

    election.on_lost = count_loss;
    loquet_fake_fail_next(fake, LOQUET_BUSY);
    ck_assert_int_eq(pthread_create(&thread, NULL, lead, &result), 0);
    await_count(&n_terms, 1);
    ck_assert_uint_eq(loquet_fake_expire(fake, "job"), 1);
    await_count(&n_terms, 2);
    ck_assert_uint_eq(loquet_fake_force_release(fake, "job"), 1); /* noticed only by the watch */
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    expect_error(result, LOQUET_RELEASED, LOQUET_ERROR_NONE);
    ck_assert(n_terms == 3 && n_losses == 2 && loquet_fake_holders(fake, "job", NULL, 0) == 0);
}

LQ_LOOP_TEST(lead_resigns_when_it_is_ended, 0, 2)
{
    enum loquet_result result;
    pthread_t thread;

    stopping_ms = _i == 0 ? 0 : 2100; /* longer than closing usually may take */
    ck_assert_int_eq(loquet_acquire(client, &(struct loquet_request){.key = "a", .lease_s = 30},
                                    &job_lock, NULL),
                     LOQUET_ACQUIRED);
    ck_assert_int_eq(pthread_create(&thread, NULL, lead, &result), 0);
    await_count(&n_terms, 1);
    if (_i == 0) {
        loquet_cancel_fire(election.cancel);
    } else {
        loquet_close(client);
    }
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    client = _i == 0 ? client : NULL;
    loquet_ticket_free(job_lock);
    expect_error(result, _i == 0 ? LOQUET_TIMEOUT : LOQUET_CLOSED,
                 _i == 0 ? LOQUET_ERROR_CANCELED : LOQUET_ERROR_CLOSED);
    ck_assert(n_terms == 1 && loquet_fake_holders(fake, "job", NULL, 0) == 0);
}

LQ_TEST(watch_survives_manual_renewals)
{
    struct loquet_ticket *ticket;
    uint64_t until_ms = loquet_now_ms() + 1200;

    election.on_lost = count_loss;
    ck_assert_int_eq(loquet_campaign(client, &election, &ticket, &why), LOQUET_ACQUIRED);
    while (loquet_now_ms() < until_ms) {
        ck_assert_int_eq(loquet_renew_ms(ticket, 0, NULL), LOQUET_RENEWED);
        (void)poll(NULL, 0, 20);
    }
    (void)loquet_fake_force_release(fake, "job");
    await_count(&n_losses, 1);
    expect_error(loquet_resign(ticket, &why), LOQUET_NOT_HELD, LOQUET_ERROR_LOST);
}

/* ---- Sets of keys. */

static const char *const names[] = {"z\033", "job", "a", "job"};
static const struct loquet_lock_request for_set = {
    .size = sizeof for_set, .lease_ms = LEASE_MS, .value = "v", .value_len = 1};

LQ_TEST(set_is_lost_once_and_released_by_the_application)
{
    const struct loquet_keys keys = {.size = sizeof keys, .keys = names, .count = 4};
    struct loquet_fake_holder holder;
    struct loquet_set *set;

    ck_assert_int_eq(loquet_lock_all(client, &for_set, &keys, &set, &why), LOQUET_ACQUIRED);
    for (size_t i = 0; i < 4; i++) {
        ck_assert_uint_eq(loquet_fake_holders(fake, names[i], &holder, 1), 1);
        ck_assert(holder.token == loquet_set_token(set, i) && strcmp(holder.value, "v") == 0);
    }
    ck_assert(loquet_set_token(set, 4) == 0 && loquet_set_ends_ms(set) > loquet_now_ms());
    ck_assert(loquet_set_keep(set, count_loss, NULL) && !loquet_set_keep(set, NULL, NULL));
    (void)loquet_fake_expire(fake, "job");
    ck_assert(n_losses == 1 && !loquet_set_is_held(set) && loquet_set_ends_ms(set) == 0);
    ck_assert_uint_eq(loquet_fake_holders(fake, "a", NULL, 0), 1);
    expect_error(loquet_set_release(set, &why), LOQUET_NOT_HELD, LOQUET_ERROR_LOST);
    ck_assert_ptr_eq(strstr(why.text, "'job': "), why.text);
    ck_assert_uint_eq(loquet_fake_holders(fake, "a", NULL, 0), 0);
    ck_assert_uint_eq(loquet_fake_holders(fake, names[0], NULL, 0), 0);
    loquet_set_free(set);
}

LQ_TEST(failed_set_names_its_key_and_frees_the_others)
{
    size_t failed = 9;
    const struct loquet_keys keys = {
        .size = sizeof keys, .keys = names, .count = 4, .failed = &failed};
    struct loquet_set *set = NULL;

    (void)loquet_fake_hold(fake, names[0], LEASE_MS);
    expect_error(loquet_lock_all(client, &for_set, &keys, &set, &why), LOQUET_TIMEOUT,
                 LOQUET_ERROR_HELD);
    ck_assert_str_eq(why.text, "'z?': the lock is held by another client");
    ck_assert(set == NULL && failed == 0 && loquet_fake_holders(fake, "job", NULL, 0) == 0);
}

/* ---- Structs, arguments and forks. */

static void count_max_hold(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)context;
    n_losses += loss == LOQUET_LOSS_MAX_HOLD && !loquet_ticket_is_held(ticket);
}

/* Index 0 has automatic renewal, and index 1 does not. */
LQ_LOOP_TEST(renewal_does_not_extend_the_maximum_hold_time, 0, 2)
{
    const struct loquet_lock_request request = {
        .size = sizeof request, .key = "job", .lease_ms = LEASE_MS, .max_hold_ms = 500};
    struct loquet_ticket *ticket;

    ck_assert_int_eq(loquet_lock(client, &request, &ticket, &why), LOQUET_ACQUIRED);
    ck_assert(_i == 1 || loquet_keep(ticket, count_max_hold, NULL));
    ck_assert_int_eq(loquet_renew_ms(ticket, LEASE_MS, &why), LOQUET_RENEWED);
    while (loquet_ticket_is_held(ticket)) { /* the test's timeout bounds this wait */
        (void)poll(NULL, 0, 1);
    }
    await_count(&n_losses, _i == 0);
    ck_assert_int_eq(loquet_renew_ms(ticket, LEASE_MS, &why), LOQUET_RENEWED);
    ck_assert(!loquet_ticket_is_held(ticket) && !loquet_keep(ticket, NULL, NULL));
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}

LQ_TEST(largest_maximum_hold_time_does_not_overflow)
{
    struct loquet_ticket *ticket;

    election.max_hold_ms = UINT64_MAX;
    ck_assert_int_eq(loquet_campaign(client, &election, &ticket, &why), LOQUET_ACQUIRED);
    ck_assert(loquet_ticket_is_held(ticket));
    ck_assert_int_eq(loquet_resign(ticket, &why), LOQUET_RELEASED);
}

LQ_TEST(structs_of_other_versions)
{
    struct loquet_lock_request old = {.size = offsetof(struct loquet_lock_request, value),
                                      .key = "job",
                                      .lease_ms = LEASE_MS,
                                      .value_len = SIZE_MAX}; /* beyond the struct of 0.2.0 */
    struct loquet_ticket *ticket;

    ck_assert_int_eq(loquet_lock(client, &old, &ticket, &why), LOQUET_ACQUIRED);
    loquet_ticket_free(ticket);
    state = (struct loquet_state){.size = offsetof(struct loquet_state, address), .address = "x"};
    ck_assert_int_eq(loquet_leader(client, "job", 0, &state, &why), LOQUET_ALIVE);
    ck_assert(state.holders == 1 && strcmp(state.address, "x") == 0);
    state.size = 0;
    ck_assert_int_eq(loquet_leader(client, "job", 0, &state, &why), LOQUET_INVALID);
}

LQ_TEST(invalid_arguments)
{
    const char *const with_null[] = {"a", NULL};
    struct loquet_keys keys = {.size = sizeof keys, .keys = with_null, .count = 2};
    struct loquet_lock_request keyed = for_set;
    struct loquet_set *set;

    ck_assert_int_eq(loquet_lock_all(client, &for_set, &keys, &set, NULL), LOQUET_INVALID);
    keys.count = 0;
    ck_assert_int_eq(loquet_lock_all(client, &for_set, &keys, &set, NULL), LOQUET_INVALID);
    keys.count = 1;
    keyed.key = "b";
    ck_assert_int_eq(loquet_lock_all(client, &keyed, &keys, &set, NULL), LOQUET_INVALID);
    ck_assert_ptr_null(loquet_observe(client, "a\nb", 0, NULL, &why));
    election.value = NULL;
    expect_error(loquet_lead(client, &election, serve, &why), LOQUET_INVALID, LOQUET_ERROR_INVALID);
}

LQ_TEST(child_process_is_refused)
{
    const struct loquet_keys keys = {.size = sizeof keys, .keys = names, .count = 4};
    struct loquet_observer *observer = loquet_observe(client, "job", 0, NULL, NULL);
    struct loquet_set *set;
    int status;
    pid_t child;

    ck_assert_int_eq(loquet_lock_all(client, &for_set, &keys, &set, NULL), LOQUET_ACQUIRED);
    child = fork();
    if (child == 0) {
        bool has_failed =
            loquet_set_is_held(set) || loquet_set_release(set, NULL) != LOQUET_INVALID ||
            loquet_observer_next(observer, LOQUET_FOREVER, &state, NULL) != LOQUET_INVALID ||
            loquet_lead(client, &election, serve, NULL) != LOQUET_INVALID ||
            !loquet_cancel_wait(election.cancel, LOQUET_FOREVER);
        /* Only the parent has the test double's thread, so a leak check at exit would report that
         * thread's memory. */
        (void)execlp(has_failed ? "false" : "true", "child", (char *)NULL);
        _exit(1);
    }
    ck_assert(waitpid(child, &status, 0) == child && status == 0);
    ck_assert_int_eq(loquet_set_release(set, NULL), LOQUET_RELEASED);
    loquet_set_free(set);
    loquet_observer_free(observer);
}
