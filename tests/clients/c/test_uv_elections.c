/* Tests the elections, observers and sets of loquet_uv.h on the test double. */
#include "loquet_testing.h"
#include "loquet_uv.h"
#include "lq_test.h"

#include <string.h>

#define LEASE_MS 200000

static struct loquet_fake *fake;
static struct loquet_uv *client;
static uv_loop_t loop;
static enum loquet_result last_result;
static struct loquet_why last_why;
static int n_done, n_terms, n_stops, n_states, n_closed;

static const struct loquet_election election = {
    .size = sizeof election, .key = "job", .value = "me", .value_len = 2, .lease_ms = LEASE_MS};

static void setup(void)
{
    fake = loquet_fake_new();
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_transport(&loop, loquet_fake_transport(fake), "me", NULL);
    n_done = n_terms = n_stops = n_states = n_closed = 0;
}

static void on_closed(void *context)
{
    (void)context;
    n_closed++;
}

static void close_client(void)
{
    if (client != NULL) {
        loquet_uv_close(client, on_closed, NULL);
        client = NULL;
    }
}

static void teardown(void)
{
    close_client();
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_closed == 1 && uv_loop_close(&loop) == 0);
    loquet_fake_free(fake);
}

/* The timeout ends before the first regular renewal. */
LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 30);

static void run_until(const int *count, int n)
{
    while (*count < n) {
        ck_assert(uv_loop_alive(&loop));
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    ck_assert_int_eq(*count, n);
}

static void on_done(void *context, enum loquet_result result, const struct loquet_why *why)
{
    (void)context;
    ck_assert_int_eq(n_closed, 0);
    last_result = result;
    last_why = *why;
    n_done++;
}

/* ---- Terms. */

static void on_term(void *context, struct loquet_uv_candidate *candidate,
                    struct loquet_uv_ticket *term)
{
    (void)context;
    (void)candidate;
    ck_assert(term == NULL || loquet_uv_ticket_is_held(term));
    n_terms += term != NULL;
    n_stops += term == NULL;
}

LQ_TEST(next_term_waits_for_the_end_of_the_last)
{
    char key[] = "job";
    struct loquet_election temporary = election;
    struct loquet_uv_candidate *candidate;

    temporary.key = key;
    candidate = loquet_uv_lead(client, &temporary, on_term, on_done, NULL);
    key[0] = 'x';
    run_until(&n_terms, 1);
    (void)loquet_fake_force_release(fake, "job");
    run_until(&n_stops, 1);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    ck_assert(uv_loop_alive(&loop) && loquet_fake_holders(fake, "job", NULL, 0) == 0);
    loquet_uv_end_term(candidate);
    run_until(&n_terms, 2);
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", NULL, 0), 1);
    loquet_uv_end_term(candidate);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_done == 1 && last_result == LOQUET_RELEASED && n_stops == 1);
}

LQ_TEST(term_ends_at_its_maximum_hold_time)
{
    struct loquet_election limited = election;
    struct loquet_uv_candidate *candidate;

    limited.max_hold_ms = 300;
    candidate = loquet_uv_lead(client, &limited, on_term, on_done, NULL);
    run_until(&n_stops, 1);
    ck_assert(n_terms == 1 && loquet_fake_holders(fake, "job", NULL, 0) == 1);
    loquet_uv_end_term(candidate);
    run_until(&n_terms, 2);
    loquet_uv_cancel_lead(candidate);
    loquet_uv_end_term(candidate);
    run_until(&n_done, 1);
}

static void release_in_outage(void *context, enum loquet_result result,
                              struct loquet_uv_ticket *ticket, const struct loquet_why *why)
{
    (void)why;
    ck_assert_int_eq(result, LOQUET_ACQUIRED);
    loquet_fake_set_available(fake, false);
    loquet_uv_release(ticket, on_done, context);
    loquet_uv_ticket_free(ticket);
}

LQ_TEST(unfinished_release_keeps_no_loop_alive_and_closing_finishes_it)
{
    (void)loquet_uv_campaign(client, &election, release_in_outage, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_done == 1 && strstr(last_why.text, "continues in the background") != NULL);
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", NULL, 0), 1);
    loquet_fake_set_available(fake, true);
    close_client();
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", NULL, 0), 0);
}

