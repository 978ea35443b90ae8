#include "lq_endpoints.h"

#include <netdb.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Any number of these characters may separate or surround endpoints, because lists are often
 * assembled by scripts or read from files with CRLF line endings. */
#define SEPARATORS ", \t\r\n"

static bool copy_port(struct lq_endpoint *endpoint, const char *port, size_t len)
{
    unsigned long value;
    if (len < 1 || len > 5 || strspn(port, "0123456789") < len) {
        return false;
    }
    memcpy(endpoint->port, port, len);
    endpoint->port[len] = '\0';
    value = strtoul(endpoint->port, NULL, 10);
    return value >= 1 && value <= 65535;
}

/* Returns whether a byte is allowed in a host name or address. */
static bool is_host_char(unsigned char c)
{
    return c > ' ' && c != 0x7F && strchr("[]/@\\\"'", c) == NULL;
}

static bool copy_host(struct lq_endpoint *endpoint, const char *host, size_t len)
{
    if (len < 1 || len > LQ_HOST_MAX) {
        return false;
    }
    for (size_t i = 0; i < len; i++) {
        if (!is_host_char((unsigned char)host[i])) {
            return false;
        }
    }
    memcpy(endpoint->host, host, len);
    endpoint->host[len] = '\0';
    endpoint->is_name = false;
    return true;
}

/* Strips a leading "http://" or "tcp://" and a trailing "/", because endpoints are often copied
 * from URLs. */
static void strip_url(const char **text, size_t *len)
{
    static const char *const schemes[] = {"http://", "tcp://"};
    for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++) {
        size_t scheme_len = strlen(schemes[i]);
        if (*len > scheme_len && strncasecmp(*text, schemes[i], scheme_len) == 0) {
            *text += scheme_len;
            *len -= scheme_len;
            *len -= (*text)[*len - 1] == '/';
            return;
        }
    }
    *len -= *len > 1 && (*text)[*len - 1] == '/';
}

/* Parses one "HOST", "HOST:PORT", "[IPV6]" or "[IPV6]:PORT". Returns an error message, or NULL on
 * success. */
static const char *parse_one(struct lq_endpoint *endpoint, const char *text, size_t len,
                             const char *default_port)
{
    const char *host = text, *rest, *end = text + len;
    size_t host_len;

    if (memchr(text, '"', len) != NULL || memchr(text, '\'', len) != NULL) {
        return "unexpected quotes; expected HOST:PORT";
    }
    if (memchr(text, ';', len) != NULL) {
        return "separate endpoints with commas, as in HOST:PORT,HOST:PORT";
    }
    if (memmem(text, len, "://", 3) != NULL) {
        return "unsupported URL scheme; expected HOST:PORT (set ca or cert to enable TLS)";
    }
    if (len > 0 && text[0] == '[') {
        rest = memchr(text, ']', len);
        if (rest == NULL) {
            return "missing ']' after the IPv6 address";
        }
        host = text + 1;
        host_len = (size_t)(rest - host);
        rest++;
    } else {
        rest = memchr(text, ':', len);
        rest = rest == NULL ? end : rest;
        host_len = (size_t)(rest - host);
        if (rest < end && memchr(rest + 1, ':', (size_t)(end - rest - 1)) != NULL) {
            return "put an IPv6 address in brackets, as in [::1]:7311";
        }
    }
    if (!copy_host(endpoint, host, host_len)) {
        return "missing or invalid host; expected HOST:PORT";
    }
    if (rest == end && default_port != NULL) {
        (void)snprintf(endpoint->port, sizeof endpoint->port, "%s", default_port);
        return NULL;
    }
    if (rest == end) {
        return "the port is missing; expected HOST:PORT";
    }
    if (*rest != ':' || !copy_port(endpoint, rest + 1, (size_t)(end - rest - 1))) {
        return "the port must be a number from 1 to 65535; expected HOST:PORT";
    }
    return NULL;
}

