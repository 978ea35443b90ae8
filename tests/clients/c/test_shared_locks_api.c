/* Tests the blocking client against a real server: semaphores, read-write locks, long
 * leases, client names and holder queries. */
#include "loquet.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HOUR_MS  3600000
#define SLACK_MS 1500

static struct server server;
static struct loquet_client *client, *other;
static struct loquet_why why;

static struct loquet_client *open_as(const char *name)
{
    struct loquet_options options = *OPTIONS(server.endpoint);
    struct loquet_client *opened;

    options.name = name;
    opened = loquet_open_with(&options, &why);
    ck_assert_msg(opened != NULL, "%s", why.text);
    return opened;
}

static void setup(void)
{
    server_start(&server);
    client = open_as("web-3/4711 deploy");
    other = open_as("another one");
}

static void teardown(void)
{
    loquet_close(client);
    loquet_close(other);
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 30);

static struct loquet_lock_request request_of(uint32_t wait_ms, uint32_t lease_ms, uint32_t limit)
{
    return (struct loquet_lock_request){.size = sizeof(struct loquet_lock_request),
                                        .key = "k",
                                        .wait_ms = wait_ms,
                                        .lease_ms = lease_ms,
                                        .limit = limit};
}

static enum loquet_result lock(struct loquet_client *by, uint32_t limit,
                               struct loquet_ticket **ret_ticket)
{
    struct loquet_lock_request request = request_of(0, 30000, limit);
    return loquet_lock(by, &request, ret_ticket, &why);
}

static struct loquet_ticket *take(uint32_t lease_ms, uint32_t limit)
{
    struct loquet_lock_request request = request_of(0, lease_ms, limit);
    struct loquet_ticket *ticket = NULL;
    enum loquet_result result = loquet_lock(client, &request, &ticket, &why);

    ck_assert_msg(result == LOQUET_ACQUIRED, "%s: %s", loquet_result_text(result), why.text);
    return ticket;
}

static struct loquet_holder who(uint32_t index)
{
    struct loquet_holder holder = {.size = sizeof holder};
    enum loquet_result result = loquet_who(other, "k", 0, index, &holder, &why);

    ck_assert_msg(result == LOQUET_ALIVE, "%s: %s", loquet_result_text(result), why.text);
    return holder;
}

static void give_back(struct loquet_ticket *ticket)
{
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}

/* ---- Semaphores and read-write locks. */

LQ_TEST(semaphore)
{
    struct loquet_ticket *tickets[4];

    for (int i = 0; i < 3; i++) {
        tickets[i] = take(30000, 3);
    }
    ck_assert_int_eq(lock(other, 3, &tickets[3]), LOQUET_TIMEOUT);
    ck_assert_int_eq(lock(other, 1, &tickets[3]), LOQUET_TIMEOUT);
    give_back(tickets[1]);
    ck_assert_int_eq(lock(other, 3, &tickets[3]), LOQUET_ACQUIRED);
    ck_assert(loquet_ticket_is_held(tickets[0]));
    give_back(tickets[3]);
    give_back(tickets[0]);
    give_back(tickets[2]);
    ck_assert_uint_eq(who(0).holders, 0);
}

LQ_TEST(readers_and_a_writer)
{
    struct loquet_ticket *readers[10], *writer = NULL;
    struct loquet_request plain = {.key = "k", .lease_s = 30};

    for (int i = 0; i < 10; i++) {
        readers[i] = take(30000, LOQUET_READER);
    }
    ck_assert_int_eq(loquet_acquire(other, &plain, &writer, &why), LOQUET_TIMEOUT);
    for (int i = 0; i < 10; i++) {
        give_back(readers[i]);
    }
    ck_assert_int_eq(loquet_acquire(other, &plain, &writer, &why), LOQUET_ACQUIRED);
    ck_assert_int_eq(lock(client, LOQUET_READER, &readers[0]), LOQUET_TIMEOUT);
    give_back(writer);
}

/* ---- Waits and leases. */

LQ_TEST(waits_and_leases_have_millisecond_precision)
{
    struct loquet_ticket *ticket = take(1500, 1), *never = NULL;
    struct loquet_lock_request request = request_of(300, 30000, 1);
    uint64_t began_ms = loquet_now_ms(), took_ms;

    ck_assert_uint_eq(loquet_ticket_lease_ms(ticket), 1500);
    ck_assert_uint_eq(loquet_ticket_lease_s(ticket), 1);
    ck_assert_int_eq(loquet_lock(other, &request, &never, &why), LOQUET_TIMEOUT);
    took_ms = loquet_now_ms() - began_ms;
    ck_assert(took_ms >= 299 && took_ms < 300 + SLACK_MS);
    request.wait_ms = 10000;
    ck_assert_int_eq(loquet_lock(other, &request, &never, &why), LOQUET_ACQUIRED);
    ck_assert(!loquet_ticket_is_held(ticket));
    ck_assert_int_eq(loquet_renew_ms(ticket, 1500, &why), LOQUET_NOT_HELD);
    loquet_ticket_free(ticket);
    give_back(never);
}

