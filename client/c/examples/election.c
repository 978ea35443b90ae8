/* Leader election. One candidate leads at a time, and another takes over when the leader exits or
 * is partitioned from the servers.
 *
 *     election ENDPOINTS NAME TERMS
 *
 * Prints "leads TOKEN" and "steps down TOKEN", and exits after leading TERMS times. A line on
 * standard input makes the leader step down. Run several instances. */
#include <loquet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Called in the library's thread when the lock is lost. Writes to a pipe, so that the main loop can
 * poll for the loss along with other events. */
static void on_lost(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    const int *lost_pipe = context;
    (void)ticket;
    (void)loss;
    (void)!write(lost_pipe[1], "", 1);
}

/* Leads until the lock is lost or a line arrives on standard input. */
static void lead(struct loquet_ticket *ticket)
{
    unsigned long long token = loquet_ticket_token(ticket);
    int lost_pipe[2];
    char byte = 0;

    if (pipe(lost_pipe) != 0) {
        return;
    }
    if (loquet_keep(ticket, on_lost, lost_pipe)) {
        struct pollfd pollfds[2] = {{.fd = lost_pipe[0], .events = POLLIN},
                                    {.fd = STDIN_FILENO, .events = POLLIN}};
        /* Store this fencing token in the resource before reading, and send it with each write. */
        (void)printf("leads %llu\n", token);
        (void)fflush(stdout);
        do {
            (void)poll(pollfds, 2, -1);
        } while (pollfds[0].revents == 0 && (read(STDIN_FILENO, &byte, 1) == 1 && byte != '\n'));
        (void)printf("steps down %llu\n", token);
        (void)fflush(stdout);
    }
    (void)loquet_release(ticket, NULL);
    loquet_ticket_free(ticket); /* the callback cannot run after this returns */
    (void)close(lost_pipe[0]);
    (void)close(lost_pipe[1]);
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

    if (argc != 4) {
        (void)fprintf(stderr, "usage: election ENDPOINTS NAME TERMS\n");
        return 64;
    }
    options.endpoints = argv[1];
    client = loquet_open_with(&options, &why);
    if (client == NULL) {
        (void)fprintf(stderr, "election: %s\n", why.text);
        return 1;
    }
    for (unsigned long terms = strtoul(argv[3], NULL, 10); terms > 0;) {
        struct loquet_request request = {.key = argv[2], .wait_ms = LOQUET_WAIT_MAX, .lease_s = 3};
        struct loquet_ticket *ticket;
        if (loquet_acquire(client, &request, &ticket, NULL) == LOQUET_ACQUIRED) {
            lead(ticket);
            terms--;
        } /* If the acquire failed, this process must not lead, and the loop tries again. */
    }
    loquet_close(client);
    return 0;
}