/* Omits what precedes an '@', because a URL may contain a password. */
static void describe(char *ret_error, size_t cap, const char *text, size_t len, const char *problem)
{
    const char *sign = memrchr(text, '@', len), *shown = sign == NULL ? text : sign;

    len -= (size_t)(shown - text);
    (void)snprintf(ret_error, cap, "endpoint '%s%.*s': %s", sign == NULL ? "" : "...",
                   len < 80 ? (int)len : 80, shown, problem);
}

bool lq_endpoints_parse(struct lq_endpoints *ret_endpoints, const char *text,
                        const char *default_port, char *ret_error, size_t error_cap)
{
    const char *at = text;

    ret_endpoints->n = ret_endpoints->n_addresses = 0;
    if (text == NULL) {
        (void)snprintf(ret_error, error_cap, "no endpoints were set");
        return false;
    }
    at += strspn(at, SEPARATORS);
    if (*at == '\0') {
        (void)snprintf(ret_error, error_cap, "the endpoint list is empty; expected HOST:PORT");
        return false;
    }
    while (*at != '\0') {
        size_t len = strcspn(at, SEPARATORS), given_len = len;
        const char *given = at, *problem;
        if (ret_endpoints->n == LQ_ENDPOINTS_MAX) {
            (void)snprintf(ret_error, error_cap, "more than %d endpoints", LQ_ENDPOINTS_MAX);
            return false;
        }
        at += len + strspn(at + len, SEPARATORS);
        strip_url(&given, &given_len);
        problem =
            parse_one(&ret_endpoints->items[ret_endpoints->n], given, given_len, default_port);
        if (problem != NULL) {
            describe(ret_error, error_cap, given, given_len, problem);
            return false;
        }
        ret_endpoints->n++;
    }
    return true;
}

bool lq_endpoints_are_several(const struct lq_endpoints *endpoints)
{
    const struct lq_endpoint *first = &endpoints->items[0];

    for (size_t i = 1; i < endpoints->n; i++) {
        const struct lq_endpoint *other = &endpoints->items[i];
        if (strcmp(other->host, first->host) != 0 ||
            strtoul(other->port, NULL, 10) != strtoul(first->port, NULL, 10)) {
            return true;
        }
    }
    return false;
}

/* Returns how many addresses endpoint `i` may add to the list. One slot stays free for each
 * endpoint after it. */
static size_t room_for(const struct lq_endpoints *endpoints, size_t i)
{
    return LQ_ADDRESSES_MAX - endpoints->n_addresses - (endpoints->n - 1 - i);
}

/* Adds the addresses found for endpoint `i`, leaving room for at least one address per later
 * endpoint. Call this in endpoint order, starting with `n_addresses` set to 0. */
static void add_found(struct lq_endpoints *endpoints, size_t i, const struct addrinfo *found)
{
    size_t room = room_for(endpoints, i);

    for (; found != NULL && room > 0; found = found->ai_next, room--) {
        struct lq_endpoint_address *address = &endpoints->addresses[endpoints->n_addresses++];
        memcpy(&address->socket_address, found->ai_addr, found->ai_addrlen);
        address->len = found->ai_addrlen;
        address->is_missing = false;
        address->endpoint = i;
    }
}

static void copy_addresses(struct lq_endpoints *endpoints, size_t i, const struct lq_endpoints *old)
{
    size_t room = room_for(endpoints, i);

    for (size_t j = 0; j < old->n_addresses && room > 0; j++) {
        if (old->addresses[j].endpoint == i) {
            endpoints->addresses[endpoints->n_addresses++] = old->addresses[j];
            room--;
        }
    }
}

void lq_endpoints_add_old(struct lq_endpoints *endpoints, size_t i, const struct lq_endpoints *old)
{
    size_t first = endpoints->n_addresses;

    copy_addresses(endpoints, i, old);
    for (size_t j = first; j < endpoints->n_addresses; j++) {
        endpoints->addresses[j].is_missing = endpoints->addresses[j].len == 0;
    }
}

/* Resolves one endpoint. Returns the result of getaddrinfo. */
static int resolve_one(struct lq_endpoints *endpoints, size_t i, int flags)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
    struct addrinfo *found = NULL;
    int code = getaddrinfo(endpoints->items[i].host, endpoints->items[i].port, &hints, &found);

    if (code == 0) {
        add_found(endpoints, i, found);
        freeaddrinfo(found);
    }
    return code;
}

