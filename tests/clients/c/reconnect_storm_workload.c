/* lq_crowd ENDPOINTS COUNT: the workload of test_reconnect_storm.py.
 * 1. Runs COUNT clients that each hold a lock through the first endpoint.
 * 2. Prints "ready" and reads a line with the lease in seconds.
 * 3. Starts that lease for all clients at once, so that they also renew at the same moment, and
 *    prints "kept".
 * 4. Waits until that first lease would have expired, and releases the locks.
 * 5. Prints the number of releases, the number of locks reported lost, and the smallest remaining
 *    lease that it saw, in ms. */
#include "lq_core_impl.h"
#include "lq_uv_impl.h"
#include "open_client.h"

#include <inttypes.h>
#include <unistd.h>

/* maximum number of clients; each needs 2 of the process's 1024 file descriptors */
#define COUNT_MAX 400
#define LINGER_MS 2000

static struct loquet_uv *clients[COUNT_MAX];
static struct loquet_uv_ticket *tickets[COUNT_MAX];
static size_t count, n_kept, n_released, n_lost;
static uint64_t until_ms, least_ms = UINT64_MAX;

static void need(bool is_so, const struct loquet_why *why)
{
    if (!is_so) {
        (void)fprintf(stderr, "lq_crowd: %s\n", why->text);
        exit(1);
    }
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *why)
{
    need(result == LOQUET_ACQUIRED, why);
    *(struct loquet_uv_ticket **)context = ticket;
}

static void on_lost(struct loquet_uv_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket, (void)loss, (void)context;
    n_lost++;
}

static void on_renewed(void *ticket, enum loquet_result result, const struct loquet_why *why)
{
    need(result == LOQUET_RENEWED && loquet_uv_keep(ticket, on_lost, NULL), why);
    if (++n_kept == count) {
        (void)puts("kept");
    }
}

static void on_released(void *client, enum loquet_result result, const struct loquet_why *why)
{
    (void)why;
    n_released += result == LOQUET_RELEASED;
    loquet_uv_close(client, NULL, NULL);
}

static void watch(uv_timer_t *timer)
{
    uint64_t now_ms = loquet_now_ms();

    for (size_t i = 0; i < count; i++) {
        uint64_t ends_ms = loquet_uv_ticket_ends_ms(tickets[i]);
        least_ms = lq_earlier(least_ms, ends_ms > now_ms ? ends_ms - now_ms : 0);
    }
    if (now_ms >= until_ms) {
        for (size_t i = 0; i < count; i++) {
            loquet_uv_release(tickets[i], on_released, clients[i]);
            loquet_uv_ticket_free(tickets[i]);
        }
        uv_close((uv_handle_t *)timer, NULL);
    }
}

static void join(uv_loop_t *loop, const char *endpoints, size_t i)
{
    char key[64];
    struct loquet_request request = {.key = key, .lease_s = LOQUET_LEASE_MAX};
    struct loquet_why why;

    (void)snprintf(key, sizeof key, "crowd/%d/%zu", getpid(), i);
    clients[i] = loquet_uv_open_with(loop, OPTIONS(endpoints), &why);
    need(clients[i] != NULL, &why);
    /* Start with the first address instead of a random one. */
    lq_server_selection_try(&clients[i]->base.driver.cluster.core->selection, 0);
    (void)loquet_uv_acquire(clients[i], &request, on_acquired, &tickets[i]);
    (void)uv_run(loop, UV_RUN_DEFAULT);
}

int main(int argc, char **argv)
{
    uv_loop_t *loop = uv_default_loop();
    uv_timer_t timer;
    char line[16];
    unsigned lease_s;

    count = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    if (count == 0 || count > COUNT_MAX) {
        (void)fprintf(stderr, "usage: lq_crowd ENDPOINTS COUNT (at most %d)\n", COUNT_MAX);
        return 64;
    }
    setlinebuf(stdout);
    for (size_t i = 0; i < count; i++) {
        join(loop, argv[1], i);
    }
    (void)puts("ready");
    lease_s = fgets(line, sizeof line, stdin) == NULL ? 0 : (unsigned)strtoul(line, NULL, 10);
    until_ms = loquet_now_ms() + UINT64_C(1000) * lease_s + LINGER_MS;
    for (size_t i = 0; i < count; i++) {
        loquet_uv_renew(tickets[i], lease_s, on_renewed, tickets[i]);
    }
    (void)uv_timer_init(loop, &timer);
    (void)uv_timer_start(&timer, watch, 50, 50);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    (void)printf("%zu %zu %" PRIu64 "\n", n_released, n_lost, least_ms);
    return 0;
}
