/* Tests the blocking client against a real server: all results, cancellation, automatic renewal and
 * lost locks.
 *
 * Durations are measured with the library's own clock, lq_time_now_ms. The clock of loquet_now_ms
 * ticks at other moments and follows NTP, so it can show a deadline as reached too early. */
#include "blocking_fixture.h"
#include "idle_threads.h"
#include "loquet.h"
#include "lq_test.h"
#include "lq_time.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* How long an "immediate" event may take on a busy machine. */
#define SLACK_MS 1500

/* The library and the server count whole milliseconds on clocks that may tick at different moments,
 * so an interval that the server measures may read one less here. */
#define TICK_MS 1

static struct loquet_why why;

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 20);

static enum loquet_result acquire(const char *key, uint32_t wait_ms, uint32_t lease_s,
                                  struct loquet_ticket **ret_ticket)
{
    struct loquet_request request = {.key = key, .wait_ms = wait_ms, .lease_s = lease_s};
    return loquet_acquire(client, &request, ret_ticket, &why);
}

static struct loquet_ticket *take(const char *key, uint32_t lease_s)
{
    struct loquet_ticket *ticket = NULL;
    enum loquet_result result = acquire(key, 0, lease_s, &ticket);

    ck_assert_msg(result == LOQUET_ACQUIRED, "%s: %s", loquet_result_text(result), why.text);
    return ticket;
}

/* ---- The results of acquire, release and renew calls. */

LQ_TEST(acquire_and_release)
{
    uint64_t before_ms = loquet_now_ms();
    struct loquet_ticket *ticket = take("k", 30);
    uint64_t ends_ms = loquet_ticket_ends_ms(ticket);
    size_t len;

    ck_assert_str_eq(why.text, "");
    ck_assert_str_eq(why.endpoint, server.endpoint);
    ck_assert_str_eq(loquet_ticket_key(ticket, &len), "k");
    ck_assert_uint_eq(len, 1);
    ck_assert_uint_gt(loquet_ticket_token(ticket), 0);
    ck_assert_uint_ne(loquet_ticket_owner(ticket), 0);
    ck_assert_uint_eq(loquet_ticket_lease_s(ticket), 30);
    /* The reported lease is 26,460 ms: 30 s, less 2% for clock drift, less another 10% in case
     * CLOCK_BOOTTIME runs slow. */
    ck_assert_uint_ge(ends_ms, before_ms + 26460 - 2);
    ck_assert_uint_le(ends_ms, loquet_now_ms() + 26460);
    ck_assert(loquet_ticket_is_held(ticket));

    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_RELEASED);
    ck_assert(!loquet_ticket_is_held(ticket));
    ck_assert_uint_eq(loquet_ticket_ends_ms(ticket), 0);
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_NOT_HELD);
    ck_assert_ptr_nonnull(strstr(why.text, "does not hold"));
    ck_assert_int_eq(loquet_renew(ticket, 30, &why), LOQUET_NOT_HELD);
    ck_assert_str_ne(why.text, "");
    loquet_ticket_free(ticket);
}

LQ_TEST(held_by_another)
{
    struct loquet_ticket *ticket = take("k", 30), *other = NULL;
    uint64_t began_ms = lq_time_now_ms();

    ck_assert_int_eq(acquire("k", 0, 30, &other), LOQUET_TIMEOUT);
    ck_assert_ptr_nonnull(strstr(why.text, "held by this client"));
    ck_assert_str_eq(why.endpoint, server.endpoint);
    loquet_ticket_free(ticket); /* the lock stays held, but the client no longer knows of it */
    ck_assert_int_eq(acquire("k", 300, 30, &other), LOQUET_TIMEOUT);
    ck_assert_ptr_nonnull(strstr(why.text, "held by another"));
    ck_assert_uint_ge(lq_time_now_ms() - began_ms, 300 - TICK_MS);
    ck_assert_ptr_null(other);
    ck_assert_int_eq(acquire("k", 0, 30, &other), LOQUET_TIMEOUT);
}

LQ_TEST(renewal)
{
    struct loquet_ticket *ticket = take("k", 2);
    uint64_t ends_ms = loquet_ticket_ends_ms(ticket);

    ck_assert_int_eq(loquet_renew(ticket, 60, &why), LOQUET_RENEWED);
    ck_assert_uint_gt(loquet_ticket_ends_ms(ticket), ends_ms + 50000);
    ck_assert_uint_eq(loquet_ticket_lease_s(ticket), 60);
    ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}

