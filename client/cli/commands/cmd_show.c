/* `loquet show` prints the runs, holders, wait queue and recent events of one key, all from
 * the same node. */
#include "lq_check.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_lock_tables.h"
#include "lq_output.h"
#include "lq_reservation_format.h"
#include "lq_run_tables.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <stdarg.h>

#define ROWS 10

struct view {
    const struct lq_cli *cli;
    struct lq_source *source;        /* the queried node, and its response about the lock */
    struct lq_source history_source; /* the same node, and its response about the key's history */
    struct lq_locks_json_lock lock;
    struct lq_locks_json_history history;
};

/* Prints a message, escaped and wrapped. */
__attribute__((format(printf, 1, 2))) static void print_message(const char *format, ...)
{
    char shown[LQ_CELL_MAX];
    va_list arguments;
    va_start(arguments, format);
    lq_text_format(shown, sizeof shown, format, arguments);
    va_end(arguments);
    lq_columns_print_wrapped(stdout, 0, shown);
}

static void print_title(const struct view *view)
{
    const struct lq_locks_json_lock *lock = &view->lock;
    struct lq_format key = lq_format_key(view->cli->arguments[0]), limit = {""};
    char title[3 * sizeof key.text] = "";

    if (lock->limit == LQ_LOCKS_JSON_SHARED &&
        !lq_locks_json_has_slots(lock->holding, lock->n_holding)) {
        lq_format_append(limit.text, sizeof limit.text, " (shared)");
    } else if (lock->limit > 1 && lock->limit != LQ_LOCKS_JSON_NONE) {
        lq_format_append(limit.text, sizeof limit.text, " (of at most %" PRIu64 ")", lock->limit);
    }
    if (lock->holders == 0 && lock->waiters == 0 && lock->reservations.total == 0) {
        lq_format_append(title, sizeof title, "%s is free", key.text);
    } else {
        lq_format_append(title, sizeof title, "%s has %s%s and %s", key.text,
                         lq_format_count(lock->holders, "holder").text, limit.text,
                         lq_format_count(lock->waiters, "waiter").text);
    }
    lq_columns_print_wrapped(stdout, 0, title);
}

/* Finishes a list of which `n` out of `total` rows were printed. */
static void end_list(const struct view *view, size_t n, uint64_t total)
{
    uint64_t end = (uint64_t)view->cli->offset + n;
    if (total > end) {
        print_message("and %" PRIu64 " more: continue with --offset %" PRIu64
                      ", or increase --rows",
                      total - end, end);
    }
    if (n > 0) {
        (void)putchar('\n');
    }
}

static void print_history(const struct view *view)
{
    const struct lq_locks_json_history *history = &view->history;

    if (view->history_source.state != LQ_SOURCE_ANSWERED) {
        print_message("the history could not be read: %s", view->history_source.call.reason);
        return;
    }
    lq_lock_tables_events(stdout, history);
    if (!history->is_enabled) {
        print_message("the history is disabled (history_bytes = 0)");
    } else if (history->has_more) {
        print_message("there are older events%s",
                      history->n < LQ_LOCKS_JSON_ROWS_MAX ? ": increase --rows" : "");
    } else {
        print_message("nothing %shappened to this lock in the %s that the history covers",
                      history->n > 0 ? "else " : "", lq_format_duration(history->reach_ms).text);
    }
}

static void print_text(const struct view *view)
{
    const struct lq_locks_json_lock *lock = &view->lock;

    print_title(view);
    if (lock->items != NULL) {
        print_message("its pool has %s: %s",
                      lq_format_count(json_array_size(lock->items), "item").text,
                      lq_format_items(lock->items).text);
    }
    lq_reservation_format_print(stdout, view->cli->arguments[0], lock->reservations);
    (void)putchar('\n');
    if (lock->run.state != NULL) {
        lq_run_tables_job(stdout, &lock->run);
        (void)putchar('\n');
    }
    lq_lock_tables_holders(stdout, lock->holding, lock->n_holding);
    end_list(view, lock->n_holding, lock->holders);
    lq_lock_tables_queue(stdout, lock);
    end_list(view, lock->n_queue, lock->waiters);
    print_history(view);
    print_message("%s", lq_format_as_of(&lock->as_of, view->source->address).text);
    if (view->history.n > 0 && view->history.events[0].index > lock->as_of.index) {
        print_message("the events are newer: as of index %" PRIu64, view->history.as_of.index);
    }
}

static enum lq_exit print_json(const struct view *view)
{
    static const char *const of_lock[] = {"key",      "holders", "limit", "waiters",
                                          "holding",  "queue",   "pool",  "reservations",
                                          "reserved", "run",     NULL};
    static const char *const of_history[] = {"as_of",         "enabled", "more",   "reach_ms",
                                             "loss_reach_ms", "gaps",    "events", NULL};
    const char *unheld = view->lock.reservations.total > 0 ? "reserved" : "free";
    json_t *object =
        lq_report_object(view->cli, view->lock.holders > 0 ? "held" : unheld, view->source);
    json_t *history = json_null();

    lq_report_copy_fields(object, view->source->call.json, of_lock);
    if (view->history_source.state == LQ_SOURCE_ANSWERED) {
        history = json_object();
        lq_report_copy_fields(history, view->history_source.call.json, of_history);
    }
    lq_json_set(object, "history", history);
    return lq_report_end_json(object);
}

static enum lq_exit show(struct lq_sources *sources, struct view *view)
{
    const struct lq_cli *cli = view->cli;
    struct lq_query lock = lq_query_of(LQ_LOCKS_JSON_LOCK, cli->arguments[0]);
    struct lq_query history = lq_query_of(LQ_LOCKS_JSON_HISTORY, cli->arguments[0]);
    uint32_t rows = cli->rows != 0 ? cli->rows : ROWS;

    lq_query_number(&lock, "limit", rows);
    lq_query_number(&lock, "offset", cli->offset);
    lq_query_number(&history, "limit", rows);
    view->source = lq_best_node_query_run(sources, &lock, LQ_BEST_NODE_QUERY_BEST);
    if (view->source == NULL) {
        return lq_report_fail(sources);
    }
    LQ_CHECK(lq_locks_json_lock(view->source->call.json, &view->lock));
    (void)snprintf(view->history_source.address, sizeof view->history_source.address, "%s",
                   view->source->address);
    if (lq_best_node_query_one(sources, &view->history_source, &history, LQ_FETCH_MS)) {
        LQ_CHECK(lq_locks_json_history(view->history_source.call.json, &view->history));
    }
    if (cli->json) {
        return print_json(view);
    }
    print_text(view);
    lq_report_warnings(sources, view->source);
    return lq_out_end();
}

enum lq_exit lq_cmd_show(const struct lq_cli *cli)
{
    static struct lq_sources sources;
    static struct view view;
    enum lq_exit code;

    if (!lq_sources_init(&sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    view.cli = cli;
    code = show(&sources, &view);
    lq_fetch_done(&view.history_source.call);
    lq_sources_done(&sources);
    return code;
}
