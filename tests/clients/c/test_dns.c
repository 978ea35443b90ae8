/* Tests repeated and hanging DNS lookups, using a fake resolver. */
#include "loquet.h"
#include "lq_test.h"
#include "open_client.h"
#include "resolver.h"
#include "server_process.h"

#include <dirent.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static struct server server;
static atomic_int n_lookups;
static bool hangs, is_found_at_once;
static sem_t let_go;

/* Replaces getaddrinfo. The first lookup returns an address where nothing is listening. */
int look_up(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **ret_found)
{
    if ((hints->ai_flags & AI_NUMERICHOST) != 0 || strstr(host, ".test") == NULL) {
        return look_up_really(host, port, hints, ret_found);
    }
    if (strcmp(host, "missing.test") == 0) {
        return EAI_NONAME;
    }
    if (strcmp(host, "slow.test") == 0) {
        (void)sem_wait(&let_go);
        return look_up_really("127.0.0.1", port, hints, ret_found);
    }
    if (n_lookups++ == 0 && !is_found_at_once) {
        return look_up_really("127.0.0.2", port, hints, ret_found);
    }
    if (hangs && n_lookups > 1) {
        (void)sem_wait(&let_go);
    }
    return look_up_really("127.0.0.1", port, hints, ret_found);
}

static struct loquet_client *open_by_name(void)
{
    char endpoint[64];
    struct loquet_client *client;

    (void)snprintf(endpoint, sizeof endpoint, "cluster.test%s", strrchr(server.endpoint, ':'));
    client = open_client(endpoint, NULL);
    ck_assert_ptr_nonnull(client);
    ck_assert_int_eq(n_lookups, 1);
    return client;
}

static void setup(void)
{
    ck_assert_int_eq(sem_init(&let_go, 0, 0), 0);
    server_start(&server);
}

static void teardown(void)
{
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 20);

LQ_TEST(looked_up_again_when_nobody_answers)
{
    struct loquet_client *client = open_by_name();
    struct loquet_request request = {.key = "k", .wait_ms = 10000, .lease_s = 5};
    struct loquet_ticket *ticket;
    struct loquet_why why;

    ck_assert_int_eq(loquet_acquire(client, &request, &ticket, &why), LOQUET_ACQUIRED);
    ck_assert_int_ge(n_lookups, 2);
    ck_assert_ptr_nonnull(strstr(why.endpoint, "cluster.test:"));
    loquet_ticket_free(ticket);
    loquet_close(client);
}

static void pause_ms(long ms)
{
    struct timespec time = {.tv_nsec = ms * 1000000};
    (void)nanosleep(&time, NULL);
}

static bool is_lookup(const char *task)
{
    char path[64], name[16] = "";
    FILE *file;

    (void)snprintf(path, sizeof path, "/proc/self/task/%.20s/comm", task);
    file = fopen(path, "re");
    if (file != NULL) {
        (void)!fgets(name, sizeof name, file);
        (void)fclose(file);
    }
    return strcmp(name, "loquet-names\n") == 0;
}

static size_t count_lookups(void)
{
    DIR *folder = opendir("/proc/self/task");
    const struct dirent *entry;
    size_t n = 0;

    while ((entry = readdir(folder)) != NULL) {
        n += is_lookup(entry->d_name);
    }
    (void)closedir(folder);
    return n;
}

static void await_lookups(void)
{
    uint64_t began_ms = loquet_now_ms();

    while (count_lookups() > 0) {
        ck_assert_uint_lt(loquet_now_ms() - began_ms, 15000);
        pause_ms(5);
    }
}

/* Unblocks the hanging DNS lookup that a closed client left behind, and checks that the lookup's
 * thread exits. */
static void end_lookup(void)
{
    ck_assert_uint_eq(count_lookups(), 1);
    ck_assert_int_eq(sem_post(&let_go), 0);
    await_lookups();
}

/* Neither a call nor loquet_close waits for a hanging resolver. */
LQ_TEST(lookup_that_hangs)
{
    struct loquet_client *client;
    struct loquet_request request = {.key = "k", .wait_ms = 500, .lease_s = 5};
    struct loquet_ticket *ticket;
    uint64_t began_ms = loquet_now_ms();

    hangs = true;
    client = open_by_name();
    ck_assert_int_eq(loquet_acquire(client, &request, &ticket, NULL), LOQUET_TIMEOUT);
    ck_assert_int_eq(n_lookups, 2);
    loquet_close(client);
    ck_assert_uint_lt(loquet_now_ms() - began_ms, 3000);
    end_lookup();
}

/* The slow name resolves only after the call has returned. */
LQ_TEST(slow_name_delays_no_other)
{
    struct loquet_client *client;
    char endpoints[128];
    uint64_t unused;

    server_kill(&server);
    server_start_node(&server);
    is_found_at_once = true;
    (void)snprintf(endpoints, sizeof endpoints, "slow.test:1,missing.test,cluster.test%s",
                   strrchr(server.endpoint, ':'));
    client = open_client(endpoints, NULL);
    ck_assert_int_eq(loquet_ping(client, &unused, NULL), LOQUET_ALIVE);
    loquet_close(client);
    ck_assert_int_eq(sem_post(&let_go), 0);
    await_lookups();
}

/* The name has moved while the client was not looking. */
LQ_TEST(single_attempt_finds_a_moved_name)
{
    struct loquet_client *client = open_by_name();
    uint64_t unused;

    pause_ms(550);
    pause_ms(550);
    ck_assert_int_eq(loquet_ping(client, &unused, NULL), LOQUET_ALIVE);
    loquet_close(client);
}

static void note_loss(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket;
    atomic_store((atomic_int *)context, (int)loss + 1);
}

/* A hanging resolver does not delay the callback that reports a possibly lost lock. */
LQ_TEST(lost_while_a_lookup_hangs)
{
    struct loquet_request request = {.key = "k", .lease_s = 1};
    struct loquet_client *client;
    struct loquet_ticket *ticket;
    uint64_t began_ms, unused;
    atomic_int lost = 0;

    hangs = is_found_at_once = true;
    client = open_by_name();
    began_ms = loquet_now_ms();
    ck_assert_int_eq(loquet_acquire(client, &request, &ticket, NULL), LOQUET_ACQUIRED);
    ck_assert(loquet_keep(ticket, note_loss, &lost));
    server_kill(&server);
    ck_assert_int_eq(loquet_ping(client, &unused, NULL), LOQUET_CLOSED);
    while (n_lookups < 2) {
        ck_assert_uint_lt(loquet_now_ms() - began_ms, 15000);
        pause_ms(5);
    }
    while (lost == 0) {
        ck_assert_uint_lt(loquet_now_ms() - began_ms, 15000);
        pause_ms(5);
    }
    ck_assert_int_eq(lost, LOQUET_LOSS_POSSIBLE + 1);
    ck_assert_uint_eq(count_lookups(), 1);
    loquet_ticket_free(ticket);
    loquet_close(client);
    end_lookup();
}