LQ_TEST(ticket_of_another_process)
{
    struct loquet_ticket *ticket = take("k", 30);
    struct loquet_ticket *copy = loquet_ticket_make(client, "k", 1, loquet_ticket_token(ticket));

    ck_assert_uint_eq(loquet_ticket_ends_ms(copy), 0);
    ck_assert(!loquet_keep(copy, NULL, NULL)); /* the ticket's lease is unknown */
    ck_assert_int_eq(loquet_renew(copy, 10, &why), LOQUET_RENEWED);
    ck_assert(loquet_ticket_is_held(copy));
    ck_assert_int_eq(loquet_release(copy, &why), LOQUET_RELEASED);
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_NOT_HELD);
    ck_assert_ptr_null(loquet_ticket_make(client, "a\nb", 3, 1));
    ck_assert_ptr_null(loquet_ticket_make(client, "", 0, 1));
    loquet_ticket_free(copy);
    loquet_ticket_free(ticket);
}

LQ_TEST(invalid_arguments)
{
    struct loquet_ticket *ticket = NULL;

    ck_assert_int_eq(acquire("", 0, 30, &ticket), LOQUET_INVALID);
    ck_assert_int_eq(acquire(NULL, 0, 30, &ticket), LOQUET_INVALID);
    ck_assert_int_eq(acquire("\xff", 0, 30, &ticket), LOQUET_INVALID);
    ck_assert_int_eq(acquire("k", 0, 0, &ticket), LOQUET_INVALID);
    ck_assert_int_eq(acquire("k", 0, 256, &ticket), LOQUET_INVALID);
    ck_assert_str_ne(why.text, "");
    ck_assert_int_eq(acquire("k", LOQUET_WAIT_MAX + 1, 30, &ticket), LOQUET_INVALID);
    ck_assert_ptr_null(ticket);
    ck_assert_ptr_null(loquet_open("a:b", &why));
    ck_assert_str_ne(why.text, "");
    ck_assert_ptr_null(loquet_open("no-such-host.invalid", NULL));
}

LQ_TEST(ping)
{
    uint64_t round_trip_us = UINT64_MAX;

    ck_assert_int_eq(loquet_ping(client, &round_trip_us, &why), LOQUET_ALIVE);
    ck_assert_uint_lt(round_trip_us, SLACK_MS * 1000);
    ck_assert_str_eq(why.endpoint, server.endpoint);
}

LQ_TEST(no_server_listening)
{
    struct loquet_ticket *ticket = take("k", 30);
    struct loquet_ticket *other = NULL;
    uint64_t unused, began_ms = lq_time_now_ms();

    server_kill(&server);
    ck_assert_int_eq(acquire("k", 0, 30, &other), LOQUET_CLOSED);
    ck_assert_ptr_nonnull(strstr(why.text, "refused"));
    ck_assert_int_eq(loquet_ping(client, &unused, &why), LOQUET_CLOSED);
    ck_assert_uint_lt(lq_time_now_ms() - began_ms, SLACK_MS);
    ck_assert_int_eq(acquire("k", 300, 30, &other), LOQUET_TIMEOUT);
    began_ms = lq_time_now_ms();
    ck_assert_int_eq(loquet_release(ticket, &why), LOQUET_CLOSED);
    ck_assert_uint_ge(lq_time_now_ms() - began_ms, 5000);
    ck_assert_uint_lt(lq_time_now_ms() - began_ms, 5000 + SLACK_MS);
    ck_assert_ptr_nonnull(strstr(why.text, "refused"));
    ck_assert(!loquet_ticket_is_held(ticket)); /* the release continues, and may succeed any time */
    loquet_ticket_free(ticket);
}

static void *release_it(void *ticket)
{
    return (void *)(uintptr_t)loquet_release(ticket, &why);
}

LQ_TEST(server_that_comes_back_while_a_lock_is_released)
{
    struct loquet_ticket *ticket = take("k", 30);
    struct timespec moment = {.tv_nsec = 200 * 1000000};
    pthread_t thread;
    void *result;

    server_kill(&server);
    ck_assert_int_eq(pthread_create(&thread, NULL, release_it, ticket), 0);
    (void)nanosleep(&moment, NULL); /* long enough for several attempts to connect */
    server_start(&server);
    (void)pthread_join(thread, &result);
    /* the restarted server never granted this lock */
    ck_assert_int_eq((int)(uintptr_t)result, LOQUET_NOT_HELD);
    loquet_ticket_free(ticket);
}

