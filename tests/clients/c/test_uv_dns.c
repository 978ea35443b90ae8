/* Tests the libuv client's DNS lookups, using a fake resolver that hangs. */
#include "loquet_uv.h"
#include "lq_client_limits.h"
#include "lq_test.h"
#include "lq_time.h"
#include "resolver.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#define NAMES   "a,b,c,d,e,f,g,h"
#define N_NAMES 8

static atomic_int n_lookups;
static sem_t let_go;

/* Replaces getaddrinfo. */
int look_up(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **ret_found)
{
    if ((hints->ai_flags & AI_NUMERICHOST) == 0) {
        n_lookups++;
        (void)sem_wait(&let_go);
        return EAI_AGAIN;
    }
    return look_up_really(host, port, hints, ret_found);
}

static void end_lookups(void *context)
{
    *(int *)context += 1;
    for (int i = 0; i < N_NAMES; i++) {
        (void)sem_post(&let_go);
    }
}

LQ_FIXTURE(.timeout_s = 20);

/* The thread pool runs only a few lookups at a time and queues the rest. Closing the client must
 * cancel the queued lookups. Otherwise the event loop could not exit until all of them had run. */
LQ_TEST(closing_cancels_queued_lookups)
{
    struct loquet_uv *client;
    uv_loop_t loop;
    int closed = 0;

    ck_assert_int_eq(sem_init(&let_go, 0, 0), 0);
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open(&loop, NAMES, NULL);
    ck_assert_ptr_nonnull(client);
    loquet_uv_close(client, end_lookups, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(closed, 1);
    ck_assert_int_lt(n_lookups, N_NAMES);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void on_timeout(void *context, enum loquet_result result, uint64_t round_trip_us,
                       const struct loquet_why *why)
{
    (void)round_trip_us;
    ck_assert_int_eq(result, LOQUET_CLOSED);
    ck_assert_ptr_nonnull(strstr(why->text, "a:7311: the DNS lookup timed out"));
    *(uint64_t *)context = lq_time_now_ms();
}

LQ_TEST(a_call_waits_for_the_lookup_until_its_deadline)
{
    uint64_t began_ms = lq_time_now_ms(), ended_ms = 0;
    struct loquet_uv *client;
    uv_loop_t loop;
    int closed = 0;

    ck_assert_int_eq(sem_init(&let_go, 0, 0), 0);
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open(&loop, "a", NULL);
    loquet_uv_ping(client, on_timeout, &ended_ms);
    while (ended_ms == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    ck_assert_uint_ge(ended_ms - began_ms, LQ_REQUEST_TIMEOUT_MS);
    loquet_uv_close(client, end_lookups, &closed);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}
