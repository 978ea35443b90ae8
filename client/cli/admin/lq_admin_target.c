#include "lq_admin_target.h"

#include "lq_check.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_status_poll.h"
#include "lq_time.h"

#include <string.h>

#define PAUSE_MS 200

static struct lq_endpoint endpoint_of(const char *address)
{
    struct lq_endpoints one;
    char why[LQ_FETCH_REASON_MAX];
    LQ_CHECK(lq_endpoints_parse(&one, address, NULL, why, sizeof why));
    return one.items[0];
}

static void add(struct lq_endpoints *admins, const char *address)
{
    admins->items[admins->n++] = endpoint_of(address);
}

static bool has_missed_ping(const struct lq_source *source)
{
    return json_is_false(json_object_get(source->call.json, "seen"));
}

/* Returns whether an address is on the host of an endpoint with the default port. Any other port
 * suggests that the host has several servers. */
static bool is_plausible(const struct lq_best_node_query *selector, const struct lq_source *source)
{
    struct lq_endpoint admin = endpoint_of(source->address);
    for (size_t i = 0; i < selector->endpoints.n; i++) {
        const struct lq_endpoint *endpoint = &selector->endpoints.items[i];
        if (strcmp(endpoint->host, admin.host) == 0 &&
            strcmp(endpoint->port, LQ_ENDPOINTS_PORT) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether a guessed address is wrong. A node that serves clients but keeps its admin port
 * to itself must not be reported as down. */
static bool is_wrong_guess(const struct lq_best_node_query *selector,
                           const struct lq_source *source)
{
    if (!selector->is_guessing || source->matches_endpoints) {
        return false;
    }
    if (!source->was_pinged) {
        return source->state == LQ_SOURCE_FOREIGN && !is_plausible(selector, source);
    }
    return has_missed_ping(source) || source->state == LQ_SOURCE_FAILED ||
           selector->loopback == LQ_SOURCE_ANSWERED;
}

/* No ping passes a client port that is full or firewalled, but monitoring and backups must go on.
 * Adds the plausible addresses to the empty `admins`, if one of them responds. */
static void choose_unchecked(const struct lq_best_node_query *selector, struct lq_endpoints *admins)
{
    static struct lq_status_poll view;
    for (size_t i = 0; i < selector->n; i++) {
        if (is_plausible(selector, &selector->items[i])) {
            add(admins, selector->items[i].address);
        }
    }
    lq_status_poll_run(&view, admins);
    if (view.health.n_answered == 0) {
        admins->n = 0;
    } else {
        lq_out_warn("warning: no server responds at the endpoints %.300s (%s); using the admin "
                    "ports on their hosts unchecked",
                    selector->cli->endpoints.text, selector->probe_error);
    }
    lq_status_poll_done(&view);
}

/* Sets `admins` to the addresses to query, which may be none. Release 0.1.0 cannot confirm a ping,
 * so its nodes are accepted unchecked. */
static void choose(struct lq_best_node_query *selector, struct lq_endpoints *admins)
{
    bool is_found = lq_best_node_query_match(selector);
    *admins = (struct lq_endpoints){0};
    for (size_t i = 0; i < selector->n; i++) {
        is_found = is_found || selector->items[i].state == LQ_SOURCE_UNSUPPORTED;
    }
    for (size_t i = 0; i < selector->n && is_found; i++) {
        if (!is_wrong_guess(selector, &selector->items[i])) {
            add(admins, selector->items[i].address);
        }
    }
    if (!is_found && selector->loopback == LQ_SOURCE_UNSUPPORTED) {
        lq_out_warn("using %s, which cannot confirm that it belongs to the endpoints",
                    selector->cli->admin.text);
        add(admins, selector->cli->admin.text);
    } else if (!is_found && selector->probe_error[0] != '\0') {
        choose_unchecked(selector, admins);
    }
}

struct lq_report_failure lq_admin_target_find(const struct lq_cli *cli, uint32_t wait_ms,
                                              struct lq_endpoints *ret_admins)
{
    static struct lq_best_node_query selector;
    struct lq_report_failure failure = {.code = LQ_EXIT_USAGE};
    uint64_t until_ms = lq_time_now_ms() + wait_ms;

    if (!lq_server_addresses_endpoints_override(cli)) {
        failure.code = lq_server_addresses_admins(cli, ret_admins) ? LQ_EXIT_OK : LQ_EXIT_USAGE;
    } else if (lq_best_node_query_init(&selector, cli)) {
        do {
            choose(&selector, ret_admins);
            failure = ret_admins->n > 0 ? (struct lq_report_failure){.code = LQ_EXIT_OK}
                                        : lq_report_explain(&selector);
        } while (failure.code == LQ_EXIT_UNAVAILABLE && lq_fetch_pause(until_ms, PAUSE_MS));
        for (size_t i = 0; i < selector.n && failure.code != LQ_EXIT_OK; i++) {
            add(ret_admins, selector.items[i].address);
        }
        lq_best_node_query_done(&selector);
    }
    return failure;
}

enum lq_exit lq_admin_target_to_read(const struct lq_cli *cli, uint32_t wait_ms,
                                     struct lq_endpoints *ret_admins)
{
    struct lq_report_failure failure = lq_admin_target_find(cli, wait_ms, ret_admins);
    return failure.result == NULL
               ? failure.code
               : lq_out_fail(cli, failure.result, failure.code, "%s", failure.message);
}

static bool may_be_other_cluster(struct lq_best_node_query *selector)
{
    if (lq_best_node_query_match(selector)) {
        return false;
    }
    for (size_t i = 0; i < selector->n; i++) {
        if (has_missed_ping(&selector->items[i])) {
            return true;
        }
    }
    return selector->probe_error[0] != '\0' &&
           lq_server_addresses_endpoints_override(selector->cli);
}

bool lq_admin_target_to_change(const struct lq_cli *cli, struct lq_endpoints *ret_admins)
{
    static struct lq_best_node_query selector;
    char why[LQ_FETCH_REASON_MAX];

    if (!lq_server_addresses_admins(cli, ret_admins)) {
        return false;
    }
    selector = (struct lq_best_node_query){.cli = cli};
    lq_best_node_query_set_admins(&selector, ret_admins);
    if (cli->endpoints.source != LQ_CLI_DEFAULT &&
        lq_endpoints_parse(&selector.endpoints, cli->endpoints.text, LQ_ENDPOINTS_PORT, why,
                           sizeof why) &&
        may_be_other_cluster(&selector)) {
        lq_out_warn("warning: this command goes to %.300s, which is not among the servers "
                    "responding at the endpoints %.300s, and may be another cluster. Its target is "
                    "set by --admin or LOQUET_ADMIN",
                    cli->admin.text, cli->endpoints.text);
    }
    lq_best_node_query_done(&selector);
    return true;
}