/* A request succeeds even if the server closed the connection while the client was idle. */
LQ_TEST(request_succeeds_after_a_server_restart)
{
    loquet_ticket_free(take("a", 30));
    server_kill(&server);
    server_start(&server);
    loquet_ticket_free(take("b", 30));
}

/* Tries to acquire a lock from a frozen server. There are two cases:
 * - The client already has a connection for the request. The request is sent, so its outcome is
 *   unknown.
 * - The client needs a new connection. The handshake never completes, so the request is definitely
 *   not sent. */
LQ_LOOP_TEST(frozen_server, 0, 2)
{
    static const uint64_t least_ms[] = {2250, 1000};
    static const enum loquet_result results[] = {LOQUET_INDETERMINATE, LOQUET_TIMEOUT};
    struct loquet_ticket *ticket = NULL;
    uint64_t began_ms, took_ms;

    ck_assert_int_eq(acquire("a", _i == 0 ? 1000 : 0, 30, &ticket), LOQUET_ACQUIRED);
    loquet_ticket_free(ticket);
    server_freeze(&server);
    began_ms = lq_time_now_ms();
    ck_assert_int_eq(acquire("k", 1000, 30, &ticket), results[_i]);
    took_ms = lq_time_now_ms() - began_ms;
    ck_assert_msg(took_ms >= least_ms[_i] && took_ms < least_ms[_i] + SLACK_MS, "%llu ms",
                  (unsigned long long)took_ms);
    server_thaw(&server);
    loquet_ticket_free(take("b", 30));
}

/* ---- Cancellation. */

struct waiter {
    struct loquet_cancel *cancel;
    const char *key;
    enum loquet_result result;
    uint64_t ended_ms;
    struct loquet_ticket *ticket;
};

static void *wait_long(void *argument)
{
    struct waiter *waiter = argument;
    struct loquet_request request = {
        .key = waiter->key, .wait_ms = 60000, .lease_s = 30, .cancel = waiter->cancel};

    waiter->result = loquet_acquire(client, &request, &waiter->ticket, NULL);
    waiter->ended_ms = lq_time_now_ms();
    return NULL;
}

LQ_TEST(canceling_one_acquire_does_not_affect_others)
{
    struct loquet_ticket *holder = take("k", 30);
    struct loquet_cancel *cancel = loquet_cancel_new(client);
    struct waiter quitter = {.cancel = cancel, .key = "k"}, other = {.key = "k"};
    pthread_t threads[2];
    uint64_t fired_ms;

    ck_assert_int_eq(pthread_create(&threads[0], NULL, wait_long, &quitter), 0);
    ck_assert_int_eq(pthread_create(&threads[1], NULL, wait_long, &other), 0);
    pause_ms(100);
    fired_ms = lq_time_now_ms();
    loquet_cancel_fire(cancel);
    loquet_cancel_fire(cancel);
    (void)pthread_join(threads[0], NULL);
    ck_assert_int_eq(quitter.result, LOQUET_TIMEOUT);
    ck_assert_uint_lt(quitter.ended_ms - fired_ms, 500);
    ck_assert_int_eq(loquet_release(holder, NULL), LOQUET_RELEASED);
    (void)pthread_join(threads[1], NULL);
    ck_assert_int_eq(other.result, LOQUET_ACQUIRED);
    (void)wait_long(&quitter); /* a later acquire is canceled immediately */
    ck_assert_int_eq(quitter.result, LOQUET_TIMEOUT);
    loquet_cancel_free(cancel);
    loquet_ticket_free(other.ticket);
    loquet_ticket_free(holder);
}

/* ---- Automatic renewal. */

struct loss {
    _Atomic uint64_t at_ms;
    _Atomic int n;
    enum loquet_loss loss;
    bool held;
    unsigned pause_ms;
};

static void note_loss(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    struct loss *noted = context;

    noted->loss = loss;
    noted->held = loquet_ticket_is_held(ticket);
    noted->n++;
    noted->at_ms = lq_time_now_ms();
    pause_ms(noted->pause_ms);
}

