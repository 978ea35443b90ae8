#include "lq_name_lookup.h"

#include "lq_client_thread.h"
#include "lq_fork.h"
#include "lq_mem.h"
#include "lq_time.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/prctl.h>

/* Once an address is known, opening a client waits at most this long for the other names. */
#define GRACE_MS 50

/* The longest pause between two checks for results. */
#define PAUSE_MAX_MS 100

struct lq_name_lookup {
    struct lq_endpoint endpoint;
    unsigned process; /* the fork generation of the process that has the thread */
    atomic_int
        n_owners; /* the thread and the client; the result is valid once the thread is gone */
    bool has_thread;
    int code;
    struct addrinfo *found;
};

static void unref(struct lq_name_lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->n_owners, 1) == 1) {
        if (lookup->code == 0) {
            freeaddrinfo(lookup->found);
        }
        lq_free(lookup);
    }
}

static void resolve(struct lq_name_lookup *lookup)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};

    lookup->code =
        getaddrinfo(lookup->endpoint.host, lookup->endpoint.port, &hints, &lookup->found);
}

static void *look_up(void *lookup)
{
    (void)prctl(PR_SET_NAME, "loquet-names");
    resolve(lookup);
    unref(lookup);
    return NULL;
}

static struct lq_name_lookup *start(const struct lq_endpoint *endpoint)
{
    struct lq_name_lookup *lookup = lq_calloc(1, sizeof *lookup);
    pthread_t thread;

    lookup->endpoint = *endpoint;
    lookup->process = lq_fork_generation();
    lookup->code = EAI_SYSTEM; /* until the resolver has run */
    atomic_init(&lookup->n_owners, 2);
    lookup->has_thread = lq_client_thread_start(&thread, look_up, lookup) == 0;
    if (lookup->has_thread) {
        (void)pthread_detach(thread);
    } else {
        atomic_store(&lookup->n_owners, 1); /* no thread is available, so the lookup has failed */
    }
    return lookup;
}

void lq_name_lookups_start(struct lq_name_lookups *lookups, const struct lq_endpoints *endpoints)
{
    for (size_t i = 0; i < endpoints->n; i++) {
        if (endpoints->items[i].is_name && lookups->pending[i] == NULL) {
            lookups->pending[i] = start(&endpoints->items[i]);
            lookups->n_pending++;
            lookups->began_ms = lq_time_now_ms();
        }
    }
}

void lq_name_lookups_start_or_block(struct lq_name_lookups *lookups,
                                    const struct lq_endpoints *endpoints)
{
    lq_name_lookups_start(lookups, endpoints);
    for (size_t i = 0; i < endpoints->n; i++) {
        struct lq_name_lookup *lookup = lookups->pending[i];
        if (lookup != NULL && !lookup->has_thread && lookup->code != 0) {
            resolve(lookup);
        }
    }
}

/* Returns whether the lookup's thread has finished, or was left behind by a fork. */
static bool is_over(const struct lq_name_lookup *lookup)
{
    return lookup != NULL &&
           (atomic_load(&lookup->n_owners) == 1 || !lq_fork_is_current(lookup->process));
}

bool lq_name_lookups_have_result(const struct lq_name_lookups *lookups)
{
    for (size_t i = 0; i < LQ_ENDPOINTS_MAX && lookups->n_pending > 0; i++) {
        if (is_over(lookups->pending[i])) {
            return true;
        }
    }
    return false;
}

static void forget(struct lq_name_lookups *lookups, size_t i)
{
    struct lq_name_lookup *lookup = lookups->pending[i];

    if (!lq_fork_is_current(lookup->process)) {
        atomic_store(&lookup->n_owners, 1);
    }
    unref(lookup);
    lookups->pending[i] = NULL;
    lookups->n_pending--;
}

void lq_name_lookups_collect(struct lq_name_lookups *lookups, struct lq_endpoints *endpoints)
{
    for (size_t i = 0; i < endpoints->n; i++) {
        const struct lq_name_lookup *lookup = lookups->pending[i];
        if (!is_over(lookup)) {
            continue;
        }
        if (lookup->code != 0) {
            lq_endpoints_lookup_error(lookup->endpoint.host, lookup->code, lookups->error,
                                      sizeof lookups->error);
        }
        endpoints->items[i].has_timed_out = lookup->code == EAI_AGAIN;
        lq_endpoints_update(endpoints, i, lookup->code == 0 ? lookup->found : NULL);
        forget(lookups, i);
    }
}

uint64_t lq_name_lookups_pause_ms(const struct lq_name_lookups *lookups)
{
    return lq_earlier(1 + (lq_time_now_ms() - lookups->began_ms) / 8, PAUSE_MAX_MS);
}

/* Removes the entries of names that have no address. Returns whether any address is known. */
static bool drop_missing(struct lq_endpoints *endpoints)
{
    size_t n = 0;
    bool has_address = false;

    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        has_address |= endpoints->addresses[i].len > 0;
        if (!endpoints->addresses[i].is_missing) {
            endpoints->addresses[n++] = endpoints->addresses[i];
        }
    }
    endpoints->n_addresses = n;
    return has_address;
}

bool lq_name_lookups_resolve(struct lq_name_lookups *lookups, struct lq_endpoints *endpoints)
{
    if (lq_endpoints_resolve_numeric(endpoints) == 1 && endpoints->n == 1) {
        endpoints->n_addresses = 0; /* a sole name delays no other, so it needs no thread */
        return lq_endpoints_resolve(endpoints, lookups->error, sizeof lookups->error);
    }
    lq_name_lookups_start_or_block(lookups, endpoints);
    while (lookups->n_pending > 0 &&
           (!drop_missing(endpoints) || lq_time_now_ms() < lookups->began_ms + GRACE_MS)) {
        (void)poll(NULL, 0, (int)lq_name_lookups_pause_ms(lookups));
        lq_name_lookups_collect(lookups, endpoints);
    }
    return drop_missing(endpoints);
}

void lq_name_lookups_done(struct lq_name_lookups *lookups)
{
    for (size_t i = 0; i < LQ_ENDPOINTS_MAX; i++) {
        if (lookups->pending[i] != NULL) {
            forget(lookups, i);
        }
    }
}
