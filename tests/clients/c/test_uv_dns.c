/* Tests the libuv client's DNS lookups, using a fake resolver that hangs. */
#include "loquet_uv.h"
#include "lq_test.h"
#include "resolver.h"

#include <semaphore.h>
#include <stdatomic.h>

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
