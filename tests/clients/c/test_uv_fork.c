/* Tests a libuv client that is inherited through fork. In the child, which keeps using the loop,
 * requests fail with an error message and the client closes without sending anything. The parent is
 * not affected. */
#include "forked_child.h"
#include "loquet_uv.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static struct server server;
static uv_loop_t loop;
static struct loquet_uv *client;

/* The number of callbacks so far, and the arguments of the latest one. */
static struct {
    int n;
    enum loquet_result result;
    struct loquet_uv_ticket *ticket;
    char why[256];
} seen;

static void note(enum loquet_result result, const struct loquet_why *why)
{
    seen.n++;
    seen.result = result;
    (void)snprintf(seen.why, sizeof seen.why, "%s", why->text);
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *why)
{
    (void)context;
    seen.ticket = ticket;
    note(result, why);
}

static void on_done(void *context, enum loquet_result result, const struct loquet_why *why)
{
    (void)context;
    note(result, why);
}

static void on_alive(void *context, enum loquet_result result, uint64_t round_trip_us,
                     const struct loquet_why *why)
{
    (void)context;
    (void)round_trip_us;
    note(result, why);
}

static void on_lost(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket;
    (void)loss;
    *(bool *)context = true;
}

static void on_closed(void *context)
{
    *(bool *)context = true;
}

static void setup(void)
{
    server_start(&server);
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_with(&loop, OPTIONS(server.endpoint), NULL);
    ck_assert_ptr_nonnull(client);
}

static void teardown(void)
{
    bool closed = false;

    loquet_uv_close(client, on_closed, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert(closed);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

static void acquire(const char *key, uint32_t wait_ms)
{
    struct loquet_request request = {.key = key, .wait_ms = wait_ms, .lease_s = 1};
    (void)loquet_uv_acquire(client, &request, on_acquired, NULL);
}

/* Runs the loop until `n` callbacks have run. */
static void run(int n)
{
    seen.n = 0;
    while (seen.n < n) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

/* ---- Checks that run in the forked child. */

static void must_refuse(void)
{
    run(1);
    MUST(seen.result == LOQUET_INVALID);
    MUST(strstr(seen.why, "before fork") != NULL);
    MUST(seen.ticket == NULL);
}

static void use_all(struct loquet_uv_ticket *ticket)
{
    acquire("free", 0);
    must_refuse();
    loquet_uv_release(ticket, on_done, NULL);
    must_refuse();
    loquet_uv_renew(ticket, 5, on_done, NULL);
    must_refuse();
    loquet_uv_ping(client, on_alive, NULL);
    must_refuse();
    MUST(!loquet_uv_keep(ticket, on_lost, NULL));
    MUST(!loquet_uv_ticket_is_held(ticket));
    MUST(loquet_uv_ticket_ends_ms(ticket) == 0);
}

/* Runs the child's side of the test. The child inherits an acquire that the parent is still waiting
 * for. In the child, that acquire must end with an unknown outcome. */
static void be_child(struct loquet_uv_ticket *ticket, uv_signal_t *signal)
{
    bool closed = false;

    (void)alarm(CHILD_S);
    MUST(uv_loop_fork(&loop) == 0);
    uv_close((uv_handle_t *)signal, NULL);
    seen.ticket = NULL;
    use_all(ticket);
    MUST(uv_run(&loop, UV_RUN_DEFAULT) == 0); /* inherited state must not keep the loop alive */
    seen.n = 0;
    loquet_uv_close(client, on_closed, &closed);
    MUST(uv_run(&loop, UV_RUN_DEFAULT) == 0);
    MUST(closed && seen.n == 1 && seen.result == LOQUET_INDETERMINATE && seen.ticket == NULL);
    loquet_uv_ticket_free(ticket);
    MUST(uv_loop_close(&loop) == 0);
    _exit(0);
}

static void on_exit_of_child(uv_signal_t *handle, int signum)
{
    (void)signum;
    uv_close((uv_handle_t *)handle, NULL);
    seen.n++;
}

LQ_TEST(a_fork_does_not_affect_the_parent)
{
    struct loquet_uv_ticket *ticket;
    uv_signal_t signal;
    bool lost = false;
    int status;
    pid_t pid;

    acquire("k", 0);
    run(1);
    ck_assert_int_eq(seen.result, LOQUET_ACQUIRED);
    ticket = seen.ticket;
    ck_assert(loquet_uv_keep(ticket, on_lost, &lost));
    acquire("k", 20000);
    for (int i = 0; i < 20; i++) { /* let the client connect and send */
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    ck_assert_int_eq(uv_signal_init(&loop, &signal), 0);
    ck_assert_int_eq(uv_signal_start(&signal, on_exit_of_child, SIGCHLD), 0);
    pid = fork();
    if (pid == 0) {
        be_child(ticket, &signal);
    }
    run(1);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_int_eq(status, 0);
    ck_assert(!lost && loquet_uv_ticket_is_held(ticket));
    loquet_uv_release(ticket, on_done, NULL);
    run(2); /* the new request, and the one that was waiting across the fork */
    ck_assert_ptr_ne(seen.ticket, ticket);
    ck_assert(loquet_uv_ticket_is_held(seen.ticket));
    loquet_uv_ticket_free(seen.ticket);
    loquet_uv_ticket_free(ticket);
}
