/* Resolves the host of an admin request for libcurl. Before version 7.87, libcurl cannot abandon a
 * lookup of its own, so a resolver that hangs would hold up the other requests and the exit. */
#ifndef LQ_FETCH_LOOKUP_H
#define LQ_FETCH_LOOKUP_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

struct lq_fetch_lookup;

/* Starts to resolve "HOST:PORT". Returns NULL if libcurl needs no name server for that address. */
struct lq_fetch_lookup *lq_fetch_lookup_new(const char *address);

/* Returns the time since the lookup began. */
uint64_t lq_fetch_lookup_age_ms(const struct lq_fetch_lookup *lookup);

/* Returns how long to wait before the next lq_fetch_lookup_collect. */
uint64_t lq_fetch_lookup_pause_ms(const struct lq_fetch_lookup *lookup);

/* Returns false while the lookup is in progress. Otherwise sets `ret_addresses` to a list for
 * CURLOPT_RESOLVE, which the caller frees, or to NULL if the host has no address. */
bool lq_fetch_lookup_collect(struct lq_fetch_lookup *lookup, struct curl_slist **ret_addresses);

/* Frees `lookup`, which may be NULL, without waiting for the resolver. */
void lq_fetch_lookup_free(struct lq_fetch_lookup *lookup);

#endif
