#include "lq_limit_report.h"

#include "lq_columns.h"
#include "lq_format.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <string.h>

#define NEARLY_FULL_PERCENT 80 /* the same as in the Prometheus alerts and the web UI */
#define LINE_COLUMNS        80
#define NAME_COLUMNS        24

#define APPEND(line, ...) lq_format_append((line)->text, sizeof(line)->text, __VA_ARGS__)

static const struct limit {
    const char *name;  /* the field in "limits", and the server option if there is one */
    const char *users; /* the list in "largest_users", or NULL */
    bool is_per_node, is_bytes, is_quota;
} limits[] = {
    {"max_keys", .users = "locks"},
    {"max_waiters", .users = "locks"},
    {"max_state_bytes", .users = "locks", .is_bytes = true},
    {"max_connections", .users = "connections", .is_per_node = true},
    {"lock_quota", .is_quota = true},
    {"connection_quota", .is_quota = true, .is_per_node = true},
    {.name = "reservations"},
    {.name = "pool_lists"},
    {"pool_list_bytes", .is_bytes = true},
    {.name = "run_records"},
};

#define N_LIMITS (sizeof limits / sizeof *limits)

/* The use of one limit on one node. */
struct reading {
    const struct lq_health_node *node; /* NULL if no node reports the limit */
    const json_t *json;
    uint64_t used, max;
};

/* ---- Reading the statuses, which are untrusted. */

static double fraction_of(struct reading reading)
{
    return (double)reading.used / (double)reading.max;
}

/* Rounds down, so that 100% means full. Usage can exceed a limit that was lowered. */
static unsigned percent_of(struct reading reading)
{
    double percent = 100 * (double)reading.used / (double)reading.max;
    return percent > 999 ? 999 : (unsigned)percent;
}

static struct reading fullest(const struct limit *limit, const struct lq_health_node *nodes,
                              size_t n)
{
    struct reading best = {0};
    for (size_t i = 0; i < n; i++) {
        const json_t *json = json_object_get(json_object_get(nodes[i].json, "limits"), limit->name);
        struct reading next = {&nodes[i], json, lq_json_number(json, "used"),
                               lq_json_number(json, "limit")};
        if (next.max > 0 && (best.node == NULL || fraction_of(next) > fraction_of(best))) {
            best = next;
        }
    }
    return best;
}

static const json_t *users_of(const struct limit *limit, struct reading reading)
{
    const json_t *largest = json_object_get(reading.node->json, "largest_users");
    return limit->users == NULL ? NULL : json_object_get(largest, limit->users);
}

/* ---- Formatting. */

/* Formats the identity in `user` within `width` columns, or "" if the server withheld it. */
static struct lq_format identity_of(const json_t *user, size_t width)
{
    const char *name = lq_json_text(user, "identity");
    struct lq_format identity = lq_format_text(name == NULL ? "" : name);
    lq_text_shorten(identity.text, width);
    return identity;
}

static struct lq_format where(const struct limit *limit, struct reading reading)
{
    struct lq_format text = {""};
    if (limit->is_per_node && !reading.node->status.is_in_memory) {
        APPEND(&text, " on node %" PRIu32, reading.node->status.node);
    }
    return text;
}

static struct lq_format amount_of(const struct limit *limit, uint64_t amount)
{
    static const char *const units[] = {"", " KiB", " MiB", " GiB"};
    struct lq_format text = {""};
    size_t unit = 0;
    for (; limit->is_bytes && amount >= 10240 && unit < 3; unit++) {
        amount /= 1024;
    }
    APPEND(&text, "%" PRIu64 "%s", amount, units[unit]);
    return text;
}

/* Appends as many users as fit on the line. Only the first identity is shortened, and only if it
 * must be, because `force-release --holder` needs the exact text. */
static void append_users(struct lq_format *line, const json_t *users)
{
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        struct lq_format count = {""}, identity = identity_of(user, LINE_COLUMNS);
        size_t taken;
        APPEND(&count, " (%" PRIu64 ")", lq_json_number(user, "used"));
        taken = lq_text_width(line->text) + strlen(", ") + strlen(count.text);
        if (taken + (i == 0 ? strlen("a...z") : lq_text_width(identity.text)) > LINE_COLUMNS) {
            return;
        }
        if (i == 0) {
            identity = identity_of(user, LINE_COLUMNS - taken);
        }
        APPEND(line, "%s%s%s", i == 0 ? ": " : ", ", identity.text[0] == '\0' ? "?" : identity.text,
               count.text);
    }
}

/* ---- Warnings. */

void lq_limit_report_add(const struct lq_health *health, const struct lq_health_node *nodes,
                         size_t n)
{
    for (const struct limit *limit = limits; limit < limits + N_LIMITS; limit++) {
        struct reading reading = fullest(limit, nodes, n);
        struct lq_format line = {""}, identity = identity_of(reading.json, NAME_COLUMNS);
        if (reading.node == NULL || percent_of(reading) < NEARLY_FULL_PERCENT) {
            continue;
        }
        if (limit->is_quota) {
            APPEND(&line, "warning: %s uses %u%% of its %s%s",
                   identity.text[0] == '\0' ? "an identity" : identity.text, percent_of(reading),
                   limit->name, where(limit, reading).text);
        } else {
            APPEND(&line, "warning: %s is %u%% full%s", limit->name, percent_of(reading),
                   where(limit, reading).text);
            append_users(&line, users_of(limit, reading));
        }
        (void)json_array_append_new(health->notes, json_string(line.text));
    }
}

/* ---- The table. */

static void print_users(FILE *stream, const char *users, const struct lq_health_node *nodes,
                        size_t n)
{
    const struct limit *limit = limits;
    struct lq_format line = {""};
    struct reading reading;
    while (strcmp(limit->users, users) != 0) {
        limit++;
    }
    reading = fullest(limit, nodes, n);
    if (reading.node != NULL && json_array_size(users_of(limit, reading)) > 0) {
        APPEND(&line, "most %s%s", users, where(limit, reading).text);
        append_users(&line, users_of(limit, reading));
        (void)fprintf(stream, "%s\n", line.text);
    }
}

void lq_limit_report_print(FILE *stream, const struct lq_health_node *nodes, size_t n)
{
    static const struct lq_column columns[] = {
        {"LIMIT", false}, {"USED", true}, {"MAX", true}, {"FULL", true}, {"", false}};
    static struct lq_row rows[N_LIMITS];
    size_t n_rows = 0;

    for (const struct limit *limit = limits; limit < limits + N_LIMITS; limit++) {
        struct reading reading = fullest(limit, nodes, n);
        struct lq_row *row = &rows[n_rows];
        struct lq_format detail = identity_of(reading.json, NAME_COLUMNS);
        if (reading.node == NULL) {
            continue;
        }
        APPEND(&detail, "%s", where(limit, reading).text);
        lq_columns_set(row->cells[0], "%s", limit->name);
        lq_columns_set(row->cells[1], "%s", amount_of(limit, reading.used).text);
        lq_columns_set(row->cells[2], "%s", amount_of(limit, reading.max).text);
        lq_columns_set(row->cells[3], "%u%%", percent_of(reading));
        lq_columns_set(row->cells[4], "%s", detail.text + (detail.text[0] == ' '));
        n_rows++;
    }
    if (n_rows > 0) {
        (void)fputc('\n', stream);
        lq_columns_print(stream, columns, sizeof columns / sizeof *columns, rows, n_rows);
        print_users(stream, "locks", nodes, n);
        print_users(stream, "connections", nodes, n);
        (void)fputc('\n', stream);
    }
}