LQ_TEST(long_lease)
{
    struct loquet_ticket *ticket = take(HOUR_MS, 1), *copy;

    ck_assert_uint_gt(loquet_ticket_ends_ms(ticket), loquet_now_ms() + HOUR_MS / 10 * 8);
    ck_assert_uint_gt(who(0).left_ms, HOUR_MS - 60000);
    ck_assert_int_eq(loquet_renew_ms(ticket, 400000, &why), LOQUET_RENEWED);
    ck_assert_uint_eq(loquet_ticket_lease_ms(ticket), 400000);
    ck_assert_uint_le(who(0).left_ms, 400000 + 400000 / 64);

    copy = loquet_ticket_make(other, "k", 0, loquet_ticket_token(ticket));
    ck_assert_int_eq(loquet_renew_ms(copy, 0, &why), LOQUET_RENEWED);
    ck_assert_uint_gt(who(0).left_ms, 390000);
    ck_assert_uint_eq(loquet_ticket_lease_ms(copy), 0);
    ck_assert_uint_eq(loquet_ticket_ends_ms(copy), 0);
    ck_assert(!loquet_keep(copy, NULL, NULL));
    ck_assert_int_eq(loquet_renew_ms(copy, 30000, &why), LOQUET_RENEWED);
    ck_assert(loquet_ticket_is_held(copy) && loquet_keep(copy, NULL, NULL));
    give_back(copy);
    ck_assert_int_eq(loquet_renew_ms(ticket, 0, &why), LOQUET_NOT_HELD);
    loquet_ticket_free(ticket);
}

/* The server's max_lease is one hour. A longer lease is rejected before the acquire starts
 * to wait. */
LQ_TEST(lease_above_max_lease_is_rejected)
{
    struct loquet_ticket *ticket = take(30000, 1), *none = NULL;
    struct loquet_lock_request request = request_of(60000, HOUR_MS + 1, 1);
    uint64_t began_ms = loquet_now_ms();

    ck_assert_int_eq(loquet_lock(other, &request, &none, &why), LOQUET_INVALID);
    ck_assert_ptr_nonnull(strstr(why.text, "max_lease"));
    ck_assert_uint_lt(loquet_now_ms() - began_ms, SLACK_MS);
    ck_assert_int_eq(loquet_renew_ms(ticket, HOUR_MS + 1, &why), LOQUET_INVALID);
    ck_assert_ptr_nonnull(strstr(why.text, "max_lease"));
    ck_assert(loquet_ticket_is_held(ticket));
    give_back(ticket);
}

/* ---- Holder queries. */

static void *wait_for_it(void *argument)
{
    struct loquet_lock_request request = request_of(60000, 30000, 1);
    struct loquet_ticket *ticket = NULL;

    request.cancel = argument;
    return (void *)(uintptr_t)loquet_lock(client, &request, &ticket, NULL);
}

LQ_LOOP_TEST(refusal_names_the_holder, 0, 2)
{
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_lock_request request = request_of(_i == 0 ? 0 : 100, 30000, 1);
    struct loquet_ticket *ticket = take(30000, 1), *none = NULL;
    struct loquet_cancel *cancel = loquet_cancel_new(client);
    pthread_t thread;
    void *result;

    ck_assert_int_eq(pthread_create(&thread, NULL, wait_for_it, cancel), 0);
    while (who(0).waiters == 0) {
    }
    request.holder = &holder;
    ck_assert_int_eq(loquet_lock(other, &request, &none, &why), LOQUET_TIMEOUT);
    ck_assert_msg(strncmp(why.text, "'k' is held by web-3/4711 deploy for ", 37) == 0, "%s",
                  why.text);
    ck_assert_msg(strstr(why.text, " s, 1 other waits") != NULL, "%s", why.text);
    ck_assert_str_eq(holder.name, "web-3/4711 deploy");
    ck_assert_int_eq(strncmp(holder.address, is_tls() ? "worker" : "127.0.0.1", 9), 0);
    ck_assert_uint_eq(holder.holders, 1);
    ck_assert_uint_eq(holder.limit, 1);
    ck_assert_uint_eq(holder.waiters, 1);
    ck_assert_uint_le(holder.left_ms, 30000);
    ck_assert_uint_lt(holder.held_ms, 30000);
    loquet_cancel_fire(cancel);
    (void)pthread_join(thread, &result);
    ck_assert_int_eq((int)(uintptr_t)result, LOQUET_TIMEOUT);
    loquet_cancel_free(cancel);
    give_back(ticket);
}

LQ_TEST(holders_one_by_one)
{
    struct loquet_ticket *first = take(30000, 5), *second = NULL;
    struct loquet_holder holder;

    ck_assert_int_eq(lock(other, 4, &second), LOQUET_ACQUIRED);
    holder = who(1);
    ck_assert_str_eq(holder.name, "another one");
    ck_assert_uint_eq(holder.holders, 2);
    ck_assert_uint_eq(holder.limit, 4);
    ck_assert_str_eq(who(0).name, "web-3/4711 deploy");
    holder = who(2); /* there is no holder at this index */
    ck_assert_uint_eq(holder.holders, 2);
    ck_assert_str_eq(holder.address, "");
    give_back(first);
    give_back(second);
}

