/* Tests the libuv client against a real server. */
#include "loquet_uv.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <string.h>

static struct server server;
static uv_loop_t loop;
static struct loquet_uv *client;

/* What the callbacks have recorded. */
static struct {
    int n;
    enum loquet_result result;
    struct loquet_uv_ticket *ticket;
    struct loquet_why why;
    uint64_t number, at_ms;
} seen;
static bool inside; /* true during an API call; no callback may run then */

static void setup(void)
{
    server_start(&server);
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_with(&loop, OPTIONS(server.endpoint), NULL);
    ck_assert_ptr_nonnull(client);
}

static void note_closed(void *context)
{
    *(int *)context += 1;
}

static void teardown(void)
{
    int closed = 0;

    if (client != NULL) {
        loquet_uv_close(client, note_closed, &closed);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(closed, 1);
    }
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 20);

static void note(enum loquet_result result, const struct loquet_why *why)
{
    ck_assert(!inside);
    seen.n++;
    seen.result = result;
    seen.why = *why;
    seen.at_ms = loquet_now_ms();
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *why)
{
    (void)context;
    note(result, why);
    seen.ticket = ticket;
}

static void on_done(void *context, enum loquet_result result, const struct loquet_why *why)
{
    (void)context;
    note(result, why);
}

static struct loquet_uv_wait *acquire(const char *key, uint32_t wait_ms, uint32_t lease_s)
{
    struct loquet_request request = {.key = key, .wait_ms = wait_ms, .lease_s = lease_s};
    struct loquet_uv_wait *wait;

    inside = true;
    wait = loquet_uv_acquire(client, &request, on_acquired, NULL);
    inside = false;
    return wait;
}

/* Runs the loop until it has no more work, and checks that `n` callbacks ran. */
static void run(int n)
{
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(seen.n, n);
    seen.n = 0;
}

static struct loquet_uv_ticket *take(const char *key, uint32_t lease_s)
{
    (void)acquire(key, 0, lease_s);
    run(1);
    ck_assert_msg(seen.result == LOQUET_ACQUIRED, "%s: %s", loquet_result_text(seen.result),
                  seen.why.text);
    return seen.ticket;
}

static enum loquet_result release(struct loquet_uv_ticket *ticket)
{
    inside = true;
    loquet_uv_release(ticket, on_done, NULL);
    inside = false;
    run(1);
    return seen.result;
}

LQ_TEST(acquire_and_release)
{
    struct loquet_uv_ticket *ticket = take("k", 30);

    ck_assert_str_eq(loquet_uv_ticket_key(ticket, NULL), "k");
    ck_assert_uint_gt(loquet_uv_ticket_token(ticket), 0);
    ck_assert(loquet_uv_ticket_is_held(ticket));
    ck_assert_str_eq(seen.why.endpoint, server.endpoint);
    ck_assert_int_eq(release(ticket), LOQUET_RELEASED);
    ck_assert(!loquet_uv_ticket_is_held(ticket));
    ck_assert_int_eq(release(ticket), LOQUET_NOT_HELD);
    loquet_uv_ticket_free(ticket);
}

LQ_TEST(invalid_arguments)
{
    struct loquet_request keyless = {.key_len = 8, .lease_s = 30};
    struct loquet_request endless = {.key = "k", .key_len = SIZE_MAX, .lease_s = 30};

    (void)loquet_uv_acquire(client, &keyless, on_acquired, NULL);
    (void)loquet_uv_acquire(client, &endless, on_acquired, NULL);
    run(2);
    ck_assert_int_eq(seen.result, LOQUET_INVALID);
    (void)acquire("a\nb", 0, 30);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_INVALID);
    ck_assert_str_ne(seen.why.text, "");
    (void)acquire("k", 0, 0);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_INVALID);
    ck_assert_ptr_null(seen.ticket);
    ck_assert_ptr_null(loquet_uv_open(&loop, "a:b", &seen.why));
    ck_assert_str_ne(seen.why.text, "");
}

