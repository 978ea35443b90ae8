/* `loquet why` collects what all nodes know about a key, and lq_loss_reason.c turns that into a
 * sentence.
 *
 * The lock's current state is fetched first, and the event histories second. A grant that ends
 * between the two queries then appears in both. In the opposite order it would appear in neither.
 *
 * Slow nodes are skipped at first. The command waits for them only if the other nodes have no
 * explanation. */
#include "lq_check.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_loss_reason.h"
#include "lq_output.h"
#include "lq_reservation_format.h"
#include "lq_run_tables.h"
#include "lq_single_request.h"

/* Each node gets up to three history queries: recent events, losses, and the events of
 * one grant. */
#define HISTORIES_MAX (3 * LQ_ENDPOINTS_MAX)

struct inquiry {
    struct lq_sources sources;
    /* The node that reported the lock state in `lock`. It is copied out of `sources`, so that
     * later queries do not change it. */
    struct lq_source best;
    json_t *responses; /* keeps alive the JSON that the other fields point into */
    struct lq_locks_json_lock lock;
    struct lq_locks_json_history histories[HISTORIES_MAX];
    struct lq_loss_reason_facts facts;
    struct lq_loss_reason loss;
};

/* ---- Querying. */

static bool fetch_lock(struct inquiry *inquiry)
{
    struct lq_sources *sources = &inquiry->sources;
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_LOCK, inquiry->facts.key);
    const struct lq_source *best;

    lq_query_number(&query, "token", inquiry->facts.token);
    best = lq_best_node_query_run(sources, &query, LQ_BEST_NODE_QUERY_ALL);
    if (best == NULL) {
        return false;
    }
    inquiry->best = *best;
    LQ_CHECK(json_array_append(inquiry->responses, best->call.json) == 0);
    LQ_CHECK(lq_locks_json_lock(best->call.json, &inquiry->lock));
    for (size_t i = 0; i < sources->n; i++) {
        struct lq_source *source = &sources->items[i];
        if (lq_best_node_query_are_unrelated(best, source)) {
            source->state = LQ_SOURCE_FOREIGN;
            (void)snprintf(source->call.reason, sizeof source->call.reason,
                           "is not in the same cluster as %.100s", best->address);
        }
    }
    return true;
}

/* Fetches the key's event history from each node, and recomputes the explanation. */
static void fetch_histories(struct inquiry *inquiry, uint64_t token, const char *lost)
{
    struct lq_loss_reason_facts *facts = &inquiry->facts;
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_HISTORY, facts->key);

    lq_query_number(&query, "limit", LQ_LOCKS_JSON_ROWS_MAX);
    lq_query_number(&query, "token", token);
    lq_query_text(&query, "lost", lost);
    (void)lq_best_node_query_run(&inquiry->sources, &query, LQ_BEST_NODE_QUERY_AGAIN);
    facts->n_unreached = 0;
    for (size_t i = 0; i < inquiry->sources.n; i++) {
        const struct lq_source *source = &inquiry->sources.items[i];
        if (source->state != LQ_SOURCE_ANSWERED) {
            facts->n_unreached += source->state != LQ_SOURCE_FOREIGN;
            continue;
        }
        LQ_CHECK(facts->n_histories < HISTORIES_MAX);
        LQ_CHECK(json_array_append(inquiry->responses, source->call.json) == 0);
        LQ_CHECK(
            lq_locks_json_history(source->call.json, &inquiry->histories[facts->n_histories++]));
    }
    lq_loss_reason_explain(facts, &inquiry->loss);
}

static bool is_truncated(const struct lq_loss_reason_facts *facts)
{
    for (size_t i = 0; i < facts->n_histories; i++) {
        if (facts->histories[i].has_more) {
            return true;
        }
    }
    return false;
}

static bool inquire(struct inquiry *inquiry)
{
    struct lq_loss_reason_facts *facts = &inquiry->facts;

    if (!fetch_lock(inquiry)) {
        return false;
    }
    facts->n_histories = 0;
    fetch_histories(inquiry, 0, NULL);
    if (is_truncated(facts) && facts->token == 0) {
        fetch_histories(inquiry, 0, "true");
    }
    if (is_truncated(facts) && inquiry->loss.token != 0) {
        fetch_histories(inquiry, inquiry->loss.token, NULL);
    }
    return true;
}

static bool has_late_node(const struct lq_sources *sources)
{
    for (size_t i = 0; i < sources->n; i++) {
        if (sources->items[i].state == LQ_SOURCE_ABANDONED) {
            return true;
        }
    }
    return false;
}

