/* Determines the client endpoints and admin addresses that the CLI connects to. */
#include "lq_server_addresses.h"

#include "lq_check.h"
#include "lq_cli_tls.h"
#include "lq_mem.h"
#include "lq_output.h"
#include "lq_safe_text.h"

#include <string.h>

#define HTTPS     "https://"
#define ERROR_MAX 256

/* Returns false if `host` contains characters that are special in a URL, since it becomes part of
 * one. */
static bool is_plain(const char *host)
{
    return host[strcspn(host, "/?#@%\\\"<>")] == '\0' && !lq_text_has_blank(host);
}

static bool check_hosts(const struct lq_cli *cli, const char *origin,
                        const struct lq_endpoints *admins)
{
    char hint[LQ_TEXT_HINT_MAX];
    for (size_t i = 0; i < admins->n; i++) {
        if (!is_plain(admins->items[i].host)) {
            lq_text_non_ascii_hint(hint, sizeof hint, admins->items[i].host);
            (void)lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "%s: invalid host name '%.80s'%s",
                              origin, admins->items[i].host, hint);
            return false;
        }
    }
    return true;
}

/* Parses the admin address list. An "https://" prefix is accepted only if TLS is enabled. */
static bool parse_admins(const char *text, struct lq_endpoints *ret_admins, char ret_why[ERROR_MAX])
{
    char *copy = lq_malloc(strlen(text) + 1), *scheme;
    bool is_read = false;

    memcpy(copy, text, strlen(text) + 1);
    while ((scheme = strcasestr(copy, HTTPS)) != NULL && lq_cli_tls_is_on()) {
        memset(scheme, ' ', strlen(HTTPS));
    }
    if (scheme != NULL) {
        (void)snprintf(ret_why, ERROR_MAX, HTTPS " does not enable TLS: use --ca or --cert");
    } else {
        is_read = lq_endpoints_parse(ret_admins, copy, LQ_CLI_ADMIN_PORT, ret_why, ERROR_MAX);
    }
    lq_free(copy);
    return is_read;
}

bool lq_server_addresses_admins(const struct lq_cli *cli, struct lq_endpoints *ret_admins)
{
    const char *origin = cli->admin.origin, *text = cli->admin.text;
    char why[ERROR_MAX], hint[LQ_TEXT_HINT_MAX];

    if (!lq_cli_tls_init(cli)) {
        return false;
    }
    if (!parse_admins(text, ret_admins, why)) {
        lq_text_non_ascii_hint(hint, sizeof hint, text);
        (void)lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "%s: %s%s", origin, why, hint);
        return false;
    }
    return check_hosts(cli, origin, ret_admins);
}

struct lq_endpoint lq_server_addresses_split(const char *address)
{
    struct lq_endpoints one;
    char why[ERROR_MAX];

    LQ_CHECK(lq_endpoints_parse(&one, address, NULL, why, sizeof why));
    return one.items[0];
}

bool lq_server_addresses_endpoints_override(const struct lq_cli *cli)
{
    return cli->endpoints.source == LQ_CLI_OPTION || cli->endpoints.source > cli->admin.source;
}

static void add_host(struct lq_endpoints *admins, const struct lq_endpoint *endpoint)
{
    for (size_t i = 0; i < admins->n; i++) {
        if (strcmp(admins->items[i].host, endpoint->host) == 0) {
            return;
        }
    }
    admins->items[admins->n] = *endpoint;
    memcpy(admins->items[admins->n++].port, LQ_CLI_ADMIN_PORT, sizeof LQ_CLI_ADMIN_PORT);
}

bool lq_server_addresses_both(const struct lq_cli *cli, struct lq_endpoints *ret_endpoints,
                              struct lq_endpoints *ret_admins)
{
    char why[ERROR_MAX];

    if (!lq_endpoints_parse(ret_endpoints, cli->endpoints.text, LQ_ENDPOINTS_PORT, why,
                            sizeof why)) {
        (void)lq_server_addresses_fail(cli, LOQUET_INVALID, why);
        return false;
    }
    if (cli->admin.source != LQ_CLI_DEFAULT) {
        return lq_server_addresses_admins(cli, ret_admins);
    }
    *ret_admins = (struct lq_endpoints){0};
    for (size_t i = 0; i < ret_endpoints->n; i++) {
        add_host(ret_admins, &ret_endpoints->items[i]);
    }
    return check_hosts(cli, "the endpoints", ret_admins) && lq_cli_tls_init(cli);
}

enum lq_exit lq_server_addresses_fail(const struct lq_cli *cli, enum loquet_result result,
                                      const char *why)
{
    const char *origin = cli->endpoints.origin;
    char hint[LQ_TEXT_HINT_MAX];
    lq_text_non_ascii_hint(hint, sizeof hint, cli->endpoints.text);
    if (result == LOQUET_INVALID) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "%s: %s%s", origin, why, hint);
    }
    return lq_out_fail(cli, "closed", LQ_EXIT_UNAVAILABLE,
                       "%s%s. Check the name in %s, and the name servers", why, hint, origin);
}