static void await_loss(const struct loss *loss, unsigned limit_ms)
{
    uint64_t by_ms = lq_time_now_ms() + limit_ms;
    while (loss->at_ms == 0) {
        ck_assert_uint_lt(lq_time_now_ms(), by_ms);
        pause_ms(2);
    }
}

LQ_TEST(auto_renewed_beyond_its_lease)
{
    struct loquet_ticket *ticket = take("k", 1), *other = NULL;
    struct loss loss = {0};

    ck_assert(loquet_keep(ticket, note_loss, &loss));
    ck_assert(!loquet_keep(ticket, note_loss, &loss)); /* already being renewed */
    pause_ms(2500);
    ck_assert(loquet_ticket_is_held(ticket));
    ck_assert_int_eq(acquire("k", 0, 1, &other), LOQUET_TIMEOUT);
    ck_assert_int_eq(loss.n, 0);
    ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
    ck_assert_int_eq(acquire("k", 0, 1, &other), LOQUET_ACQUIRED);
    ck_assert_int_eq(loss.n, 0);
    loquet_ticket_free(other);
    loquet_ticket_free(ticket);
}

LQ_TEST(lost_by_the_clock)
{
    uint64_t ends_ms = lq_time_now_ms() + 1960;
    struct loquet_ticket *ticket = take("k", 2);
    struct loss loss = {0};

    server_freeze(&server);
    ck_assert(loquet_keep(ticket, note_loss, &loss));
    await_loss(&loss, 3000);
    ck_assert_int_eq(loss.loss, LOQUET_LOSS_POSSIBLE);
    ck_assert_uint_ge(loss.at_ms, ends_ms - 200);
    ck_assert_uint_lt(loss.at_ms, ends_ms - 200 + SLACK_MS);
    ck_assert(!loss.held);
    ck_assert_uint_eq(loquet_ticket_ends_ms(ticket), 0);
    ck_assert(!loquet_keep(ticket, note_loss, &loss));
    loquet_ticket_free(ticket);
    ck_assert_int_eq(loss.n, 1);
    server_thaw(&server);
}

LQ_TEST(lost_by_server_response)
{
    struct loquet_ticket *ticket = take("k", 1);
    struct loquet_ticket *thief = loquet_ticket_make(client, "k", 0, loquet_ticket_token(ticket));
    struct loss loss = {.pause_ms = 100};

    ck_assert(loquet_keep(ticket, note_loss, &loss));
    ck_assert_int_eq(loquet_release(thief, NULL), LOQUET_RELEASED);
    await_loss(&loss, 1000 + SLACK_MS);
    loquet_ticket_free(ticket); /* waits for the callback, which is still running */
    ck_assert_int_eq(loss.loss, LOQUET_LOSS_CERTAIN);
    ck_assert_int_eq(loss.n, 1);
    loquet_ticket_free(thief);
}

/* ---- Closing and forking. */

LQ_TEST(closing_with_locks_held)
{
    struct loquet_ticket *ticket = take("k", 30), *kept = take("l", 30);
    struct loss loss = {0};

    ck_assert(loquet_keep(kept, note_loss, &loss));
    loquet_close(client);
    ck_assert_str_eq(loquet_ticket_key(ticket, NULL), "k");
    loquet_ticket_free(ticket);
    loquet_ticket_free(kept);
    ck_assert_int_eq(loss.n, 0);
    client = open_client(server.endpoint, NULL);
    ck_assert_int_eq(acquire("k", 0, 1, &ticket), LOQUET_TIMEOUT);
}

#ifndef __SANITIZE_THREAD__ /* TSan does not allow threads in a forked child */
LQ_TEST(fork_and_exec)
{
    struct loquet_ticket *ticket = take("k", 30);
    int status;
    pid_t child;

    await_idle_threads();
    child = fork();
    if (child == 0) {
        struct loquet_client *own = open_client(server.endpoint, NULL);
        struct loquet_request request = {.key = "child", .lease_s = 5};
        bool done = own != NULL &&
                    loquet_acquire(own, &request, &ticket, NULL) == LOQUET_ACQUIRED &&
                    loquet_release(ticket, NULL) == LOQUET_RELEASED;
        if (done) {
            loquet_ticket_free(ticket);
            loquet_close(own);
            (void)execl("/bin/sh", "sh", "-c",
                        "for fd in /proc/self/fd/*; do readlink $fd; done | grep -q socket",
                        (char *)NULL);
        }
        _exit(2);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == 1, "status %d", status);
    ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}
#endif
