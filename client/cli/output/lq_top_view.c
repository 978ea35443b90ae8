#include "lq_top_view.h"

#include "lq_format.h"
#include "lq_lock_tables.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <string.h>

#define HEAD_LINES      5  /* lines that are always above the lists */
#define RATES           8  /* the first counters, which are shown per second */
#define LIST_LINES      2  /* overhead per list: a blank line and the column headers */
#define NUMBER_COLUMNS  33 /* width of the columns between the key and the holder */
#define KEY_COLUMNS_MIN 14
#define KEY_COLUMNS_MAX 100

enum list { HOT, QUEUES, OLDEST, LISTS };

static struct lq_row rows[LQ_LOCKS_JSON_ROWS_MAX];

/* ---- Rates. */

/* Subtracts `before` from `numbers`. Returns false if any counter has decreased. */
static bool subtract(uint64_t *numbers, const uint64_t *before, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (numbers[i] < before[i]) {
            return false;
        }
        numbers[i] -= before[i];
    }
    return true;
}

struct lq_locks_json_totals lq_top_view_growth(const struct lq_locks_json_totals *before,
                                               const struct lq_locks_json_totals *now)
{
    struct lq_locks_json_totals growth = *now;
    bool is_known = before->n_bounds == now->n_bounds &&
                    subtract(&growth.uptime_ms, &before->uptime_ms, 1) &&
                    subtract(growth.counters, before->counters, LQ_LOCKS_JSON_COUNTERS) &&
                    subtract(growth.wait, before->wait, now->n_bounds + 1) &&
                    subtract(growth.commit, before->commit, now->n_bounds + 1);
    return is_known ? growth : (struct lq_locks_json_totals){0};
}

double lq_top_view_rate(uint64_t count, uint64_t elapsed_ms)
{
    return elapsed_ms == 0 ? 0 : (double)count * 1000 / (double)elapsed_ms;
}

static struct lq_format format_rate(uint64_t count, uint64_t elapsed_ms)
{
    struct lq_format formatted = {"-"};
    double rate = lq_top_view_rate(count, elapsed_ms);
    if (elapsed_ms > 0) {
        (void)snprintf(formatted.text, sizeof formatted.text, "%.*f", count > 0 && rate < 10, rate);
    }
    return formatted;
}

/* Formats the upper bound of the histogram bucket that contains the quantile `share`, such as "<=
 * 2.5 ms". Returns "-" if there are no samples. */
static struct lq_format quantile(const struct lq_locks_json_totals *growth, const uint64_t *counts,
                                 double share)
{
    struct lq_format formatted = {"-"};
    size_t n = growth->n_bounds, at = 0;
    double total = 0, below = (double)counts[0], bound_ms;

    for (size_t i = 0; i <= n; i++) {
        total += (double)counts[i];
    }
    if (n == 0 || total < 1) {
        return formatted;
    }
    while (at < n && below < total * share) {
        below += (double)counts[++at];
    }
    bound_ms = (double)growth->bounds_us[at < n ? at : n - 1] / 1000;
    if (counts == growth->wait && bound_ms < 1) {
        bound_ms = 1; /* waits are measured in whole milliseconds */
    }
    (void)snprintf(formatted.text, sizeof formatted.text, "%s %g %s", at < n ? "<=" : ">",
                   bound_ms < 1000 ? bound_ms : bound_ms / 1000, bound_ms < 1000 ? "ms" : "s");
    return formatted;
}

static void print_head(FILE *stream, const struct lq_top_view *view)
{
    static const char *const names[RATES] = {"acquires", "grants", "handed on", "releases",
                                             "renewals", "late",   "expiries",  "forced"};
    const struct lq_locks_json_activity *activity = &view->activity;
    const struct lq_locks_json_totals *growth = &view->growth;

    (void)fprintf(stream, "%s\n%s held, %s, %s here, up %s",
                  lq_format_as_of(&activity->as_of, view->address).text,
                  lq_format_count(activity->keys, "lock").text,
                  lq_format_count(activity->waiters, "waiter").text,
                  lq_format_count(activity->connections, "connection").text,
                  lq_format_duration(activity->totals.uptime_ms).text);
    for (size_t i = 0; i < RATES; i++) {
        bool is_last = i % 4 == 3;
        if (i % 4 == 0) {
            (void)fprintf(stream, "\n%-10s", i == 0 ? "per second" : "");
        }
        (void)fprintf(stream, " %6s %-*s", format_rate(growth->counters[i], growth->uptime_ms).text,
                      is_last ? 0 : 9, names[i]);
    }
    (void)fprintf(stream, "\nwait here: p50 %s, p99 %s", quantile(growth, growth->wait, 0.5).text,
                  quantile(growth, growth->wait, 0.99).text);
    if (activity->as_of.node != LQ_LOCKS_JSON_NONE) {
        (void)fprintf(stream, "   commit: p50 %s, p99 %s",
                      quantile(growth, growth->commit, 0.5).text,
                      quantile(growth, growth->commit, 0.99).text);
    }
    (void)fputc('\n', stream);
}

/* Prints the lost locks as a total, because a rate would show a rare loss for only one refresh. Then
 * prints the unreachable nodes. Returns the number of lines. */
