/* Parses and resolves endpoint lists of the form "HOST:PORT[,HOST:PORT...]". */
#ifndef LQ_ENDPOINTS_H
#define LQ_ENDPOINTS_H

#include "lq_client_limits.h"

#include <netdb.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

struct lq_endpoint {
    char host[LQ_HOST_MAX + 1];
    char port[6];
    bool is_name;       /* the host needs a DNS lookup; set by lq_endpoints_resolve_numeric */
    bool has_timed_out; /* the latest lookup got no usable response from a name server */
};

struct lq_endpoint_address {
    struct sockaddr_storage socket_address;
    socklen_t len;   /* 0 if no address is known */
    bool is_missing; /* the DNS lookup failed; false while it is still pending */
    size_t endpoint; /* index of the endpoint that this address belongs to */
};

struct lq_endpoints {
    size_t n, n_addresses;
    struct lq_endpoint items[LQ_ENDPOINTS_MAX];
    struct lq_endpoint_address addresses[LQ_ADDRESSES_MAX];
};

/* The default server port. */
#define LQ_ENDPOINTS_PORT "7311"

/* Parses an endpoint list without resolving it. Commas and whitespace separate endpoints, extra
 * separators are ignored, and "http://HOST:PORT/" means HOST:PORT. A missing port defaults to
 * `default_port`, or is an error if that is NULL. On failure, returns false, writes a message to
 * `ret_error`, and leaves `ret_endpoints` undefined. */
bool lq_endpoints_parse(struct lq_endpoints *ret_endpoints, const char *text,
                        const char *default_port, char *ret_error, size_t error_cap);

/* Returns whether some endpoints differ in their host, as it is written, or in their port. */
bool lq_endpoints_are_several(const struct lq_endpoints *endpoints);

/* Resolves the hosts, blocking for as long as the system resolver does. If no host has an address,
 * returns false and writes the reason to `ret_error`. */
bool lq_endpoints_resolve(struct lq_endpoints *endpoints, char *ret_error, size_t error_cap);

/* Resolves only numeric addresses, and so never blocks. Each host name gets one address of length
 * 0. Returns the number of host names. */
size_t lq_endpoints_resolve_numeric(struct lq_endpoints *endpoints);

/* Copies the addresses of endpoint `i` from the previous list `old`. Call this if the endpoint's
 * new DNS lookup has failed. If `old` has no address for the endpoint either, sets `is_missing`. */
void lq_endpoints_add_old(struct lq_endpoints *endpoints, size_t i, const struct lq_endpoints *old);

/* Replaces the addresses of endpoint `i` with the result of a DNS lookup. If `found` is NULL, the
 * lookup has failed, and the endpoint keeps its addresses. */
void lq_endpoints_update(struct lq_endpoints *endpoints, size_t i, const struct addrinfo *found);

/* The text for EAI_AGAIN, which the resolver returns for both causes. */
#define LQ_ENDPOINTS_TIMED_OUT "the DNS lookup timed out, or the name server failed"

/* Writes the message for a lookup of `host` for which getaddrinfo returned `code`. */
void lq_endpoints_lookup_error(const char *host, int code, char *ret_text, size_t cap);

/* Appends a hint to the message of a failed connect if one of the `n` hosts looks like a port.
 * Resolvers take such a number for an IPv4 address, and "0" even works, so it is not refused. */
void lq_endpoints_add_hint(const struct lq_endpoint *items, size_t n, char *text, size_t cap);

/* Returns the index of an address in the list, or SIZE_MAX. */
size_t lq_endpoints_find(const struct lq_endpoints *endpoints,
                         const struct lq_endpoint_address *address);

/* Returns whether both lists have the same addresses. Order is ignored, because DNS servers often
 * rotate their records. */
bool lq_endpoints_are_same(const struct lq_endpoints *one, const struct lq_endpoints *other);

/* Formats endpoint `i` as "HOST:PORT". */
void lq_endpoints_text(const struct lq_endpoints *endpoints, size_t i, char *ret_text, size_t cap);

#endif
