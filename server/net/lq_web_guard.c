#include "lq_web_guard.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

/* Extracts the host from "HOST", "HOST:PORT", "[IPV6]" or "[IPV6]:PORT". */
static bool parse_host(const char *header, char ret_host[LQ_HOST_MAX + 1], bool *ret_is_bracketed)
{
    bool is_bracketed = header[0] == '[';
    const char *host = header + is_bracketed;
    size_t len = strcspn(host, is_bracketed ? "]" : ":");
    const char *rest = host + len;
    if (len == 0 || len > LQ_HOST_MAX || (is_bracketed && *rest++ != ']')) {
        return false;
    }
    if (*rest != '\0' && (*rest != ':' || strspn(rest + 1, "0123456789") != strlen(rest + 1))) {
        return false;
    }
    memcpy(ret_host, host, len);
    ret_host[len] = '\0';
    *ret_is_bracketed = is_bracketed;
    return true;
}

static bool is_ip(int family, const char *host)
{
    uint8_t address[sizeof(struct in6_addr)];
    return inet_pton(family, host, address) == 1;
}

bool lq_web_host_is_known(const char *header, const char *own, const struct lq_members *members)
{
    char host[LQ_HOST_MAX + 1];
    bool is_bracketed;
    struct lq_address address;
    if (header == NULL) {
        return true; /* not a DNS rebinding attack, because browsers always send the header */
    }
    if (!parse_host(header, host, &is_bracketed)) {
        return false;
    }
    if (is_bracketed) {
        return is_ip(AF_INET6, host);
    }
    if (is_ip(AF_INET, host) || strcasecmp(host, "localhost") == 0 || strcasecmp(host, own) == 0) {
        return true;
    }
    for (size_t i = 0; i < members->n; i++) {
        if (lq_address_parse(members->items[i].address, &address) &&
            strcasecmp(host, address.host) == 0) {
            return true;
        }
    }
    return false;
}

bool lq_web_host_is_machine(const char *header, const char *machine)
{
    char host[LQ_HOST_MAX + 1];
    bool is_bracketed;
    size_t label_len = strcspn(machine, ".");
    if (label_len == 0 || !parse_host(header, host, &is_bracketed) ||
        strncasecmp(host, machine, label_len) != 0) {
        return false;
    }
    return host[label_len] == '\0' || strcasecmp(host + label_len, machine + label_len) == 0 ||
           strcasecmp(host + label_len, ".local") == 0;
}

bool lq_web_host_is_listed(const char *header, const char *list)
{
    char host[LQ_HOST_MAX + 1];
    bool is_bracketed;
    if (!parse_host(header, host, &is_bracketed)) {
        return false;
    }
    for (list += strspn(list, ", "); *list != '\0'; list += strspn(list, ", ")) {
        size_t len = strcspn(list, ", ");
        if (len == strlen(host) && strncasecmp(list, host, len) == 0) {
            return true;
        }
        list += len;
    }
    return false;
}

bool lq_web_is_json(const char *content_type)
{
    static const char wanted[] = "application/json";
    const char *rest;
    if (content_type == NULL || strncasecmp(content_type, wanted, strlen(wanted)) != 0) {
        return false;
    }
    rest = content_type + strlen(wanted);
    rest += strspn(rest, " \t");
    return *rest == '\0' || *rest == ';';
}
