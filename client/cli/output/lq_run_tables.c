#include "lq_run_tables.h"

#include "lq_columns.h"
#include "lq_format.h"
#include "lq_job_name.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

/* A key wider than this shifts the rest of its own line instead of widening the whole column. */
#define KEY_COLUMNS 60

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* The latest attempt, and the past runs. */
static struct lq_row rows[1 + LQ_LOCKS_JSON_ROWS_MAX];

static void set(char ret_cell[LQ_CELL_MAX], struct lq_format formatted)
{
    _Static_assert(sizeof formatted.text <= LQ_CELL_MAX, "words fit a cell");
    memcpy(ret_cell, formatted.text, strlen(formatted.text) + 1);
}

static bool is(const char *word, const char *expected)
{
    return strcmp(word, expected) == 0;
}

/* Prints a line below a table, escaped and wrapped. */
__attribute__((format(printf, 2, 3))) static void print_note(FILE *stream, const char *format, ...)
{
    char shown[2 * LQ_CELL_MAX];
    va_list arguments;

    va_start(arguments, format);
    lq_text_format(shown, sizeof shown, format, arguments);
    va_end(arguments);
    lq_columns_print_wrapped(stream, 0, shown);
}

/* ---- Times. A table names its offset from UTC once, and marks each time that has another. */

struct zone {
    struct lq_format offset; /* "UTC+0100" */
    bool has_others;
};

struct local_time {
    char date[16], minute[8], second[4]; /* "2027-01-08", "02:00" and ":00" */
    struct lq_format offset;
};

static struct local_time local_time(uint64_t wall_ms)
{
    struct local_time time = {.date = "?", .second = ":00", .offset = {"?"}};
    time_t at = (time_t)(wall_ms / 1000);
    struct tm local;

    if (localtime_r(&at, &local) != NULL) {
        (void)strftime(time.date, sizeof time.date, "%F", &local);
        (void)strftime(time.minute, sizeof time.minute, "%R", &local);
        (void)strftime(time.second, sizeof time.second, ":%S", &local);
        (void)strftime(time.offset.text, sizeof time.offset.text, "UTC%z", &local);
    }
    return time;
}

static struct lq_format dated(const struct local_time *time, bool is_precise, struct zone *zone)
{
    struct lq_format text = {""};

    lq_format_append(text.text, sizeof text.text, "%s %s%s", time->date, time->minute,
                     is_precise ? time->second : "");
    if (!is(time->offset.text, zone->offset.text)) {
        lq_format_append(text.text, sizeof text.text, " %s", time->offset.text);
        zone->has_others = true;
    }
    return text;
}

static struct lq_format due_time(uint64_t wall_ms, struct zone *zone)
{
    struct local_time due = local_time(wall_ms);

    return dated(&due, !is(due.second, ":00"), zone);
}

/* Is as precise as the due time, and leaves out the date and offset if they are the due time's. */
static struct lq_format start_time(const struct lq_locks_json_past *row, struct zone *zone)
{
    struct local_time due = local_time(row->launched_ms), start;
    bool is_precise = !is(due.second, ":00");
    struct lq_format text = {""};

    if (row->started_ms == LQ_LOCKS_JSON_NONE) {
        return lq_format_text("?");
    }
    start = local_time(row->started_ms);
    if (!is(start.date, due.date) || !is(start.offset.text, due.offset.text)) {
        return dated(&start, is_precise, zone);
    }
    lq_format_append(text.text, sizeof text.text, "%s%s", start.minute,
                     is_precise ? start.second : "");
    return text;
}

/* ---- Words that both tables use. */

/* Shortens a usual name, "10.0.0.3 web-1/7349 nightly", to "web-1". Any other name loses only its
 * first word, which the server has added, unless that is all. */
static struct lq_format host_of(const char *name)
{
    struct lq_job_name parsed = lq_job_name_parse_recorded(name);

    return lq_format_text(parsed.host[0] != '\0' ? parsed.host : name[0] != '\0' ? name : "?");
}

static const struct {
    const char *word, *reason;
} unwatched_reasons[] = {
    {"", "the server is too old for that. Upgrade the servers, and run loquet cluster raise"},
    {"level", "the cluster is below feature level 8. Run loquet cluster raise"},
    {"never", "the job has --overdue-after never"},
    {"shedlock", "ShedLock does not report its schedule"},
    {"no_schedule", "the latest run began on an old client, or before a restore or the raise to "
                    "feature level 8. The next run on a current client changes that"},
    {NULL, "this program does not know the server's reason. See --json"},
};

static bool is_watched(const struct lq_locks_json_run *run)
{
    return run->next_ms != LQ_LOCKS_JSON_NONE;
}

/* Returns an index into `unwatched_reasons`. */
static size_t reason_of(const struct lq_locks_json_run *run)
{
    size_t i = 0;

    while (unwatched_reasons[i].word != NULL && !is(run->unwatched, unwatched_reasons[i].word)) {
        i++;
    }
    return i;
}

/* Without past runs, a job that shows no problem may still have had one. */
static bool has_past_runs(const struct lq_locks_json_run *run)
{
    return is_watched(run) || !(is(run->unwatched, "") || is(run->unwatched, "level"));
}