/* ---- Client names. */

LQ_LOOP_TEST(default_name_identifies_the_process, 0, 2)
{
    struct loquet_client *plain = _i == 0 ? open_client(server.endpoint, &why) : open_as(NULL);
    char host[HOST_NAME_MAX + 1], expected[HOST_NAME_MAX + 300];
    struct loquet_ticket *ticket = NULL;

    ck_assert_int_eq(gethostname(host, sizeof host), 0);
    (void)snprintf(expected, sizeof expected, "%s/%d %s", host, getpid(),
                   program_invocation_short_name);
    ck_assert_int_eq(lock(plain, 1, &ticket), LOQUET_ACQUIRED);
    ck_assert_str_eq(who(0).name, expected);
    give_back(ticket);
    loquet_close(plain);
}

LQ_LOOP_TEST(empty_multiline_and_non_ascii_names, 0, 3)
{
    static const char *const names[] = {"", "two\nlines", "\xc3\xa9t\xc3\xa9"};
    static const char *const seen[] = {"", "two lines", "\xc3\xa9t\xc3\xa9"};
    struct loquet_client *named = open_as(names[_i]);
    struct loquet_ticket *ticket = NULL;

    ck_assert_int_eq(lock(named, 1, &ticket), LOQUET_ACQUIRED);
    ck_assert_str_eq(who(0).name, seen[_i]);
    ck_assert_str_ne(who(0).address, "");
    give_back(ticket);
    loquet_close(named);
}

/* ---- Argument validation. */

LQ_LOOP_TEST(wrong_arguments, 0, 5)
{
    static const struct {
        uint32_t wait_ms, lease_ms, limit;
        const char *text;
    } cases[] = {
        {0, 999, 1, "lease"},
        {0, 0, 1, "lease"},
        {0, LOQUET_LEASE_MAX_MS + 1, 1, "lease"},
        {LOQUET_WAIT_MAX_MS + 1, 30000, 1, "wait"},
        {0, 30000, 65536, "limit"},
    };
    struct loquet_lock_request request =
        request_of(cases[_i].wait_ms, cases[_i].lease_ms, cases[_i].limit);
    struct loquet_ticket *ticket = NULL;

    ck_assert_int_eq(loquet_lock(client, &request, &ticket, &why), LOQUET_INVALID);
    ck_assert_msg(strstr(why.text, cases[_i].text) != NULL, "%s", why.text);
    ck_assert_ptr_null(ticket);
}

/* Simulates programs that were built against other versions of the library. */
LQ_TEST(structs_of_other_versions)
{
    struct {
        struct loquet_lock_request known;
        uint64_t later;
    } newer = {.known = request_of(0, 30000, 1)};
    struct {
        struct loquet_holder known;
        uint64_t later;
    } answer = {.known = {.size = sizeof answer}, .later = 7};
    struct loquet_lock_request request = request_of(0, 30000, 1);
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_ticket *ticket = NULL;

    newer.known.size = sizeof newer;
    newer.later = 1;
    ck_assert_int_eq(loquet_lock(client, &newer.known, &ticket, &why), LOQUET_INVALID);
    ck_assert_ptr_nonnull(strstr(why.text, "version"));
    newer.later = 0;
    ck_assert_int_eq(loquet_lock(client, &newer.known, &ticket, &why), LOQUET_ACQUIRED);
    ck_assert_int_eq(loquet_who(other, "k", 0, 0, &answer.known, &why), LOQUET_ALIVE);
    ck_assert_uint_eq(answer.later, 0);
    ck_assert_uint_eq(answer.known.size, sizeof answer);
    holder.size = offsetof(struct loquet_holder, waiters); /* an older, smaller struct */
    holder.waiters = 99;
    ck_assert_int_eq(loquet_who(other, "k", 0, 0, &holder, &why), LOQUET_ALIVE);
    ck_assert_uint_eq(holder.holders, 1);
    ck_assert_uint_eq(holder.waiters, 99);
    give_back(ticket);

    holder.size = SIZE_MAX / 2; /* uninitialized memory */
    ck_assert_int_eq(loquet_who(client, "k", 0, 0, &holder, &why), LOQUET_INVALID);
    request.size = 0;
    ck_assert_int_eq(loquet_lock(client, &request, &ticket, &why), LOQUET_INVALID);
    holder.size = 0;
    ck_assert_int_eq(loquet_who(client, "k", 0, 0, &holder, &why), LOQUET_INVALID);
    ck_assert_int_eq(loquet_who(client, "", 0, 0, &answer.known, &why), LOQUET_INVALID);
    ck_assert_int_eq(loquet_who(client, "k", 0, 1000, &answer.known, &why), LOQUET_INVALID);
}
