#include "lq_fetch_lookup.h"

#include "lq_check.h"
#include "lq_mem.h"
#include "lq_name_lookup.h"
#include "lq_time.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

struct lq_fetch_lookup {
    struct lq_endpoints endpoints; /* only one */
    struct lq_name_lookups names;
};

/* Since 7.85, libcurl maps "localhost" and its subdomains to loopback, as not every resolver does. */
static bool is_built_in(const char *host)
{
    const char *dot = strrchr(host, '.');

    return strcasecmp(dot == NULL ? host : dot + 1, "localhost") == 0 &&
           curl_version_info(CURLVERSION_NOW)->version_num >= CURL_VERSION_BITS(7, 85, 0);
}

struct lq_fetch_lookup *lq_fetch_lookup_new(const char *address)
{
    struct lq_fetch_lookup *lookup = lq_calloc(1, sizeof *lookup);
    struct lq_endpoints *endpoints = &lookup->endpoints;

    if (!lq_endpoints_parse(endpoints, address, NULL, lookup->names.error,
                            sizeof lookup->names.error) ||
        endpoints->n != 1 || is_built_in(endpoints->items[0].host) ||
        lq_endpoints_resolve_numeric(endpoints) == 0) {
        lq_free(lookup);
        return NULL;
    }
    lq_name_lookups_start_or_block(&lookup->names, endpoints);
    return lookup;
}

uint64_t lq_fetch_lookup_age_ms(const struct lq_fetch_lookup *lookup)
{
    return lq_time_now_ms() - lookup->names.began_ms;
}

uint64_t lq_fetch_lookup_pause_ms(const struct lq_fetch_lookup *lookup)
{
    return lq_name_lookups_pause_ms(&lookup->names);
}

/* Returns a list with the one entry "HOST:PORT:ADDRESS,[ADDRESS]...". */
static struct curl_slist *list_addresses(const struct lq_endpoints *endpoints)
{
    char text[LQ_ENDPOINT_TEXT_MAX + LQ_ADDRESSES_MAX * (INET6_ADDRSTRLEN + sizeof ",[]")];
    struct curl_slist *list;

    lq_endpoints_text(endpoints, 0, text, sizeof text);
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const struct sockaddr_storage *address = &endpoints->addresses[i].socket_address;
        const void *v4 = &((const struct sockaddr_in *)address)->sin_addr;
        const void *v6 = &((const struct sockaddr_in6 *)address)->sin6_addr;
        bool is_v6 = address->ss_family == AF_INET6;
        char number[INET6_ADDRSTRLEN] = "";
        size_t len = strlen(text);

        (void)inet_ntop(address->ss_family, is_v6 ? v6 : v4, number, sizeof number);
        (void)snprintf(text + len, sizeof text - len, is_v6 ? "%c[%s]" : "%c%s", i == 0 ? ':' : ',',
                       number);
    }
    list = curl_slist_append(NULL, text);
    LQ_CHECK(list != NULL);
    return list;
}

bool lq_fetch_lookup_collect(struct lq_fetch_lookup *lookup, struct curl_slist **ret_addresses)
{
    lq_name_lookups_collect(&lookup->names, &lookup->endpoints);
    if (lookup->names.n_pending > 0) {
        return false;
    }
    *ret_addresses =
        lookup->endpoints.addresses[0].is_missing ? NULL : list_addresses(&lookup->endpoints);
    return true;
}

void lq_fetch_lookup_free(struct lq_fetch_lookup *lookup)
{
    if (lookup != NULL) {
        lq_name_lookups_done(&lookup->names);
        lq_free(lookup);
    }
}
