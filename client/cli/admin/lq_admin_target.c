/* If the endpoints take precedence over the admin addresses, a command that only reads follows one
 * rule:
 *
 *   the admin port's server is           result
 *   shown to belong to the endpoints     used
 *   shown to be another                  refused
 *   undecided: no endpoint responds      used with a warning if it is likely to belong to them
 *
 * The last case keeps monitoring and backups going while the client ports are full or firewalled, or
 * their load balancer or name server is down. */
#include "lq_admin_target.h"

#include "lq_format.h"
#include "lq_host_cache.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_status_poll.h"
#include "lq_time.h"

#include <string.h>

#define PAUSE_MS 200

/* What to do with other clusters in a configured list that also has the right one. */
enum other_clusters { KEEP_OTHERS, SKIP_OTHERS };

static void add(struct lq_endpoints *admins, const char *address)
{
    admins->items[admins->n++] = lq_server_addresses_split(address);
}

/* Returns whether an address is on the host of an endpoint with the default port. Any other port
 * suggests that the host has several servers. */
static bool is_plausible(const struct lq_best_node_query *selector, const struct lq_source *source)
{
    struct lq_endpoint admin = lq_server_addresses_split(source->address);
    for (size_t i = 0; i < selector->endpoints.n; i++) {
        const struct lq_endpoint *endpoint = &selector->endpoints.items[i];
        if (strcmp(endpoint->host, admin.host) == 0 &&
            strcmp(endpoint->port, LQ_ENDPOINTS_PORT) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether a guessed address is wrong. A load balancer, or a node that keeps its admin port to
 * itself, must not be reported as a node that is down. */
static bool is_wrong_guess(const struct lq_best_node_query *selector,
                           const struct lq_source *source)
{
    if (!selector->is_guessing || source->matches_endpoints) {
        return false;
    }
    if (selector->loopback == LQ_SOURCE_ANSWERED) {
        return true; /* that node reports the members that are down */
    }
    if (source->was_pinged) {
        return source->has_missed_ping || source->state == LQ_SOURCE_FAILED;
    }
    return source->state == LQ_SOURCE_FOREIGN && !is_plausible(selector, source);
}

/* Returns whether one of the addresses has a server with at least `n_members` members. */
static bool has_server(const struct lq_endpoints *admins, size_t n_members)
{
    static struct lq_status_poll view;
    bool is_found = false;

    lq_status_poll_run(&view, admins);
    for (size_t i = 0; i < view.n; i++) {
        is_found =
            is_found || (view.nodes[i].json != NULL && view.nodes[i].status.n_members >= n_members);
    }
    lq_status_poll_done(&view);
    return is_found;
}

/* Fills the empty `admins` with the first of these that exists: the configured addresses, the
 * endpoints' hosts, and a member of a cluster on this machine. A lone server here is more likely
 * the one that the package started, and an endpoint that rejects our TLS settings is another. */
static void choose_undecided(const struct lq_best_node_query *selector, struct lq_endpoints *admins)
{
    for (size_t i = 0; i < selector->n; i++) {
        if (!selector->is_guessing || is_plausible(selector, &selector->items[i])) {
            add(admins, selector->items[i].address);
        }
    }
    if (selector->is_guessing && !has_server(admins, 0)) {
        admins->n = 0;
        add(admins, selector->cli->admin.text);
        admins->n = !selector->is_probe_denied && has_server(admins, 2) ? 1 : 0;
    }
}

/* Sets `admins` to the addresses to query. The message of a success is a warning, or empty. */
static struct lq_report_failure choose(struct lq_best_node_query *selector,
                                       enum other_clusters others, struct lq_endpoints *admins)
{
    struct lq_report_failure success = {.code = LQ_EXIT_OK};
    bool is_found = lq_best_node_query_match(selector);

    *admins = (struct lq_endpoints){0};
    for (size_t i = 0; i < selector->n; i++) { /* release 0.1.0 can show nothing */
        is_found = is_found || selector->items[i].state == LQ_SOURCE_UNSUPPORTED;
    }
    for (size_t i = 0; i < selector->n && is_found; i++) {
        const struct lq_source *source = &selector->items[i];
        if (others == SKIP_OTHERS && source->is_other_cluster && !selector->is_guessing) {
            lq_out_warn("warning: skipping the admin address %s, whose server is not in the "
                        "cluster at the endpoints %.300s. Remove it from %s",
                        source->address, selector->cli->endpoints.text,
                        selector->cli->admin.origin);
        } else if (!is_wrong_guess(selector, source)) {
            add(admins, source->address);
        }
    }
    if (!is_found && selector->loopback == LQ_SOURCE_UNSUPPORTED) {
        add(admins, selector->cli->admin.text);
        lq_format_append(success.message, sizeof success.message,
                         "using %s, which cannot confirm that it belongs to the endpoints",
                         selector->cli->admin.text);
    } else if (!is_found && selector->probe_error[0] != '\0') {
        char first[LQ_ENDPOINT_TEXT_MAX];
        choose_undecided(selector, admins);
        lq_endpoints_text(admins, 0, first, sizeof first);
        lq_format_append(success.message, sizeof success.message,
                         "no server responds at the endpoints %.300s (%s); using the admin address "
                         "%s%s unchecked",
                         selector->cli->endpoints.text, selector->probe_error, first,
                         admins->n > 1 ? " and others" : "");
    }
    return admins->n > 0 ? success : lq_report_explain(selector);
}

static struct lq_report_failure find(const struct lq_cli *cli, uint32_t wait_ms,
                                     enum other_clusters others, struct lq_endpoints *ret_admins)
{
    static struct lq_best_node_query selector;
    struct lq_report_failure failure = {.code = LQ_EXIT_USAGE};
    uint64_t until_ms = lq_time_now_ms() + wait_ms;

    if (!lq_server_addresses_endpoints_override(cli)) {
        failure.code = lq_server_addresses_admins(cli, ret_admins) ? LQ_EXIT_OK : LQ_EXIT_USAGE;
        return failure;
    }
    if (!lq_best_node_query_init(&selector, cli)) {
        return failure;
    }
    selector.lookup_ms = selector.is_guessing ? LQ_RESOLVE_SOLE_MS : LQ_RESOLVE_MS;
    do {
        failure = choose(&selector, others, ret_admins);
    } while (failure.code == LQ_EXIT_UNAVAILABLE && lq_fetch_pause(until_ms, PAUSE_MS));
    for (size_t i = 0; i < selector.n && failure.code != LQ_EXIT_OK; i++) {
        add(ret_admins, selector.items[i].address);
    }
    if (failure.code == LQ_EXIT_OK && failure.message[0] != '\0') {
        lq_out_warn("warning: %s", failure.message);
    }
    lq_best_node_query_done(&selector);
    return failure;
}

struct lq_report_failure lq_admin_target_find(const struct lq_cli *cli, uint32_t wait_ms,
                                              struct lq_endpoints *ret_admins)
{
    return find(cli, wait_ms, KEEP_OTHERS, ret_admins);
}

enum lq_exit lq_admin_target_to_read(const struct lq_cli *cli, uint32_t wait_ms,
                                     struct lq_endpoints *ret_admins)
{
    struct lq_report_failure failure = find(cli, wait_ms, SKIP_OTHERS, ret_admins);

    if (failure.result != NULL) {
        return lq_out_fail(cli, failure.result, failure.code, "%s", failure.message);
    }
    if (failure.code == LQ_EXIT_OK) {
        lq_host_cache_await_any(ret_admins);
    }
    return failure.code;
}

static bool may_be_other_cluster(struct lq_best_node_query *selector)
{
    if (lq_best_node_query_match(selector)) {
        return false;
    }
    for (size_t i = 0; i < selector->n; i++) {
        if (selector->items[i].has_missed_ping) {
            return true;
        }
    }
    return selector->has_late_lookup || (selector->probe_error[0] != '\0' &&
                                         lq_server_addresses_endpoints_override(selector->cli));
}

bool lq_admin_target_to_change(const struct lq_cli *cli, struct lq_endpoints *ret_admins)
{
    static struct lq_best_node_query selector;
    char why[LQ_FETCH_REASON_MAX];

    if (!lq_server_addresses_admins(cli, ret_admins)) {
        return false;
    }
    lq_host_cache_await_any(ret_admins);
    selector = (struct lq_best_node_query){.cli = cli, .lookup_ms = LQ_RESOLVE_OPTIONAL_MS};
    lq_best_node_query_set_admins(&selector, ret_admins);
    if (cli->endpoints.source != LQ_CLI_DEFAULT &&
        lq_endpoints_parse(&selector.endpoints, cli->endpoints.text, LQ_ENDPOINTS_PORT, why,
                           sizeof why) &&
        may_be_other_cluster(&selector)) {
        bool is_silent = selector.probe_error[0] != '\0';
        lq_out_warn(
            "warning: this command goes to %.300s, which is not among the servers "
            "responding at the endpoints %.300s%s%s%s, and may be another cluster. Its target is "
            "set by --admin or LOQUET_ADMIN",
            cli->admin.text, cli->endpoints.text, is_silent ? " (" : "", selector.probe_error,
            is_silent ? ")" : "");
    }
    lq_best_node_query_done(&selector);
    return true;
}
