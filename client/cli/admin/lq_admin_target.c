/* Carries out the decisions of lq_admin_choice.h, and words their warnings. */
#include "lq_admin_target.h"

#include "lq_admin_evidence.h"
#include "lq_format.h"
#include "lq_host_cache.h"
#include "lq_output.h"
#include "lq_server_addresses.h"
#include "lq_time.h"

#define PAUSE_MS 200

/* A process runs one command, and so has one target. */
static struct lq_sources sources;
static bool is_unchecked;

static void add(struct lq_endpoints *admins, const char *address)
{
    admins->items[admins->n++] = lq_server_addresses_split(address);
}

/* Asks whether one of the addresses has a server with at least `n_members` members. */
static enum lq_admin_fact has_server(const struct lq_endpoints *admins, size_t n_members)
{
    struct lq_fetch_call calls[LQ_ENDPOINTS_MAX] = {0};
    enum lq_admin_fact fact = LQ_FACT_NO;

    lq_fetch_perform(admins, 0, "/v1/status", calls, admins->n);
    for (size_t i = 0; i < admins->n; i++) {
        struct lq_reply_status status;
        if (calls[i].status == 200 && lq_reply_status(calls[i].json, &status) &&
            status.n_members >= n_members) {
            fact = LQ_FACT_YES;
        }
        lq_fetch_done(&calls[i]);
    }
    return fact;
}

static void list(const struct lq_admin_choice *choice, struct lq_endpoints *admins)
{
    const struct lq_cli *cli = sources.cli;

    *admins = (struct lq_endpoints){0};
    if (choice->uses_loopback) {
        add(admins, cli->admin.text);
    }
    for (size_t i = 0; i < sources.n; i++) {
        if (choice->ports[i] >= LQ_USE_YES || choice->outcome == LQ_CHOICE_REFUSE) {
            add(admins, sources.items[i].address);
        } else if (choice->ports[i] == LQ_USE_NO_AND_WARN) {
            lq_out_warn("warning: skipping the admin address %s, whose server is not in the "
                        "cluster at the endpoints %.300s. Remove it from %s",
                        sources.items[i].address, cli->endpoints.text, cli->admin.origin);
        }
    }
}

/* Sets `admins` to the addresses to use or, after a refusal, to those that were tried. */
static enum lq_admin_outcome choose(enum lq_admin_group group, struct lq_endpoints *admins)
{
    lq_admin_evidence_gather(&sources);
    for (struct lq_admin_evidence evidence = lq_admin_evidence_of(&sources);;) {
        struct lq_admin_choice choice = lq_admin_choose(group, &evidence);
        list(&choice, admins);
        if (choice.outcome == LQ_CHOICE_NEEDS_LIKELY_SERVER) {
            evidence.has_likely_server = has_server(admins, 0);
        } else if (choice.outcome == LQ_CHOICE_NEEDS_LOCAL_CLUSTER) {
            evidence.has_local_cluster = has_server(admins, 2);
        } else {
            return choice.outcome;
        }
    }
}

static void warn_unchecked(const struct lq_endpoints *admins, struct lq_report_failure *result)
{
    char first[LQ_ENDPOINT_TEXT_MAX];

    lq_endpoints_text(admins, 0, first, sizeof first);
    if (sources.evidence.ping == LQ_PING_ANSWERED) {
        lq_format_append(result->message, sizeof result->message,
                         "using %s, which cannot confirm that it belongs to the endpoints", first);
    } else {
        lq_format_append(result->message, sizeof result->message,
                         "no server responds at the endpoints %.300s (%s); using the admin address "
                         "%s%s unchecked",
                         sources.cli->endpoints.text, sources.probe_error, first,
                         admins->n > 1 ? " and others" : "");
    }
    lq_out_warn("warning: %s", result->message);
}

struct lq_report_failure lq_admin_target_find(const struct lq_cli *cli, enum lq_admin_group group,
                                              uint32_t wait_ms, struct lq_endpoints *ret_admins)
{
    struct lq_report_failure result = {.code = LQ_EXIT_USAGE};
    uint64_t until_ms = lq_time_now_ms() + wait_ms;
    enum lq_admin_outcome outcome;

    if (!lq_server_addresses_endpoints_override(cli)) {
        result.code = lq_server_addresses_admins(cli, ret_admins) ? LQ_EXIT_OK : LQ_EXIT_USAGE;
        return result;
    }
    if (!lq_sources_init(&sources, cli)) {
        return result;
    }
    sources.lookup_ms = sources.evidence.is_guessing ? LQ_RESOLVE_SOLE_MS : LQ_RESOLVE_MS;
    do {
        outcome = choose(group, ret_admins);
        result = outcome == LQ_CHOICE_REFUSE ? lq_report_explain(&sources)
                                             : (struct lq_report_failure){.code = LQ_EXIT_OK};
    } while (result.code == LQ_EXIT_UNAVAILABLE && lq_fetch_pause(until_ms, PAUSE_MS));
    if (outcome == LQ_CHOICE_WARN) {
        warn_unchecked(ret_admins, &result);
    }
    is_unchecked = outcome != LQ_CHOICE_CHECKED;
    return result;
}

enum lq_exit lq_admin_target_to_read(const struct lq_cli *cli, uint32_t wait_ms,
                                     struct lq_endpoints *ret_admins)
{
    struct lq_report_failure failure =
        lq_admin_target_find(cli, LQ_FOR_READING, wait_ms, ret_admins);

    if (failure.result != NULL) {
        return lq_out_fail(cli, failure.result, failure.code, "%s", failure.message);
    }
    if (failure.code == LQ_EXIT_OK) {
        lq_host_cache_await_any(ret_admins);
    }
    return failure.code;
}

enum lq_exit lq_admin_target_await_check(uint64_t until_ms, struct lq_endpoints *admins)
{
    while (is_unchecked && lq_fetch_pause(until_ms, PAUSE_MS)) {
        enum lq_admin_outcome outcome = choose(LQ_FOR_READING, admins);
        if (outcome == LQ_CHOICE_REFUSE &&
            lq_report_explain(&sources).code != LQ_EXIT_UNAVAILABLE) {
            return lq_report_fail(&sources);
        }
        is_unchecked = outcome != LQ_CHOICE_CHECKED;
    }
    return is_unchecked ? LQ_EXIT_UNAVAILABLE : LQ_EXIT_OK;
}

bool lq_admin_target_to_change(const struct lq_cli *cli, struct lq_endpoints *ret_admins)
{
    char why[LQ_FETCH_REASON_MAX];

    if (!lq_server_addresses_admins(cli, ret_admins)) {
        return false;
    }
    lq_host_cache_await_any(ret_admins);
    sources = (struct lq_sources){.cli = cli, .lookup_ms = LQ_RESOLVE_OPTIONAL_MS};
    lq_sources_set_admins(&sources, ret_admins);
    if (cli->endpoints.source != LQ_CLI_DEFAULT &&
        lq_endpoints_parse(&sources.endpoints, cli->endpoints.text, LQ_ENDPOINTS_PORT, why,
                           sizeof why) &&
        choose(LQ_FOR_CHANGING, ret_admins) == LQ_CHOICE_WARN) {
        bool is_silent = sources.probe_error[0] != '\0';
        lq_out_warn(
            "warning: this command goes to %.300s, which is not among the servers "
            "responding at the endpoints %.300s%s%s%s, and may be another cluster. Its target is "
            "set by --admin or LOQUET_ADMIN",
            cli->admin.text, cli->endpoints.text, is_silent ? " (" : "", sources.probe_error,
            is_silent ? ")" : "");
    }
    return true;
}
