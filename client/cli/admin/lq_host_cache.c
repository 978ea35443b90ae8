#include "lq_host_cache.h"

#include "lq_mem.h"
#include "lq_name_lookup.h"
#include "lq_time.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

/* The age of a result from which its use starts another lookup. */
#define REFRESH_MS 1000

struct entry {
    struct entry *next;
    struct lq_endpoints endpoints; /* only one */
    struct lq_name_lookups lookups;
    uint64_t resolved_ms; /* when the latest lookup ended, or 0 during the first */
};

/* One for each configured host. They live as long as the process. */
static struct entry *entries;

static struct entry *find_or_add(const char *host)
{
    struct entry *entry = entries;

    while (entry != NULL && strcmp(entry->endpoints.items[0].host, host) != 0) {
        entry = entry->next;
    }
    if (entry == NULL) {
        entry = lq_calloc(1, sizeof *entry);
        entry->next = entries;
        entries = entry;
        entry->endpoints.n = 1;
        entry->endpoints.items[0] = (struct lq_endpoint){.port = LQ_ENDPOINTS_PORT};
        (void)snprintf(entry->endpoints.items[0].host, sizeof entry->endpoints.items[0].host, "%s",
                       host);
        (void)lq_endpoints_resolve_numeric(&entry->endpoints);
        lq_name_lookups_start_or_block(&entry->lookups, &entry->endpoints);
    }
    return entry;
}

static void refresh(struct entry *entry)
{
    if (lq_name_lookups_have_result(&entry->lookups)) {
        lq_name_lookups_collect(&entry->lookups, &entry->endpoints);
        entry->resolved_ms = lq_time_now_ms();
    } else if (entry->lookups.n_pending == 0 &&
               lq_time_now_ms() - entry->resolved_ms >= REFRESH_MS) {
        lq_name_lookups_start_or_block(&entry->lookups, &entry->endpoints);
    }
}

struct lq_host_lookup lq_host_cache_get(const char *host, uint64_t limit_ms)
{
    struct entry *entry = find_or_add(host);
    const struct lq_endpoints *known = &entry->endpoints;
    struct lq_host_lookup lookup = {.is_name = known->items[0].is_name};

    refresh(entry);
    if (known->addresses[0].len > 0) {
        lookup.n = known->n_addresses;
        lookup.addresses = known->addresses;
    } else if (known->addresses[0].is_missing) {
        lookup.error =
            known->items[0].has_timed_out ? LQ_ENDPOINTS_TIMED_OUT : "cannot resolve the host name";
    } else if (lq_time_now_ms() - entry->lookups.began_ms >= limit_ms) {
        lookup.is_late = true;
        lookup.error = "the DNS lookup timed out";
    } else {
        lookup.pause_ms = lq_name_lookups_pause_ms(&entry->lookups);
    }
    return lookup;
}

void lq_host_cache_await_any(const struct lq_endpoints *endpoints)
{
    for (;;) {
        uint64_t pause_ms = 0;
        bool has_address = false;

        for (size_t i = 0; i < endpoints->n; i++) {
            struct lq_host_lookup lookup =
                lq_host_cache_get(endpoints->items[i].host, LQ_RESOLVE_SOLE_MS);
            has_address = has_address || lookup.n > 0;
            pause_ms = lq_later(pause_ms, lookup.pause_ms);
        }
        if (has_address || pause_ms == 0) {
            return;
        }
        (void)poll(NULL, 0, (int)pause_ms);
    }
}
