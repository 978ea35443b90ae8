/* Resolves the servers' host names again, in a separate thread. */
#include "lq_dns_refresh.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <stdatomic.h>
#include <sys/prctl.h>

/* A DNS lookup in progress. A thread that needs both mutexes must lock this struct's mutex first,
 * and then the client's. */
struct lq_dns_refresh {
    pthread_mutex_t mutex;
    struct loquet_client *client; /* NULL once the client is closed */
    /* Reference count. The lookup thread holds one reference, and the client takes another while it
     * closes. */
    atomic_int n_owners;
    struct lq_endpoints endpoints;
};

static void unref(struct lq_dns_refresh *lookup)
{
    if (atomic_fetch_sub(&lookup->n_owners, 1) == 1) {
        (void)pthread_mutex_destroy(&lookup->mutex);
        lq_free(lookup);
    }
}

static void deliver_result(struct lq_dns_refresh *lookup, bool found)
{
    struct loquet_client *client = lookup->client;

    lq_client_lock(client);
    client->lookup = NULL;
    if (found && !client->closing) {
        lq_driver_resolved(&client->driver, &lookup->endpoints);
        lq_client_iterate(client);
    }
    lq_client_unlock(client);
}

static void *look_up(void *argument)
{
    struct lq_dns_refresh *lookup = argument;
    char unused[256];
    bool found;

    (void)prctl(PR_SET_NAME, "loquet-names");
    found = lq_endpoints_resolve(&lookup->endpoints, unused, sizeof unused);
    LQ_CHECK(pthread_mutex_lock(&lookup->mutex) == 0);
    if (lookup->client != NULL) {
        deliver_result(lookup, found);
    }
    LQ_CHECK(pthread_mutex_unlock(&lookup->mutex) == 0);
    unref(lookup);
    return NULL;
}

void lq_dns_refresh_start(struct loquet_client *client)
{
    struct lq_dns_refresh *lookup;
    pthread_t thread;

    if (client->lookup != NULL || client->closing) {
        return;
    }
    lookup = lq_malloc(sizeof *lookup);
    LQ_CHECK(pthread_mutex_init(&lookup->mutex, NULL) == 0);
    lookup->client = client;
    lookup->endpoints = client->driver.cluster.endpoints;
    atomic_init(&lookup->n_owners, 1);
    if (lq_client_start_thread(&thread, look_up, lookup) != 0) {
        unref(lookup); /* no thread is available, so skip this lookup */
        return;
    }
    (void)pthread_detach(thread);
    client->lookup = lookup;
}

void lq_dns_refresh_forget(struct loquet_client *client)
{
    struct lq_dns_refresh *lookup = client->lookup;

    if (lookup == NULL) {
        return;
    }
    atomic_fetch_add(&lookup->n_owners, 1);
    LQ_CHECK(pthread_mutex_unlock(&client->mutex) == 0);
    LQ_CHECK(pthread_mutex_lock(&lookup->mutex) == 0);
    lookup->client = NULL;
    LQ_CHECK(pthread_mutex_unlock(&lookup->mutex) == 0);
    unref(lookup);
    lq_client_lock(client);
    client->lookup = NULL;
}
