/* usage: bench_client ENDPOINT SECONDS [THREADS [semaphore|pool]]
 *
 * Runs acquire/release pairs with a wait of 0 through one blocking client. Each thread uses its own
 * key, which is exclusive, a semaphore of 256, or a pool of 256 named items. Prints pairs per second
 * for compare_client.py. */
#include "loquet.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define THREADS_MAX 1000
#define ITEMS       256

static struct loquet_client *client;
static struct loquet_lock_request shape = {.size = sizeof shape, .lease_ms = 30000};
static atomic_bool over;
static atomic_ulong pairs;

static void *work(void *argument)
{
    char key[32];
    struct loquet_lock_request request = shape;
    struct loquet_ticket *ticket;
    unsigned long done = 0;

    (void)snprintf(key, sizeof key, "bench%zu", (size_t)argument);
    request.key = key;
    while (!over && loquet_lock(client, &request, &ticket, NULL) == LOQUET_ACQUIRED) {
        done += loquet_release(ticket, NULL) == LOQUET_RELEASED;
        loquet_ticket_free(ticket);
    }
    pairs += done;
    return NULL;
}

/* Returns false if there is no such kind of lock. */
static bool set_kind(const char *kind)
{
    static char names[ITEMS][41]; /* as long as the UUID of a GPU */
    static const char *items[ITEMS];

    shape.limit = ITEMS;
    if (strcmp(kind, "pool") != 0) {
        return strcmp(kind, "semaphore") == 0;
    }
    for (int i = 0; i < ITEMS; i++) {
        (void)snprintf(names[i], sizeof names[i], "GPU-%036d", i);
        items[i] = names[i];
    }
    shape.pool_items = items;
    shape.pool_size = ITEMS;
    return true;
}

int main(int argc, char **argv)
{
    static pthread_t threads[THREADS_MAX];
    struct timespec time = {.tv_sec = argc > 2 ? strtol(argv[2], NULL, 10) : 1};
    size_t n = argc > 3 ? strtoul(argv[3], NULL, 10) : 1;
    struct loquet_why why;

    client = argc > 1 ? loquet_open(argv[1], &why) : NULL;
    if (client == NULL || time.tv_sec < 1 || n < 1 || n > THREADS_MAX ||
        (argc > 4 && !set_kind(argv[4]))) {
        (void)fprintf(stderr, "usage: bench_client ENDPOINT SECONDS [THREADS [semaphore|pool]]\n");
        return EXIT_FAILURE;
    }
    for (size_t i = 0; i < n; i++) {
        (void)pthread_create(&threads[i], NULL, work, (void *)i);
    }
    (void)nanosleep(&time, NULL);
    over = true;
    for (size_t i = 0; i < n; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    (void)printf("%lu\n", pairs / (unsigned long)time.tv_sec);
    loquet_close(client);
    return EXIT_SUCCESS;
}