static const char *overdue_advice(const struct lq_locks_json_run *run)
{
    return is(run->state, "running")
               ? "overdue: the latest run has not ended, and blocks later ones. If it hangs, stop "
                 "it on its host"
               : "overdue: the next run has not begun. Check the scheduler and --at, or retire "
                 "the job with loquet forget";
}

/* ---- All jobs. */

enum { KEY, LATEST_RUN, DUE, NEXT, LAST_PROBLEM, HOST, N_COLUMNS };

/* Fills the first row. */
static void set_job(char ret_key[LQ_TEXT_QUOTED_MAX], struct lq_locks_json_run run,
                    struct zone *zone)
{
    char(*cells)[LQ_CELL_MAX] = rows[0].cells;

    lq_text_quote(ret_key, run.key.bytes, run.key.len);
    rows[0].note[0] = '\0';
    lq_columns_set(cells[KEY], "%s", lq_text_width(ret_key) <= KEY_COLUMNS ? ret_key : "");
    lq_columns_set(cells[LATEST_RUN], "%s%s", run.state, run.is_overdue ? ", overdue" : "");
    set(cells[DUE], due_time(run.launched_ms, zone));
    set(cells[NEXT],
        is_watched(&run) ? due_time(run.next_ms, zone) : lq_format_text("not watched"));
    if (run.last_problem.state != NULL) {
        lq_columns_set(cells[LAST_PROBLEM], "%s %s", run.last_problem.state,
                       due_time(run.last_problem.launched_ms, zone).text);
    } else {
        lq_columns_set(cells[LAST_PROBLEM], "%s", has_past_runs(&run) ? "-" : "?");
    }
    set(cells[HOST], host_of(run.name));
}

static void print_jobs(FILE *stream, const json_t *runs, size_t line_width, struct zone *zone)
{
    static const struct lq_column columns[N_COLUMNS] = {
        {"KEY", false},  {"LATEST RUN", false},   {"DUE", false},
        {"NEXT", false}, {"LAST PROBLEM", false}, {"HOST", false}};
    static const struct lq_columns_layout layout = {
        columns, N_COLUMNS, {[LAST_PROBLEM] = "last problem: ", [HOST] = "host: "}};
    size_t widths[LQ_COLUMNS_MAX] = {0};
    char key[LQ_TEXT_QUOTED_MAX];
    const char *texts[N_COLUMNS] = {key};
    struct lq_columns_fitted fitted;

    for (size_t i = 0; i < json_array_size(runs); i++) {
        set_job(key, lq_locks_json_run_at(runs, i), zone);
        lq_columns_widen(columns, N_COLUMNS, rows, 1, widths);
    }
    fitted = lq_columns_fit(&layout, widths, line_width);
    lq_columns_print_heads(stream, fitted.columns, fitted.n, fitted.widths);
    for (size_t i = LATEST_RUN; i < N_COLUMNS; i++) {
        texts[i] = rows[0].cells[i];
    }
    for (size_t i = 0; i < json_array_size(runs); i++) {
        struct lq_locks_json_run run = lq_locks_json_run_at(runs, i);

        set_job(key, run, zone);
        if (fitted.is_moved[LAST_PROBLEM] && run.last_problem.state == NULL) {
            rows[0].cells[LAST_PROBLEM][0] = '\0'; /* not worth a line */
        }
        lq_columns_print_fitted_line(stream, &layout, &fitted, texts);
    }
}

struct summary {
    uint64_t newest_ms;
    size_t n_overdue;
    struct {
        size_t n;
        const char *first_key;
    } unwatched[COUNT(unwatched_reasons)];
};

static struct summary summarize(const json_t *runs)
{
    struct summary summary = {0};

    for (size_t i = 0; i < json_array_size(runs); i++) {
        struct lq_locks_json_run run = lq_locks_json_run_at(runs, i);
        size_t reason = reason_of(&run);

        if (run.launched_ms > summary.newest_ms) {
            summary.newest_ms = run.launched_ms;
        }
        summary.n_overdue += run.is_overdue;
        if (!is_watched(&run) && summary.unwatched[reason].n++ == 0) {
            summary.unwatched[reason].first_key = run.key.bytes;
        }
    }
    return summary;
}

void lq_run_tables_jobs(FILE *stream, const json_t *runs, size_t line_width)
{
    struct summary summary = summarize(runs);
    struct zone zone = {local_time(summary.newest_ms).offset, false};
    struct lq_format counts = lq_format_count(json_array_size(runs), "job");

    print_jobs(stream, runs, line_width, &zone);
    if (summary.n_overdue > 0) {
        lq_format_append(counts.text, sizeof counts.text, ", %zu overdue", summary.n_overdue);
    }
    print_note(stream, "%s; times are %s%s", counts.text, zone.offset.text,
               zone.has_others ? " unless marked" : "");
    for (size_t i = 0; i < COUNT(unwatched_reasons); i++) {
        size_t n = summary.unwatched[i].n;

        if (n > 0) {
            struct lq_format keys = lq_format_key(summary.unwatched[i].first_key);
            if (n > 1) {
                lq_format_append(keys.text, sizeof keys.text, " and %zu more", n - 1);
            }
            print_note(stream, "not watched (%s): %s", keys.text, unwatched_reasons[i].reason);
        }
    }
}

