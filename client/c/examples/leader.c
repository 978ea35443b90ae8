/* Leader election with service discovery. Candidates publish their address, and followers observe
 * who leads.
 *
 *     leader ENDPOINTS KEY ADDRESS    campaigns; prints "leads TOKEN" and "steps down TOKEN"
 *     leader ENDPOINTS KEY            follows; prints "leader ADDRESS" or "no leader"
 *
 * Both run through outages of the servers, until their standard input ends. */
#include <ctype.h>
#include <inttypes.h>
#include <loquet_election.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *cancel_at_end_of_input(void *cancel)
{
    while (getchar() != EOF) {
    }
    loquet_cancel_fire(cancel);
    return NULL;
}

/* Runs once for each term. */
static void serve(struct loquet_ticket *term, struct loquet_cancel *stop, void *context)
{
    (void)context;
    (void)printf("leads %" PRIu64 "\n", loquet_ticket_token(term));
    while (!loquet_cancel_wait(stop, 1000)) {
        /* Do the leader's work here. Fence with the token before reading, and in each write. */
    }
    (void)printf("steps down %" PRIu64 "\n", loquet_ticket_token(term));
}

static void follow(struct loquet_observer *observer, struct loquet_why *ret_why)
{
    struct loquet_state state = {.size = sizeof state};

    while (loquet_observer_next(observer, LOQUET_FOREVER, &state, ret_why) == LOQUET_ALIVE) {
        for (size_t i = 0; i < state.value_len; i++) { /* another client chose these bytes */
            state.value[i] = isprint((unsigned char)state.value[i]) ? state.value[i] : '?';
        }
        (void)printf("%s%s\n", state.holders > 0 ? "leader " : "no leader", state.value);
    }
}

/* Campaigns if the election has a value, and otherwise follows. */
static void run(struct loquet_client *client, const struct loquet_election *election,
                struct loquet_why *ret_why)
{
    struct loquet_observer *observer;

    if (election->value != NULL) {
        (void)loquet_lead(client, election, serve, ret_why);
        return;
    }
    observer = loquet_observe(client, election->key, 0, election->cancel, ret_why);
    if (observer != NULL) {
        follow(observer, ret_why);
        loquet_observer_free(observer);
    }
}

int main(int argc, char **argv)
{
    struct loquet_options options = {.size = sizeof options,
                                     /* TLS is off if none of these variables is set. */
                                     .cert = getenv("LOQUET_TLS_CERT"),
                                     .key = getenv("LOQUET_TLS_KEY"),
                                     .ca = getenv("LOQUET_TLS_CA")};
    struct loquet_election election = {.size = sizeof election, .lease_ms = 3000};
    struct loquet_why why;
    struct loquet_client *client;
    pthread_t thread;

    if (argc != 3 && argc != 4) {
        (void)fprintf(stderr, "usage: leader ENDPOINTS KEY [ADDRESS]\n");
        return 64;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    options.endpoints = argv[1];
    client = loquet_open_with(&options, &why);
    if (client == NULL) {
        (void)fprintf(stderr, "leader: %s\n", why.text);
        return 1;
    }
    election.key = argv[2];
    election.value = argv[3];
    election.value_len = argc == 4 ? strlen(argv[3]) : 0;
    election.cancel = loquet_cancel_new(client);
    if (pthread_create(&thread, NULL, cancel_at_end_of_input, election.cancel) != 0) {
        abort();
    }
    run(client, &election, &why);
    if (loquet_why_error(&why) != LOQUET_ERROR_CANCELED) {
        (void)fprintf(stderr, "leader: %s\n", why.text);
        _Exit(1); /* the other thread is still reading */
    }
    (void)pthread_join(thread, NULL);
    loquet_close(client);
    loquet_cancel_free(election.cancel);
    return 0;
}
