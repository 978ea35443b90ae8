/* Tests the libuv client against a real server: shared locks, long leases and holder
 * queries. */
#include "loquet_uv.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <string.h>

static struct server server;
static uv_loop_t loop;
static struct loquet_uv *client;

/* What the callbacks have recorded. */
static int n_seen;
static enum loquet_result seen;
static struct loquet_uv_ticket *ticket;
static struct loquet_why why;
static struct loquet_holder told;

static void setup(void)
{
    struct loquet_options options = *OPTIONS(server.endpoint);

    server_start(&server);
    options.name = "loop";
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_with(&loop, &options, NULL);
    ck_assert_ptr_nonnull(client);
}

static void teardown(void)
{
    loquet_uv_close(client, NULL, NULL);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 20);

static void on_done(void *context, enum loquet_result result, const struct loquet_why *reason)
{
    (void)context;
    n_seen++;
    seen = result;
    why = *reason;
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *got,
                        const struct loquet_why *reason)
{
    on_done(context, result, reason);
    ticket = got;
}

static void on_told(void *context, enum loquet_result result, const struct loquet_holder *holder,
                    const struct loquet_why *reason)
{
    on_done(context, result, reason);
    told = *holder;
}

/* Runs the loop, checks that exactly one callback ran, and returns its result. */
static enum loquet_result run(void)
{
    n_seen = 0;
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(n_seen, 1);
    return seen;
}

static enum loquet_result lock(uint32_t wait_ms, uint32_t lease_ms, uint32_t limit,
                               struct loquet_holder *holder)
{
    struct loquet_lock_request request = {.size = sizeof request,
                                          .key = "k",
                                          .wait_ms = wait_ms,
                                          .lease_ms = lease_ms,
                                          .limit = limit,
                                          .holder = holder};
    (void)loquet_uv_lock(client, &request, on_acquired, NULL);
    return run();
}

LQ_LOOP_TEST(readers_share_a_lock_and_exclude_a_writer, 0, 2)
{
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_uv_ticket *readers[2];

    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(lock(0, 30000, LOQUET_READER, NULL), LOQUET_ACQUIRED);
        readers[i] = ticket;
    }
    ck_assert_int_eq(lock(_i == 0 ? 0 : 50, 30000, 1, &holder), LOQUET_TIMEOUT);
    ck_assert_ptr_null(ticket);
    ck_assert_str_eq(holder.name, "loop");
    ck_assert_uint_eq(holder.holders, 2);
    ck_assert_msg(strncmp(why.text, "'k' is held by loop for ", 24) == 0, "%s", why.text);
    ck_assert_ptr_nonnull(strstr(why.text, ". It is held by this client: by another thread"));
    loquet_uv_who(client, "k", 0, 1, on_told, NULL);
    ck_assert_int_eq(run(), LOQUET_ALIVE);
    ck_assert_uint_eq(told.limit, LOQUET_READER);
    for (int i = 0; i < 2; i++) {
        loquet_uv_release(readers[i], on_done, NULL);
        ck_assert_int_eq(run(), LOQUET_RELEASED);
        loquet_uv_ticket_free(readers[i]);
    }
    loquet_uv_who(client, "k", 0, 0, on_told, NULL);
    ck_assert_int_eq(run(), LOQUET_ALIVE);
    ck_assert_uint_eq(told.holders, 0);
}

LQ_TEST(long_lease)
{
    ck_assert_int_eq(lock(0, 1800000, 1, NULL), LOQUET_ACQUIRED);
    ck_assert_uint_eq(loquet_uv_ticket_lease_ms(ticket), 1800000);
    ck_assert_uint_eq(loquet_uv_ticket_lease_s(ticket), 1800);
    loquet_uv_renew_ms(ticket, 1234567, on_done, NULL);
    ck_assert_int_eq(run(), LOQUET_RENEWED);
    ck_assert_uint_eq(loquet_uv_ticket_lease_ms(ticket), 1234567);
    loquet_uv_renew_ms(ticket, 0, on_done, NULL);
    ck_assert_int_eq(run(), LOQUET_RENEWED);
    ck_assert_uint_eq(loquet_uv_ticket_lease_ms(ticket), 1234567);
    ck_assert(loquet_uv_ticket_is_held(ticket));
    loquet_uv_ticket_free(ticket);
}

LQ_TEST(wrong_arguments)
{
    struct loquet_holder holder = {.size = sizeof holder, .holders = 7};
    struct loquet_options options = {.size = sizeof options};

    ck_assert_int_eq(lock(0, 999, 1, &holder), LOQUET_INVALID);
    ck_assert_ptr_null(ticket);
    ck_assert_uint_eq(holder.holders, 0);
    ck_assert_int_eq(lock(0, 30000, 70000, NULL), LOQUET_INVALID);
    loquet_uv_who(client, "", 0, 0, on_told, NULL);
    ck_assert_int_eq(run(), LOQUET_INVALID);
    ck_assert_ptr_null(loquet_uv_open_with(&loop, &options, &why));
    ck_assert_str_ne(why.text, "");
}

/* Every request in progress gets its callback when the client is closed. */
LQ_TEST(closed_during_holder_query)
{
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_lock_request request = {
        .size = sizeof request, .key = "k", .wait_ms = 60000, .lease_ms = 30000, .holder = &holder};

    ck_assert_int_eq(lock(0, 30000, 1, NULL), LOQUET_ACQUIRED);
    loquet_uv_ticket_free(ticket);
    n_seen = 0;
    (void)loquet_uv_lock(client, &request, on_acquired, NULL);
    loquet_uv_who(client, "k", 0, 0, on_told, NULL);
    teardown();
    ck_assert_int_eq(n_seen, 2);
    setup();
}
