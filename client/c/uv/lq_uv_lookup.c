/* Resolves all host names concurrently in libuv's thread pool. The results are merged when the last
 * one arrives, and a name that fails to resolve keeps its previous addresses. Closing the client
 * does not wait for the lookups. Those that have not started are canceled, and the others finish on
 * their own. */
#include "lq_mem.h"
#include "lq_uv.h"

struct name {
    uv_getaddrinfo_t request;
    struct lq_uv_lookup *lookup;
    struct addrinfo *found; /* NULL if the lookup failed */
};

struct lq_uv_lookup {
    struct loquet_uv *client; /* NULL once the client is closed */
    size_t n, n_pending;
    struct name names[LQ_ENDPOINTS_MAX];
};

static void finish(struct lq_uv_lookup *lookup)
{
    struct loquet_uv *client = lookup->client;

    if (client != NULL) {
        struct lq_endpoints endpoints = client->driver.cluster.endpoints;
        endpoints.n_addresses = 0;
        for (size_t i = 0; i < lookup->n; i++) {
            if (lookup->names[i].found != NULL) {
                lq_endpoints_add(&endpoints, i, lookup->names[i].found);
            } else {
                lq_endpoints_add_old(&endpoints, i, &client->driver.cluster.endpoints);
            }
        }
        client->lookup = NULL;
        lq_driver_resolved(&client->driver, &endpoints);
        lq_uv_wake(client);
    }
    for (size_t i = 0; i < lookup->n; i++) {
        uv_freeaddrinfo(lookup->names[i].found);
    }
    lq_free(lookup);
}

static void on_found(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct name *name = LQ_CONTAINER(request, struct name, request);

    name->found = status == 0 ? found : NULL;
    if (--name->lookup->n_pending == 0) {
        finish(name->lookup);
    }
}

void lq_uv_lookup_start(struct loquet_uv *client)
{
    const struct lq_endpoints *endpoints = &client->driver.cluster.endpoints;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct lq_uv_lookup *lookup;

    if (client->lookup != NULL || client->closing) {
        return;
    }
    lookup = lq_calloc(1, sizeof *lookup);
    lookup->client = client;
    lookup->n = endpoints->n;
    for (size_t i = 0; i < endpoints->n; i++) {
        struct name *name = &lookup->names[i];
        name->lookup = lookup;
        if (uv_getaddrinfo(client->loop, &name->request, on_found, endpoints->items[i].host,
                           endpoints->items[i].port, &hints) == 0) {
            lookup->n_pending++;
        }
    }
    if (lookup->n_pending == 0) {
        finish(lookup);
    } else {
        client->lookup = lookup;
    }
}

void lq_uv_lookup_forget(struct loquet_uv *client)
{
    struct lq_uv_lookup *lookup = client->lookup;

    if (lookup == NULL) {
        return;
    }
    for (size_t i = 0; i < lookup->n; i++) {
        /* Canceling fails harmlessly if the lookup is running, finished or was never submitted. */
        (void)uv_cancel((uv_req_t *)&lookup->names[i].request);
    }
    lookup->client = NULL;
    client->lookup = NULL;
}
