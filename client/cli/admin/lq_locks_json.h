/* Reads and checks what an admin interface tells of locks (docs/locks-api.md). Pure.
 *
 * Each function returns false, with its output undefined, when `json` is NULL or not such an
 * answer. Texts live as long as the JSON that they are from, and are not yet safe to print. */
#ifndef LQ_LOCKS_JSON_H
#define LQ_LOCKS_JSON_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A number that is unknown, or does not apply. All others but tokens are below 2^63. */
#define LQ_LOCKS_JSON_NONE UINT64_MAX

/* The longest lists that servers send. */
#define LQ_LOCKS_JSON_ROWS_MAX   250
#define LQ_LOCKS_JSON_HOT_MAX    10
#define LQ_LOCKS_JSON_BOUNDS_MAX 64

/* The longest `next` of a page, in bytes. Those of servers are a number or two. */
#define LQ_LOCKS_JSON_NEXT_MAX 200

/* How many holders a reader allows. */
#define LQ_LOCKS_JSON_SHARED 65535

struct lq_locks_json_key {
    const char *bytes; /* a valid key, which may have zeros in it */
    size_t len;
};

struct lq_locks_json_as_of {
    uint64_t index, time_ms;
    uint64_t node; /* NONE: a single server */
    const char *role, *not_ready;
    bool is_ready;
};

/* Here and below, a text that is unknown is "". */
struct lq_locks_json_holder {
    const char *name;
    uint64_t token, left_ms;
    uint64_t node, lease_ms, held_ms, renewed_ago_ms; /* may be NONE */
};

struct lq_locks_json_waiter {
    const char *name;
    uint64_t position;
    uint64_t node, lease_ms, limit, waited_ms, wait_left_ms; /* may be NONE */
};

/* ---- GET /v1/locks */

struct lq_locks_json_row {
    struct lq_locks_json_key key;
    uint64_t holders, waiters;
    bool is_exclusive;
    struct lq_locks_json_holder holder;
};

struct lq_locks_json_page {
    struct lq_locks_json_as_of as_of;
    uint64_t keys, waiters;
    const char *next; /* "": this is the last page */
    size_t n;
    struct lq_locks_json_row rows[LQ_LOCKS_JSON_ROWS_MAX];
};

bool lq_locks_json_page(const json_t *json, struct lq_locks_json_page *ret_page);

/* ---- GET /v1/lock */

struct lq_locks_json_lock {
    struct lq_locks_json_as_of as_of;
    struct lq_locks_json_key key;
    uint64_t holders, waiters;
    uint64_t limit; /* may be NONE */
    size_t n_holding, n_queue;
    struct lq_locks_json_holder holding[LQ_LOCKS_JSON_ROWS_MAX];
    struct lq_locks_json_waiter queue[LQ_LOCKS_JSON_ROWS_MAX];
};

bool lq_locks_json_lock(const json_t *json, struct lq_locks_json_lock *ret_lock);

/* The holder with this token, or NULL. */
const struct lq_locks_json_holder *lq_locks_json_holder_of(const struct lq_locks_json_lock *lock,
                                                           uint64_t token);

/* ---- GET /v1/history */

enum lq_locks_json_kind {
    LQ_LOCKS_JSON_GRANTED,
    LQ_LOCKS_JSON_HANDED_ON,
    LQ_LOCKS_JSON_RELEASED,
    LQ_LOCKS_JSON_EXPIRED,
    LQ_LOCKS_JSON_FORCED,
    LQ_LOCKS_JSON_RENEWED,
    LQ_LOCKS_JSON_LATE_RENEWAL,
    LQ_LOCKS_JSON_CANCELLED,
    LQ_LOCKS_JSON_DROPPED,
    LQ_LOCKS_JSON_OTHER, /* of a later release */
};

struct lq_locks_json_event {
    json_t *json; /* borrowed */
    enum lq_locks_json_kind kind;
    const char *word, *name, *by, *reason;
    uint64_t index, time_ms, ago_ms;
    uint64_t token;                                                       /* 0: it has none */
    uint64_t lease_ms, held_ms, renewed_before_ms, overdue_ms, waited_ms; /* may be NONE */
};

struct lq_locks_json_history {
    struct lq_locks_json_as_of as_of;
    bool is_enabled, has_more;
    uint64_t reach_ms, loss_reach_ms;
    uint64_t gap_ago_ms; /* of the latest gap; NONE: there is none */
    bool is_gap_start;   /* the process began there; else it skipped entries */
    size_t n;
    struct lq_locks_json_event events[LQ_LOCKS_JSON_ROWS_MAX]; /* the newest first */
};

bool lq_locks_json_history(const json_t *json, struct lq_locks_json_history *ret_history);

/* Whether somebody else than the holder did it, as far as names tell. */
bool lq_locks_json_is_by_another(const struct lq_locks_json_event *event);

/* ---- GET /v1/activity */

#define LQ_LOCKS_JSON_COUNTERS 8

/* The names of the counters, in their order here. */
extern const char *const lq_locks_json_counters[LQ_LOCKS_JSON_COUNTERS];

/* All that only grows while a server runs. It has no pointers, so it may outlive the JSON. */
struct lq_locks_json_totals {
    uint64_t uptime_ms;
    uint64_t counters[LQ_LOCKS_JSON_COUNTERS];
    size_t n_bounds; /* at least 1 */
    uint64_t bounds_us[LQ_LOCKS_JSON_BOUNDS_MAX];
    uint64_t wait[LQ_LOCKS_JSON_BOUNDS_MAX + 1], commit[LQ_LOCKS_JSON_BOUNDS_MAX + 1];
};

struct lq_locks_json_activity {
    struct lq_locks_json_as_of as_of;
    uint64_t keys, waiters, connections;
    struct lq_locks_json_totals totals;
    uint64_t window_ms;
    bool is_exact;
    size_t n_hot;
    struct {
        struct lq_locks_json_key key;
        uint64_t acquires;
    } hot[LQ_LOCKS_JSON_HOT_MAX];
};

bool lq_locks_json_activity(const json_t *json, struct lq_locks_json_activity *ret_activity);

/* ---- Any of them */

enum lq_locks_json_route {
    LQ_LOCKS_JSON_PAGE,
    LQ_LOCKS_JSON_LOCK,
    LQ_LOCKS_JSON_HISTORY,
    LQ_LOCKS_JSON_ACTIVITY,
};

/* Checks a whole answer, and keeps only as of when it is. */
bool lq_locks_json_check(enum lq_locks_json_route route, const json_t *json,
                         struct lq_locks_json_as_of *ret_as_of);

/* Whether a field of an object is exactly this text. */
bool lq_locks_json_field_is(const json_t *object, const char *name, const char *text);

#endif
