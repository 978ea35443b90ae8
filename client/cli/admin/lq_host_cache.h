/* Resolves the host names that admin commands use, all in parallel. A command makes many requests,
 * and each lookup takes 5 s while the first name server is down. So only the first lookup of a name
 * is waited for. Later ones run in the background, for commands that outlive an address.
 *
 * libcurl's own lookups cannot be abandoned before version 7.87, and would hold up the exit. */
#ifndef LQ_HOST_CACHE_H
#define LQ_HOST_CACHE_H

#include "lq_endpoints.h"

#include <stdint.h>

/* How long a lookup may take. A resolver gives its first name server 5 s before it asks the second.
 * A command that has no other address also waits for a second try, as with a search domain. A lookup
 * that only decides on a warning gets little time. */
#define LQ_RESOLVE_MS          6000
#define LQ_RESOLVE_SOLE_MS     12000
#define LQ_RESOLVE_OPTIONAL_MS 1000

/* The state of one name. It is resolved if `pause_ms` is 0 and `error` is NULL. */
struct lq_host_lookup {
    uint64_t pause_ms; /* while the first lookup is in progress: when to ask again */
    bool is_late;      /* the first lookup has exceeded its limit */
    const char *error; /* why there is no address; a static string */
    size_t n;          /* number of addresses */
    /* Valid until the next call. Their port is unspecified. */
    const struct lq_endpoint_address *addresses;
    bool is_name; /* false for a numeric address */
};

/* Starts a lookup if one is due, and returns what is known. A first lookup that began `limit_ms` ago
 * counts as timed out, but goes on. Blocks only if no thread can be created. */
struct lq_host_lookup lq_host_cache_get(const char *host, uint64_t limit_ms);

/* Waits until one of the hosts has an address, or none can be expected. Call this before a timeout
 * starts that must not include the lookup. */
void lq_host_cache_await_any(const struct lq_endpoints *endpoints);

#endif