size_t lq_endpoints_resolve_numeric(struct lq_endpoints *endpoints)
{
    size_t n_names = 0;

    endpoints->n_addresses = 0;
    for (size_t i = 0; i < endpoints->n; i++) {
        endpoints->items[i].is_name = resolve_one(endpoints, i, AI_NUMERICHOST) != 0;
        endpoints->items[i].has_timed_out = false;
        if (endpoints->items[i].is_name) {
            endpoints->addresses[endpoints->n_addresses++] =
                (struct lq_endpoint_address){.endpoint = i};
            n_names++;
        }
    }
    return n_names;
}

void lq_endpoints_lookup_error(const char *host, int code, char *ret_text, size_t cap)
{
    (void)snprintf(ret_text, cap, "no address for host '%.80s': %s", host,
                   code == EAI_AGAIN ? LQ_ENDPOINTS_TIMED_OUT : gai_strerror(code));
}

void lq_endpoints_add_hint(const struct lq_endpoint *items, size_t n, char *text, size_t cap)
{
    size_t len = strlen(text);

    for (size_t i = 0; i < n; i++) {
        struct lq_endpoint meant;
        if (copy_port(&meant, items[i].host, strlen(items[i].host))) {
            (void)snprintf(text + len, cap - len,
                           "; '%s' was taken as a host: for a port, write HOST:%s", meant.port,
                           meant.port);
            return;
        }
    }
}

bool lq_endpoints_resolve(struct lq_endpoints *endpoints, char *ret_error, size_t error_cap)
{
    const struct lq_endpoints old = *endpoints;

    endpoints->n_addresses = 0;
    for (size_t i = 0; i < endpoints->n; i++) {
        int code = resolve_one(endpoints, i, 0);
        endpoints->items[i].has_timed_out = code == EAI_AGAIN;
        if (code != 0) {
            lq_endpoints_add_old(endpoints, i, &old);
            lq_endpoints_lookup_error(endpoints->items[i].host, code, ret_error, error_cap);
        }
    }
    return endpoints->n_addresses > 0;
}

void lq_endpoints_update(struct lq_endpoints *endpoints, size_t i, const struct addrinfo *found)
{
    const struct lq_endpoints old = *endpoints;

    endpoints->n_addresses = 0;
    for (size_t j = 0; j < endpoints->n; j++) {
        if (j != i) {
            copy_addresses(endpoints, j, &old);
        } else if (found != NULL) {
            add_found(endpoints, i, found);
        } else {
            lq_endpoints_add_old(endpoints, i, &old);
        }
    }
}

size_t lq_endpoints_find(const struct lq_endpoints *endpoints,
                         const struct lq_endpoint_address *address)
{
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const struct lq_endpoint_address *other = &endpoints->addresses[i];
        if (other->endpoint == address->endpoint && other->len == address->len &&
            other->is_missing == address->is_missing &&
            memcmp(&other->socket_address, &address->socket_address, address->len) == 0) {
            return i;
        }
    }
    return SIZE_MAX;
}

bool lq_endpoints_are_same(const struct lq_endpoints *one, const struct lq_endpoints *other)
{
    if (one->n_addresses != other->n_addresses) {
        return false;
    }
    for (size_t i = 0; i < one->n_addresses; i++) {
        if (lq_endpoints_find(other, &one->addresses[i]) == SIZE_MAX ||
            lq_endpoints_find(one, &other->addresses[i]) == SIZE_MAX) {
            return false;
        }
    }
    return true;
}

void lq_endpoints_text(const struct lq_endpoints *endpoints, size_t i, char *ret_text, size_t cap)
{
    const struct lq_endpoint *endpoint = &endpoints->items[i];
    bool ipv6 = strchr(endpoint->host, ':') != NULL;
    (void)snprintf(ret_text, cap, "%s%s%s:%s", ipv6 ? "[" : "", endpoint->host, ipv6 ? "]" : "",
                   endpoint->port);
}
