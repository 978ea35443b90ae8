/* Mutual exclusion for a job that must never run twice at the same time, on any machine.
 *
 *     worker ENDPOINTS JOB ROUNDS
 *
 * Each round waits for the lock, works briefly, and prints the result. Run several instances. */
#include <loquet.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static atomic_bool must_stop;

/* Runs in the library's thread, so it only signals the job to stop. */
static void on_lost(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket;
    (void)loss;
    (void)context;
    atomic_store(&must_stop, true);
}

static void work_a_bit(void)
{
    struct timespec pause = {.tv_nsec = 10000000};
    (void)nanosleep(&pause, NULL);
}

/* Does the job in small steps, and checks before each step that the lock has not been lost. */
static bool work(void)
{
    for (int step = 0; step < 5; step++) {
        if (atomic_load(&must_stop)) {
            return false;
        }
        work_a_bit();
    }
    return true;
}

static int run_once(struct loquet_client *client, const char *job)
{
    struct loquet_lock_request request = {
        .size = sizeof request, .key = job, .wait_ms = 60000, .lease_ms = 10000};
    struct loquet_ticket *ticket;
    struct loquet_why why;
    enum loquet_result result = loquet_lock(client, &request, &ticket, &why);
    bool is_done;

    if (result != LOQUET_ACQUIRED) { /* without a definite grant, do not run the job */
        (void)printf("not run: %s %s\n", loquet_result_text(result), why.text);
        return 1;
    }
    atomic_store(&must_stop, false);
    (void)loquet_keep(ticket, on_lost, NULL); /* the job may take longer than the lease */
    is_done = work();
    /* The lock may have been lost during the last step. If no server responds, the lease expires. */
    if (loquet_release(ticket, NULL) == LOQUET_NOT_HELD || atomic_load(&must_stop)) {
        is_done = false;
    }
    (void)printf("%s %llu\n", is_done ? "done" : "stopped",
                 (unsigned long long)loquet_ticket_token(ticket));
    loquet_ticket_free(ticket);
    return is_done ? 0 : 1;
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
    int status = 0;

    if (argc != 4) {
        (void)fprintf(stderr, "usage: worker ENDPOINTS JOB ROUNDS\n");
        return 64;
    }
    options.endpoints = argv[1];
    client = loquet_open_with(&options, &why);
    if (client == NULL) {
        (void)fprintf(stderr, "worker: %s\n", why.text);
        return 1;
    }
    for (unsigned long rounds = strtoul(argv[3], NULL, 10); rounds > 0; rounds--) {
        status |= run_once(client, argv[2]);
    }
    loquet_close(client);
    return status;
}
