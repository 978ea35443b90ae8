/* Prints errors, warnings and JSON results for the commands that query the admin API about
 * locks. */
#include "lq_lock_query_output.h"

#include "lq_check.h"
#include "lq_format.h"
#include "lq_key.h"
#include "lq_number.h"
#include "lq_output.h"
#include "lq_safe_text.h"

#include <string.h>

#define APPEND(failure, ...)                                                                       \
    lq_format_append((failure)->message, sizeof(failure)->message, __VA_ARGS__)

#define NAMED_MAX 5 /* maximum number of addresses listed in a message */

const char *lq_report_check_prefix(const struct lq_cli *cli)
{
    const char *prefix = cli->n_arguments > 0 ? cli->arguments[0] : "";
    const char *warning = lq_text_key_warning(prefix);

    if (prefix[0] != '\0' && !lq_key_is_valid((const uint8_t *)prefix, strlen(prefix))) {
        (void)lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                          "invalid prefix %s: a key is 1 to 1024 bytes of UTF-8 without line feeds",
                          lq_format_key(prefix).text);
        return NULL;
    }
    if (warning != NULL) {
        lq_out_note(cli, "loquet: the prefix '%s' %s", prefix, warning);
    }
    return prefix;
}

/* ---- Failed queries. */

static void explain_no_response(const struct lq_sources *sources, struct lq_report_failure *failure)
{
    size_t n_named = 0;

    APPEND(failure, "no admin port returned a result (");
    for (size_t i = 0; i < sources->n && n_named < NAMED_MAX; i++) {
        const struct lq_source *source = &sources->items[i];
        if (source->state > LQ_SOURCE_ANSWERED) {
            APPEND(failure, "%s%s: %s", n_named++ == 0 ? "" : "; ", source->address,
                   source->call.reason);
        }
    }
    APPEND(
        failure, "). %s",
        sources->evidence.is_guessing && sources->must_match_endpoints
            ? "The endpoints respond, so set --admin or LOQUET_ADMIN to the nodes' admin addresses"
            : "Check --admin or LOQUET_ADMIN, and that loquetd is running; its admin port is 7313 "
              "by default");
}

struct lq_report_failure lq_report_explain(const struct lq_sources *sources)
{
    struct lq_report_failure failure = {"unreachable", LQ_EXIT_UNAVAILABLE, ""};
    const struct lq_source *worst = &sources->items[0];
    const char *endpoints = sources->cli->endpoints.text;

    for (size_t i = 1; i < sources->n; i++) {
        worst = sources->items[i].state > worst->state ? &sources->items[i] : worst;
    }
    if (sources->evidence.ping == LQ_PING_TLS_REJECTED) {
        failure = (struct lq_report_failure){"denied", LQ_EXIT_DENIED, ""};
        APPEND(&failure, "%.300s: %s%s%s", endpoints, sources->probe_error,
               lq_cli_tls_advice(sources->cli),
               sources->cli->command->group == LQ_CLI_CLUSTER
                   ? ". To use an admin address directly, pass --admin without --endpoints"
                   : "");
    } else if (worst->state == LQ_SOURCE_DENIED) {
        failure = (struct lq_report_failure){"denied", LQ_EXIT_DENIED, ""};
        APPEND(&failure, "%.300s: %s%s", worst->address, worst->call.reason,
               lq_cli_tls_advice(sources->cli));
    } else if (sources->probe_error[0] != '\0') {
        APPEND(&failure,
               "no server responds at the endpoints %.300s (%s), so it is unknown whether the "
               "admin address %s belongs to them. Check --endpoints or LOQUET_ENDPOINTS%s",
               endpoints, sources->probe_error, worst->address,
               sources->cli->command->group == LQ_CLI_CLUSTER ? ", or pass --admin" : "");
    } else if (worst->state == LQ_SOURCE_FOREIGN) {
        failure = (struct lq_report_failure){"other_server", LQ_EXIT_REFUSED, ""};
        APPEND(&failure,
               "the server with the admin address %s is not one of the servers responding at the "
               "endpoints %.300s. Point --admin and --endpoints at the same server; its log shows "
               "both addresses",
               worst->address, endpoints);
    } else if (worst->state == LQ_SOURCE_UNSUPPORTED) {
        failure.result = "unsupported";
        APPEND(&failure, "%s: %s", worst->address, worst->call.reason);
    } else if (worst->state == LQ_SOURCE_INVALID) {
        failure = (struct lq_report_failure){"invalid", LQ_EXIT_USAGE, ""};
        APPEND(&failure, "%s rejected the query: %s", worst->address, worst->call.reason);
    } else {
        explain_no_response(sources, &failure);
    }
    return failure;
}

enum lq_exit lq_report_fail(const struct lq_sources *sources)
{
    struct lq_report_failure failure = lq_report_explain(sources);
    return lq_out_fail(sources->cli, failure.result, failure.code, "%s", failure.message);
}

/* ---- Successful queries. */

void lq_report_warnings(const struct lq_sources *sources, const struct lq_source *source)
{
    if (sources->cli->json) {
        return;
    }
    (void)fflush(stdout);
    if (!source->as_of.is_ready) {
        lq_out_warn("%s", lq_format_outdated(&source->as_of).text);
    }
    for (size_t i = 0; i < sources->n; i++) {
        if (lq_best_node_query_are_unrelated(source, &sources->items[i])) {
            lq_out_warn("ignoring %s: it is not in the same cluster as %s",
                        sources->items[i].address, source->address);
        }
    }
}

json_t *lq_report_object(const struct lq_cli *cli, const char *result,
                         const struct lq_source *source)
{
    json_t *object = lq_out_object(cli, result);
    lq_json_set_text(object, "admin", source->address);
    lq_report_set(object, "as_of", json_object_get(source->call.json, "as_of"));
    lq_json_set_bool(object, "outdated", !source->as_of.is_ready);
    return object;
}

/* Converts the fencing tokens in `value` to the command line's format. Recurses into arrays and
 * into the "holder" field. */
static void convert_tokens(json_t *value)
{
    const char *text = lq_json_text(value, "token");
    json_t *holder = json_object_get(value, "holder");
    uint64_t token;

    if (text != NULL && lq_number_token(text, &token) == NULL) {
        lq_out_set_token(value, token);
    }
    if (holder != NULL) {
        convert_tokens(holder);
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        convert_tokens(json_array_get(value, i));
    }
}

void lq_report_set(json_t *object, const char *name, const json_t *value)
{
    json_t *copy = value == NULL ? json_null() : json_deep_copy(value);
    convert_tokens(copy);
    lq_json_set(object, name, copy);
}

void lq_report_set_reservations(json_t *object, struct lq_locks_json_reservations reservations)
{
    if (reservations.total > 0) {
        lq_report_set(object, "reservations", reservations.list);
        lq_json_set_number(object, "reserved", reservations.total);
    }
}

void lq_report_copy_fields(json_t *object, const json_t *response, const char *const *names)
{
    for (; *names != NULL; names++) {
        lq_report_set(object, *names, json_object_get(response, *names));
    }
}

void lq_report_print_members(const json_t *json)
{
    (void)json_dumpf(json, stdout, JSON_EMBED | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(7));
}

enum lq_exit lq_report_end_json(json_t *object)
{
    (void)putchar('{');
    lq_report_print_members(object);
    (void)puts("}");
    json_decref(object);
    return lq_out_end();
}