static size_t print_trouble(FILE *stream, const struct lq_top_view *view)
{
    const uint64_t *counters = view->activity.totals.counters;

    if (view->activity.counts_lost) {
        (void)fprintf(stream,
                      "since startup: %s lost by live holders, %s expired (also minimum holds)\n",
                      lq_format_count(counters[LQ_LOCKS_JSON_LOST], "lock").text,
                      lq_format_number(counters[LQ_LOCKS_JSON_EXPIRIES]).text);
    }
    for (size_t i = 0; i < view->unreachable.n; i++) {
        const struct lq_reply_member *member = &view->unreachable.items[i];
        (void)fprintf(stream,
                      "WARNING: node %" PRIu32 " (%s) does not respond to node %" PRIu32 "\n",
                      member->node, lq_format_text(member->address).text, view->unreachable.node);
    }
    return view->activity.counts_lost + view->unreachable.n;
}

/* ---- Lists. The first column has a fixed width, so that the layout is stable between frames. */

static void set_key(char ret_cell[LQ_CELL_MAX], struct lq_locks_json_key key, size_t width)
{
    char quoted[LQ_TEXT_QUOTED_MAX];
    lq_text_quote(quoted, key.bytes, key.len);
    lq_text_shorten(quoted, width);
    lq_columns_set(ret_cell, "%s%*s", quoted, (int)(width - lq_text_width(quoted)), "");
}

static void print_hot(FILE *stream, const struct lq_locks_json_activity *activity, size_t n,
                      size_t width)
{
    static const struct lq_column columns[] = {{"HOTTEST KEYS", false}, {"ACQUIRES/S", true}};

    if (n == 0) {
        (void)fprintf(stream, "\n%s\n%s\n", columns[0].head,
                      activity->is_exact ? "no recent acquires" : "no key stands out");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        set_key(rows[i].cells[0], activity->hot[i].key, width);
        lq_columns_set(rows[i].cells[1], "%s%s", activity->is_exact ? "" : "~",
                       format_rate(activity->hot[i].acquires, activity->window_ms).text);
    }
    (void)fputc('\n', stream);
    lq_columns_print(stream, columns, sizeof columns / sizeof *columns, rows, n);
}

static void print_locks(FILE *stream, const struct lq_top_view *view, enum list list, size_t n,
                        size_t width)
{
    const struct lq_locks_json_page *page = list == QUEUES ? &view->queues : &view->oldest;
    const char *title = list == QUEUES ? "LONGEST QUEUES" : "LONGEST HELD";
    const char *empty = list == QUEUES ? "no waiters" : "no locks held";
    const struct lq_column columns[] = {{title, false},
                                        {"WAITERS", true},
                                        {"HELD FOR", true},
                                        {"LEASE LEFT", true},
                                        {"HOLDER", false}};

    if (n == 0) {
        (void)fprintf(stream, "\n%s\n%s\n", title,
                      view->has_lists          ? empty
                      : view->are_lists_denied ? "requires the 'see' permission on '*'"
                                               : "no response");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const struct lq_locks_json_row *lock = &page->rows[i];
        set_key(rows[i].cells[0], lock->key, width);
        lq_columns_set(rows[i].cells[1], "%s", lq_format_number(lock->waiters).text);
        lq_columns_set(rows[i].cells[2], "%s",
                       lq_format_span(lock->holder.held_ms, lock->holder.steady_ms).text);
        lq_columns_set(rows[i].cells[3], "%s", lq_format_left(lock->holder.left_ms).text);
        lq_lock_tables_set_holder(rows[i].cells[4], lock);
    }
    (void)fputc('\n', stream);
    lq_columns_print(stream, columns, sizeof columns / sizeof *columns, rows, n);
}

/* Removes rows from the longest list until all lists fit. Each list keeps at least one row. */
static void fit_rows(size_t n[LISTS], size_t head_lines, size_t height)
{
    for (;;) {
        size_t used = head_lines, longest = 0;
        for (size_t i = 0; i < LISTS; i++) {
            used += LIST_LINES + (n[i] == 0 ? 1 : n[i]);
            longest = n[i] > n[longest] ? i : longest;
        }
        if (used <= height || n[longest] <= 1) {
            return;
        }
        n[longest]--;
    }
}

void lq_top_view_print(FILE *stream, const struct lq_top_view *view, size_t width, size_t height)
{
    size_t n[LISTS] = {[HOT] = view->activity.n_hot,
                       [QUEUES] = view->has_lists ? view->queues.n : 0,
                       [OLDEST] = view->has_lists ? view->oldest.n : 0};
    size_t key_width = width > NUMBER_COLUMNS ? (width - NUMBER_COLUMNS) / 2 : 0;

    key_width = key_width < KEY_COLUMNS_MIN ? KEY_COLUMNS_MIN : key_width;
    key_width = key_width > KEY_COLUMNS_MAX ? KEY_COLUMNS_MAX : key_width;
    print_head(stream, view);
    fit_rows(n, HEAD_LINES + print_trouble(stream, view), height);
    print_hot(stream, &view->activity, n[HOT], key_width);
    print_locks(stream, view, QUEUES, n[QUEUES], key_width);
    print_locks(stream, view, OLDEST, n[OLDEST], key_width);
}
