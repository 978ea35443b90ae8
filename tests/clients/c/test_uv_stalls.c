/* Tests the libuv client in a loop that is blocked in steps. The functions of lq_time.h are replaced,
 * so that time passes only during a step, for both the client and the fake server. */
#include "loquet_testing.h"
#include "loquet_uv.h"
#include "lq_test.h"
#include "lq_time.h"

#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>

#define LEASE_MS 30000

static struct loquet_fake *fake;
static struct loquet_client *witness;
static struct loquet_uv *client;
static struct loquet_uv_ticket *ticket;
static uv_loop_t loop;
static char loss[400];

/* ---- The clock. */

static _Atomic uint64_t clock_ms = 1000000;
static int loop_alarm_fd = -1; /* the first alarm, which belongs to `client` */
static uint64_t loop_alarm_ms = UINT64_MAX;

uint64_t lq_time_now_ms(void)
{
    return clock_ms;
}

uint64_t lq_time_now_us(void)
{
    return clock_ms * 1000;
}

uint64_t lq_time_boottime_ms(void)
{
    return clock_ms;
}

uint64_t lq_time_as_boottime(uint64_t ends_ms)
{
    return ends_ms;
}

int lq_alarm_open(void)
{
    int fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);

    if (loop_alarm_fd < 0) {
        loop_alarm_fd = fd;
    }
    return fd;
}

void lq_alarm_set(int alarm_fd, uint64_t due_ms)
{
    eventfd_t unused;

    (void)eventfd_read(alarm_fd, &unused);
    if (alarm_fd == loop_alarm_fd) {
        loop_alarm_ms = due_ms;
    }
    if (due_ms <= clock_ms) {
        (void)eventfd_write(alarm_fd, 1);
    }
}

/* Blocks the loop for `step_ms`, during which the server responds to all that it has received. The
 * server reads every connection between the two pings, and finishes writing before it unlocks. */
static void block(uint64_t step_ms)
{
    uint64_t unused;

    ck_assert_int_eq(loquet_ping(witness, &unused, NULL), LOQUET_ALIVE);
    ck_assert_int_eq(loquet_ping(witness, &unused, NULL), LOQUET_ALIVE);
    (void)loquet_fake_waiters(fake, "job");
    clock_ms += step_ms;
    lq_alarm_set(loop_alarm_fd, loop_alarm_ms);
}

/* ---- The application. */

static void on_event(const struct loquet_event *event, void *context)
{
    (void)context;
    if (event->kind == LOQUET_EVENT_LOST) {
        (void)snprintf(loss, sizeof loss, "%s", event->message);
    }
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *granted,
                        const struct loquet_why *why)
{
    (void)context;
    ck_assert_msg(result == LOQUET_ACQUIRED, "%s", why->text);
    ticket = granted;
    ck_assert(loquet_uv_keep(ticket, NULL, NULL));
}

/* Acquires "job" while the loop is blocked in steps of `step_ms`. */
static void acquire(uint32_t wait_ms, uint64_t step_ms)
{
    const struct loquet_lock_request request = {
        .size = sizeof request, .key = "job", .wait_ms = wait_ms, .lease_ms = LEASE_MS};

    (void)loquet_uv_lock(client, &request, on_acquired, NULL);
    for (int i = 0; i < 10 && ticket == NULL; i++) {
        block(step_ms);
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    ck_assert_ptr_nonnull(ticket);
}

static void block_when_told(void *step_ms, enum loquet_result result,
                            const struct loquet_holder *holder, const struct loquet_why *why)
{
    (void)result, (void)holder, (void)why;
    block(*(uint64_t *)step_ms);
}

/* Runs one iteration, in which a callback of the client blocks. The query is invalid, so that its
 * callback needs no response. */
static void block_in_callback(uint64_t step_ms)
{
    loquet_uv_who(client, "", 0, 0, block_when_told, &step_ms);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static void expect_held(void)
{
    ck_assert_str_eq(loss, "");
    ck_assert(loquet_uv_ticket_is_held(ticket));
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", NULL, 0), 1);
}

static void setup(void)
{
    ticket = NULL;
    loss[0] = '\0';
    loop_alarm_fd = -1;
    fake = loquet_fake_new();
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_transport(&loop, loquet_fake_transport(fake), NULL, NULL);
    loquet_uv_on_event(client, on_event, NULL);
    witness = loquet_fake_open(fake, NULL);
}

static void teardown(void)
{
    loquet_uv_ticket_free(ticket);
    loquet_uv_close(client, NULL, NULL);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    loquet_close(witness);
    loquet_fake_free(fake);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* ---- Tests. */

static const uint64_t steps_ms[] = {1000, 2000, 5000, 8000, LEASE_MS / 3 - 100, LEASE_MS / 3};
#define N_STEPS ((int)(sizeof steps_ms / sizeof *steps_ms))

/* The lowest bit of `_i` selects a wait or none, and thus the connection of the grant. */
LQ_LOOP_TEST(steps_keep_the_lock, 0, 2 * N_STEPS)
{
    acquire(_i % 2 == 0 ? 0 : 10000, 0);
    for (int i = 0; i < 70; i++) {
        block(steps_ms[_i / 2]);
        (void)uv_run(&loop, UV_RUN_NOWAIT);
        expect_held();
    }
}

/* The response to a renewal arrives during the callback, and must be read before the lease is
 * judged. */
LQ_LOOP_TEST(steps_in_callbacks_keep_the_lock, 0, N_STEPS)
{
    acquire(10000, 0);
    block(steps_ms[_i]);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    for (int i = 0; i < 35; i++) {
        block(steps_ms[_i]);
        block_in_callback(steps_ms[_i]);
        expect_held();
    }
}

LQ_LOOP_TEST(steps_allow_connecting, 0, N_STEPS)
{
    acquire(120000, steps_ms[_i]);
    expect_held();
}

LQ_LOOP_TEST(loss_names_the_stall, 0, 2)
{
    acquire(0, 0);
    if (_i == 0) {
        block(40000);
    } else {
        block_in_callback(40000);
    }
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    ck_assert_str_eq(loss, "may have lost 'job': this process was blocked for at least 39 s, so no "
                           "renewal was confirmed in time");
}