LQ_TEST(renewal)
{
    struct loquet_uv_ticket *ticket = take("k", 2);
    uint64_t ends_ms = loquet_uv_ticket_ends_ms(ticket);

    loquet_uv_renew(ticket, 60, on_done, NULL);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_RENEWED);
    ck_assert_uint_gt(loquet_uv_ticket_ends_ms(ticket), ends_ms + 50000);
    loquet_uv_renew(ticket, 0, on_done, NULL);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_INVALID);
    loquet_uv_release(ticket, NULL, NULL);
    loquet_uv_ticket_free(ticket); /* free the ticket while its release is still in progress */
    run(0);
    loquet_uv_ticket_free(take("k", 1));
}

static void on_alive(void *context, enum loquet_result result, uint64_t round_trip_us,
                     const struct loquet_why *why)
{
    (void)context;
    note(result, why);
    seen.number = round_trip_us;
}

LQ_TEST(ping)
{
    loquet_uv_ping(client, on_alive, NULL);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_ALIVE);
    ck_assert_uint_lt(seen.number, 1000000);
}

LQ_TEST(host_name_is_resolved)
{
    int closed = 0;
    const char *port = strrchr(server.endpoint, ':');
    char endpoint[64] = "localhost";

    loquet_uv_close(client, note_closed, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    (void)strncat(endpoint, port, sizeof endpoint - strlen(endpoint) - 1);
    client = loquet_uv_open_with(&loop, OPTIONS(endpoint), NULL);
    (void)acquire("k", 5000, 30); /* ::1 may be tried first, and nothing listens there */
    run(1);
    ck_assert_msg(seen.result == LOQUET_ACQUIRED, "%s", seen.why.text);
    ck_assert_str_eq(seen.why.endpoint, endpoint);
    loquet_uv_ticket_free(seen.ticket);
}

LQ_TEST(unresolvable_host_name_fails)
{
    int closed = 0;

    loquet_uv_close(client, note_closed, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    client = loquet_uv_open(&loop, "no-such-host.invalid", NULL);
    (void)acquire("k", 0, 30);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_CLOSED);
    ck_assert_ptr_nonnull(strstr(seen.why.text, "no address is known for no-such-host.invalid"));
}

LQ_TEST(canceling_an_acquire)
{
    struct loquet_uv_ticket *holder = take("k", 30);
    struct loquet_uv_wait *wait = acquire("k", 60000, 30);
    uint64_t began_ms = loquet_now_ms();

    for (int i = 0; i < 5; i++) { /* let the client connect and send */
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    loquet_uv_give_up(wait);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_TIMEOUT);
    ck_assert_uint_lt(loquet_now_ms() - began_ms, 1500);
    loquet_uv_ticket_free(holder);
}

/* ---- Automatic renewal. */

static void on_lost(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *context)
{
    struct loquet_why none = {.text = ""};

    *(enum loquet_loss *)context = loss;
    ck_assert(!loquet_uv_ticket_is_held(ticket));
    note(LOQUET_NOT_HELD, &none);
    loquet_uv_ticket_free(ticket);
}

static void on_timer(uv_timer_t *timer)
{
    uv_close((uv_handle_t *)timer, NULL);
    uv_stop(&loop);
}

LQ_TEST(auto_renewed_then_lost_by_response)
{
    struct loquet_uv_ticket *ticket = take("k", 1);
    struct loquet_uv_ticket *thief =
        loquet_uv_ticket_make(client, "k", 1, loquet_uv_ticket_token(ticket));
    enum loquet_loss loss = 0;
    uv_timer_t timer;

    ck_assert(loquet_uv_keep(ticket, on_lost, &loss));
    ck_assert_int_eq(uv_timer_init(&loop, &timer), 0);
    ck_assert_int_eq(uv_timer_start(&timer, on_timer, 1500, 0), 0);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    /* still held after the first lease would have expired */
    ck_assert(loquet_uv_ticket_is_held(ticket));
    loquet_uv_release(thief, NULL, NULL);
    run(1); /* the automatic renewal keeps the loop running until the lock is lost */
    ck_assert_int_eq(loss, LOQUET_LOSS_CERTAIN);
    loquet_uv_ticket_free(thief);
}

LQ_TEST(lock_is_lost_when_lease_expires)
{
    struct loquet_uv_ticket *ticket = take("k", 2);
    uint64_t ends_ms = loquet_uv_ticket_ends_ms(ticket);
    enum loquet_loss loss = 0;

    server_freeze(&server);
    ck_assert(loquet_uv_keep(ticket, on_lost, &loss));
    run(1);
    ck_assert_int_eq(loss, LOQUET_LOSS_POSSIBLE);
    ck_assert_uint_ge(seen.at_ms, ends_ms - 200);
    ck_assert_uint_lt(seen.at_ms, ends_ms + 1000);
    server_thaw(&server);
}

/* ---- Closing. */

static struct {
    uv_check_t check;
    struct loquet_uv_ticket *ticket;
    int n_begun;
} releaser;

static void release_again(uv_check_t *check)
{
    (void)check;
    loquet_uv_release(releaser.ticket, on_done, NULL);
    releaser.n_begun++;
}

static void end_releaser(void *context)
{
    ck_assert_int_eq(seen.n, releaser.n_begun); /* every request got its callback */
    uv_close((uv_handle_t *)&releaser.check, NULL);
    note_closed(context);
}

LQ_TEST(release_while_closing_frees_the_key)
{
    struct loquet_uv_ticket *ticket = take("k", 30);

    loquet_uv_close(client, NULL, NULL);
    loquet_uv_release(ticket, on_done, NULL);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(seen.result, LOQUET_RELEASED);
    loquet_uv_ticket_free(ticket);
    client = NULL;
}

/* Any callback on the loop may submit requests until the close has completed. */
LQ_TEST(requests_may_be_submitted_while_closing)
{
    int closed = 0;

    releaser.ticket = take("k", 30);
    ck_assert_int_eq(uv_check_init(&loop, &releaser.check), 0);
    ck_assert_int_eq(uv_check_start(&releaser.check, release_again), 0);
    loquet_uv_close(client, end_releaser, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(closed, 1);
    loquet_uv_ticket_free(releaser.ticket);
    client = NULL;
}

static void close_inside(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                         const struct loquet_why *why)
{
    note(result, why);
    loquet_uv_ticket_free(ticket);
    loquet_uv_close(client, note_closed, context);
}

LQ_TEST(closing_in_a_callback_with_others_under_way)
{
    struct loquet_request request = {.key = "k", .lease_s = 30};
    struct loquet_uv_ticket *held = take("held", 30);
    uint64_t began_ms = loquet_now_ms();
    int closed = 0;

    (void)acquire("held", 60000, 30);
    (void)acquire("held", 60000, 30);
    (void)loquet_uv_acquire(client, &request, close_inside, &closed);
    run(3);
    ck_assert_int_eq(closed, 1);
    ck_assert_uint_lt(loquet_now_ms() - began_ms, 2500);
    loquet_uv_ticket_free(held);
    client = NULL;
}

static bool is_stubborn;

static void try_again(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                      const struct loquet_why *why)
{
    struct loquet_request request = {.key = "k", .lease_s = 30};

    (void)result;
    (void)why;
    loquet_uv_ticket_free(ticket);
    if (is_stubborn) {
        (void)loquet_uv_acquire(client, &request, try_again, context);
    }
}

static void give_in(uv_timer_t *timer)
{
    is_stubborn = false;
    uv_close((uv_handle_t *)timer, NULL);
}

/* A callback that always retries must not starve the loop. */
LQ_TEST(closing_while_callback_always_retries)
{
    struct loquet_why none = {.text = ""};
    uv_timer_t timer;
    int closed = 0;

    is_stubborn = true;
    try_again(NULL, LOQUET_TIMEOUT, NULL, &none);
    loquet_uv_close(client, note_closed, &closed);
    ck_assert_int_eq(uv_timer_init(&loop, &timer), 0);
    ck_assert_int_eq(uv_timer_start(&timer, give_in, 50, 0), 0);
    run(0);
    ck_assert_int_eq(closed, 1);
    client = NULL;
}