/* Bit 0 of the index selects closing instead of canceling, and bit 1 a term instead of a wait. */
LQ_LOOP_TEST(lead_is_ended, 0, 4)
{
    bool closes = (_i & 1) != 0, leads = (_i & 2) != 0;
    struct loquet_uv_candidate *candidate;

    if (!leads) {
        (void)loquet_fake_hold(fake, "job", LEASE_MS);
    }
    candidate = loquet_uv_lead(client, &election, on_term, on_done, NULL);
    run_until(&n_terms, leads);
    if (closes) {
        close_client();
    } else {
        loquet_uv_cancel_lead(candidate);
    }
    ck_assert(n_stops == 0 && n_done == 0);
    if (leads) {
        run_until(&n_stops, 1);
        ck_assert(n_done == 0 && n_closed == 0 && loquet_fake_holders(fake, "job", NULL, 0) == 1);
        uv_sleep(closes ? 2100 : 0); /* longer than closing usually may take */
        loquet_uv_end_term(candidate);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_done == 1 && loquet_fake_holders(fake, "job", NULL, 0) == !leads);
    ck_assert_int_eq(loquet_why_error(&last_why),
                     closes ? LOQUET_ERROR_CLOSED : LOQUET_ERROR_CANCELED);
}

LQ_TEST(invalid_election_fails_later)
{
    struct loquet_election invalid = election;

    invalid.value_len = LOQUET_VALUE_MAX + 1;
    (void)loquet_uv_lead(client, &invalid, on_term, on_done, NULL);
    ck_assert_int_eq(n_done, 0);
    run_until(&n_done, 1);
    ck_assert_str_eq(last_why.text, "the value must be at most 1024 bytes");
}

/* ---- Observers. */

static struct loquet_state last_state;

static void on_state(void *free_on_state, enum loquet_result result,
                     const struct loquet_state *state, const struct loquet_why *why)
{
    if (result != LOQUET_ALIVE) {
        on_done(NULL, result, why);
        return;
    }
    last_state = *state;
    n_states++;
    if (free_on_state != NULL) {
        loquet_uv_observer_free(*(struct loquet_uv_observer **)free_on_state);
    }
}

LQ_TEST(observer_ends_with_its_client)
{
    struct loquet_uv_observer *observer = loquet_uv_observe(client, "job", 0, on_state, NULL);
    struct loquet_uv *closing = client;

    run_until(&n_states, 1);
    (void)loquet_fake_hold(fake, "job", LEASE_MS);
    run_until(&n_states, 2);
    ck_assert(last_state.holders == 1 && strcmp(last_state.name, "other") == 0);
    loquet_uv_leader(client, "free", 0, on_state, NULL);
    run_until(&n_states, 3);
    ck_assert_uint_eq(last_state.holders, 0);
    close_client();
    ck_assert_ptr_null(loquet_uv_observe(closing, "job", 0, on_state, NULL));
    run_until(&n_closed, 1);
    ck_assert(n_done == 1 && last_result == LOQUET_CLOSED);
    loquet_uv_observer_free(observer);
}

LQ_TEST(observer_is_freed_by_its_callback)
{
    struct loquet_uv_observer *observer = loquet_uv_observe(client, "job", 0, on_state, &observer);

    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_states == 1 && n_done == 0);
}

/* ---- Sets of keys. */

static void on_set(void *ret_set, enum loquet_result result, struct loquet_uv_set *set,
                   const struct loquet_why *why)
{
    *(struct loquet_uv_set **)ret_set = set;
    on_done(NULL, result, why);
}

static void release_and_free(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *set)
{
    (void)ticket;
    ck_assert(loss == LOQUET_LOSS_CERTAIN && !loquet_uv_set_is_held(set));
    n_stops++;
    loquet_uv_set_release(set, on_done, NULL);
    loquet_uv_set_free(set);
}

LQ_TEST(set_is_lost_once)
{
    const char *const names[] = {"c", "b", "a"};
    size_t failed = 9;
    const struct loquet_keys keys = {
        .size = sizeof keys, .keys = names, .count = 3, .failed = &failed};
    const struct loquet_lock_request request = {.size = sizeof request, .lease_ms = LEASE_MS};
    struct loquet_uv_set *set;

    (void)loquet_fake_hold(fake, "b", LEASE_MS);
    (void)loquet_uv_lock_all(client, &request, &keys, on_set, &set);
    run_until(&n_done, 1);
    ck_assert(set == NULL && failed == 1 && loquet_fake_holders(fake, "a", NULL, 0) == 0);
    ck_assert_str_eq(last_why.text, "'b': the lock is held by another client");
    (void)loquet_fake_expire(fake, "b");
    (void)loquet_uv_lock_all(client, &request, &keys, on_set, &set);
    run_until(&n_done, 2);
    ck_assert(loquet_uv_set_token(set, 0) == loquet_uv_set_token(set, 2) + 2);
    ck_assert(loquet_uv_set_ends_ms(set) > 0 && loquet_uv_set_keep(set, release_and_free, set));
    (void)loquet_fake_expire(fake, "b");
    (void)loquet_fake_expire(fake, "c");
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert(n_stops == 1 && n_done == 3 && last_result == LOQUET_NOT_HELD);
    ck_assert_uint_eq(loquet_fake_holders(fake, "a", NULL, 0), 0);
}
