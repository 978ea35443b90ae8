/* A semaphore that limits how many instances of a job run at the same time.
 *
 *     slots ENDPOINTS JOB LIMIT WAIT_MS
 *
 * Waits for one of LIMIT slots, works briefly, and prints its start and end times. If it gets no
 * slot, it prints who holds them. Run several instances. */
#include <inttypes.h>
#include <loquet.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static void work(void)
{
    struct timespec pause = {.tv_nsec = 100000000};
    (void)nanosleep(&pause, NULL);
}

static int run(struct loquet_client *client, const char *job, uint32_t limit, uint32_t wait_ms)
{
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_lock_request request = {.size = sizeof request,
                                          .key = job,
                                          .wait_ms = wait_ms,
                                          .lease_ms = 10000,
                                          .limit = limit,
                                          .holder = &holder};
    struct loquet_ticket *ticket;
    struct loquet_why why;
    enum loquet_result result;
    uint64_t began_ms;

    if (loquet_lock(client, &request, &ticket, &why) != LOQUET_ACQUIRED) {
        (void)printf("not run: %s\n", why.text);
        return 1;
    }
    began_ms = loquet_now_ms();
    work();
    (void)printf("ran %" PRIu64 " %" PRIu64 "\n", began_ms, loquet_now_ms());
    result = loquet_release(ticket, NULL); /* if no server responds, the lease expires */
    loquet_ticket_free(ticket);
    if (result == LOQUET_NOT_HELD) {
        (void)printf("the lock was lost during the work\n");
        return 1;
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct loquet_options options = {.size = sizeof options,
                                     /* TLS is off if none of these variables is set. */
                                     .cert = getenv("LOQUET_TLS_CERT"),
                                     .key = getenv("LOQUET_TLS_KEY"),
                                     .ca = getenv("LOQUET_TLS_CA")};
    struct loquet_client *client;
    struct loquet_why why;
    int status;

    if (argc != 5) {
        (void)fprintf(stderr, "usage: slots ENDPOINTS JOB LIMIT WAIT_MS\n");
        return 64;
    }
    options.endpoints = argv[1];
    options.name = "a program with slots"; /* shown to clients that find the lock held */
    client = loquet_open_with(&options, &why);
    if (client == NULL) {
        (void)fprintf(stderr, "slots: %s\n", why.text);
        return 1;
    }
    status = run(client, argv[2], (uint32_t)strtoul(argv[3], NULL, 10),
                 (uint32_t)strtoul(argv[4], NULL, 10));
    loquet_close(client);
    return status;
}