/* ---- Printing. */

static enum lq_exit print_text(const struct inquiry *inquiry)
{
    const struct lq_sources *sources = &inquiry->sources;
    enum lq_exit written;

    if (inquiry->lock.run.state != NULL) {
        lq_run_tables_result(stdout, &inquiry->lock.run);
    }
    (void)puts(inquiry->loss.sentence);
    lq_reservation_format_print(stdout, inquiry->facts.key, inquiry->lock.reservations);
    written = lq_out_end();
    if (!inquiry->best.as_of.is_ready) {
        lq_out_warn("%s", lq_format_outdated(&inquiry->best.as_of).text);
    }
    for (size_t i = 0; i < sources->n; i++) {
        if (sources->items[i].state != LQ_SOURCE_ANSWERED) {
            lq_out_note(sources->cli, "loquet: ignoring %s: %s", sources->items[i].address,
                        sources->items[i].call.reason);
        }
    }
    return written;
}

static json_t *left_out(const struct lq_sources *sources)
{
    json_t *list = json_array();
    for (size_t i = 0; i < sources->n; i++) {
        if (sources->items[i].state != LQ_SOURCE_ANSWERED) {
            json_t *node = json_object();
            lq_json_set_text(node, "admin", sources->items[i].address);
            lq_json_set_text(node, "reason", sources->items[i].call.reason);
            (void)json_array_append_new(list, node);
        }
    }
    return list;
}

static void set_event(json_t *object, const char *name, const struct lq_locks_json_event *event)
{
    if (event != NULL) {
        lq_report_set(object, name, event->json);
    }
}

static enum lq_exit print_json(const struct inquiry *inquiry)
{
    const struct lq_loss_reason *loss = &inquiry->loss;
    const json_t *holding = json_object_get(inquiry->best.call.json, "holding");
    json_t *object =
        lq_report_object(inquiry->sources.cli, lq_loss_reason_code(loss->end), &inquiry->best);

    lq_json_set_text(object, "key", inquiry->facts.key);
    if (loss->token != 0) {
        lq_out_set_token(object, loss->token);
    }
    lq_json_set_text(object, "message", loss->sentence);
    if (loss->holder != NULL) {
        lq_report_set(object, "holder",
                      json_array_get(holding, (size_t)(loss->holder - inquiry->lock.holding)));
    }
    if (inquiry->lock.run.state != NULL) {
        lq_report_set(object, "run", json_object_get(inquiry->best.call.json, "run"));
    }
    set_event(object, "event", loss->event);
    set_event(object, "late_renewal", loss->late);
    set_event(object, "late_release", loss->late_release);
    set_event(object, "other_loss", loss->other_loss);
    set_event(object, "next", loss->next);
    lq_report_set_reservations(object, inquiry->lock.reservations);
    lq_json_set(object, "left_out", left_out(&inquiry->sources));
    if (loss->end == LQ_LOSS_REASON_UNKNOWN) {
        lq_json_set_number(object, "exit", LQ_EXIT_UNKNOWN);
    }
    return lq_report_end_json(object);
}

/* ---- Entry point. */

static enum lq_exit explain(struct inquiry *inquiry)
{
    bool has_response = inquire(inquiry);
    enum lq_exit written;

    if (has_response && inquiry->loss.end == LQ_LOSS_REASON_UNKNOWN &&
        has_late_node(&inquiry->sources)) {
        inquiry->sources.waits_for_all = true;
        has_response = inquire(inquiry);
    }
    if (!has_response) {
        return lq_report_fail(&inquiry->sources);
    }
    written = inquiry->sources.cli->json ? print_json(inquiry) : print_text(inquiry);
    return inquiry->loss.end == LQ_LOSS_REASON_UNKNOWN ? LQ_EXIT_UNKNOWN : written;
}

enum lq_exit lq_cmd_why(const struct lq_cli *cli)
{
    static struct inquiry inquiry;
    enum lq_exit code;

    inquiry.facts = (struct lq_loss_reason_facts){
        .key = cli->arguments[0], .lock = &inquiry.lock, .histories = inquiry.histories};
    if (!lq_single_request_parse_token(cli, &inquiry.facts.token) ||
        !lq_sources_init(&inquiry.sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    inquiry.responses = json_array();
    code = explain(&inquiry);
    json_decref(inquiry.responses);
    lq_sources_done(&inquiry.sources);
    return code;
}