/* ---- One job. */

static void set_attempt(struct lq_row *ret_row, const struct lq_locks_json_past *past,
                        struct zone *zone)
{
    bool has_duration = past->duration_ms != LQ_LOCKS_JSON_NONE;

    set(ret_row->cells[1], due_time(past->launched_ms, zone));
    set(ret_row->cells[2], start_time(past, zone));
    set(ret_row->cells[3],
        has_duration ? lq_format_duration(past->duration_ms) : lq_format_text("-"));
    set(ret_row->cells[4], lq_format_number(past->exit));
    set(ret_row->cells[5], host_of(past->name));
}

static void set_past(struct lq_row *ret_row, const struct lq_locks_json_past *past,
                     struct zone *zone)
{
    ret_row->note[0] = '\0';
    lq_columns_set(ret_row->cells[0], "%s", past->state);
    if (is(past->state, "missed")) { /* the row stands for any number of due times */
        lq_columns_set(ret_row->note, "from %s", due_time(past->first_ms, zone).text);
    } else if (past->count > 1) { /* its host and duration are only those of the last attempt */
        lq_columns_set(ret_row->cells[0], "%" PRIu64 " %s", past->count, past->state);
        lq_columns_set(ret_row->note, "%s to %s", due_time(past->first_ms, zone).text,
                       due_time(past->launched_ms, zone).text);
        if (past->exit != LQ_LOCKS_JSON_NONE && past->exit != 0) {
            lq_format_append(ret_row->note, LQ_CELL_MAX, ", exit code %" PRIu64, past->exit);
        }
    } else {
        set_attempt(ret_row, past, zone);
    }
}

/* Returns true if a row is a success. */
static bool print_runs(FILE *stream, const struct lq_locks_json_run *run, struct zone *zone)
{
    static const struct lq_column columns[] = {{"RUN", false}, {"DUE", false}, {"STARTED", false},
                                               {"TOOK", true}, {"EXIT", true}, {"HOST", false}};
    static const struct lq_columns_layout layout = {
        columns, COUNT(columns), {[2] = "started: ", [5] = "host: "}};
    struct lq_locks_json_past latest = {.state = run->state,
                                        .name = run->name,
                                        .count = 1,
                                        .first_ms = run->launched_ms,
                                        .launched_ms = run->launched_ms,
                                        .started_ms = run->started_ms,
                                        .exit = run->exit,
                                        .duration_ms = run->duration_ms};
    size_t n = 1 + json_array_size(run->past);
    bool has_success = false;

    for (size_t i = 0; i < n; i++) {
        struct lq_locks_json_past past = i == 0 ? latest : lq_locks_json_past_at(run->past, i - 1);

        set_past(&rows[i], &past, zone);
        has_success = has_success || past.exit == 0;
    }
    lq_columns_print_fitted(stream, &layout, rows, n);
    return has_success;
}

void lq_run_tables_job(FILE *stream, const struct lq_locks_json_run *run)
{
    struct zone zone = {local_time(is_watched(run) ? run->next_ms : run->launched_ms).offset,
                        false};
    bool shows_success = print_runs(stream, run, &zone);

    if (is_watched(run)) {
        print_note(stream, "next run: %s %s", due_time(run->next_ms, &zone).text, zone.offset.text);
    } else {
        print_note(stream, "times are %s", zone.offset.text);
        print_note(stream, "not watched: %s", unwatched_reasons[reason_of(run)].reason);
    }
    if (run->is_overdue) {
        print_note(stream, "%s", overdue_advice(run));
    }
    print_note(stream, "latest run: attempt %" PRIu64 ", on %s", run->attempts,
               lq_format_client_at(run->name, run->address, "an unknown host").text);
    if (!shows_success && !is(run->state, "started")) { /* ShedLock reports no results */
        print_note(stream, "last success: %s",
                   run->success_ms == LQ_LOCKS_JSON_NONE ? "none"
                                                         : due_time(run->success_ms, &zone).text);
    }
}

void lq_run_tables_result(FILE *stream, const struct lq_locks_json_run *run)
{
    struct lq_format result = {""};

    if (is(run->state, "failed") && run->exit != LQ_LOCKS_JSON_NONE) {
        lq_format_append(result.text, sizeof result.text, "failed with exit code %" PRIu64,
                         run->exit);
    } else if (is(run->state, "lost")) {
        result = lq_format_text("was lost without a result");
    } else {
        result = lq_format_text(is(run->state, "running") ? "is running" : run->state);
    }
    (void)fprintf(stream, "the latest run, due at %s, %s on %s\n",
                  lq_format_date(run->launched_ms).text, result.text,
                  lq_format_client_at(run->name, run->address, "an unknown host").text);
    if (run->is_overdue) {
        (void)fprintf(stream, "%s\n", overdue_advice(run));
    }
}
