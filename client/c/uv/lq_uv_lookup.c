/* Resolves all host names concurrently in libuv's thread pool. Each result is used as soon as it
 * arrives, and a name that fails to resolve keeps its previous addresses. Closing the client does
 * not wait for the lookups. Those that have not started are canceled, and the others finish on their
 * own. */
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

struct lq_uv_lookup {
    uv_getaddrinfo_t request;
    struct loquet_uv *client; /* NULL once the client is closed */
    size_t endpoint;
};

static void apply(struct loquet_uv *client, size_t endpoint, int status,
                  const struct addrinfo *found)
{
    struct lq_endpoints endpoints = client->base.driver.cluster.endpoints;

    client->lookups[endpoint] = NULL;
    endpoints.items[endpoint].has_timed_out = status == UV_EAI_AGAIN;
    lq_endpoints_update(&endpoints, endpoint, status == 0 ? found : NULL);
    lq_driver_resolved(&client->base.driver, &endpoints);
    if (--client->n_lookups == 0) {
        lq_core_resolved(lq_client_base_core(&client->base), lq_time_now_ms());
    }
    lq_uv_wake(client);
}

static void on_found(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct lq_uv_lookup *lookup = LQ_CONTAINER(request, struct lq_uv_lookup, request);

    if (lookup->client != NULL) {
        apply(lookup->client, lookup->endpoint, status, found);
    }
    uv_freeaddrinfo(found);
    lq_free(lookup);
}

static void start(struct loquet_uv *client, size_t i)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    const struct lq_endpoint *endpoint = &client->base.driver.cluster.endpoints.items[i];
    struct lq_uv_lookup *lookup = lq_malloc(sizeof *lookup);
    int status;

    *lookup = (struct lq_uv_lookup){.client = client, .endpoint = i};
    client->lookups[i] = lookup;
    client->n_lookups++;
    status = uv_getaddrinfo(client->loop, &lookup->request, on_found, endpoint->host,
                            endpoint->port, &hints);
    if (status != 0) {
        on_found(&lookup->request, status, NULL);
    }
}

void lq_uv_lookup_start(struct loquet_uv *client)
{
    const struct lq_endpoints *endpoints = &client->base.driver.cluster.endpoints;

    for (size_t i = 0; i < endpoints->n && !client->base.closing; i++) {
        if (endpoints->items[i].is_name && client->lookups[i] == NULL) {
            start(client, i);
        }
    }
}

void lq_uv_lookup_forget(struct loquet_uv *client)
{
    for (size_t i = 0; i < LQ_ENDPOINTS_MAX; i++) {
        struct lq_uv_lookup *lookup = client->lookups[i];
        if (lookup != NULL) {
            /* Canceling fails harmlessly if the lookup is running or has finished. */
            (void)uv_cancel((uv_req_t *)&lookup->request);
            lookup->client = NULL;
            client->lookups[i] = NULL;
        }
    }
}
