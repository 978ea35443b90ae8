/* Formats values for messages and tables about locks. Every result is escaped for the terminal, and
 * is returned by value so that it can be passed to printf: lq_format_duration(ms).text. No I/O. */
#ifndef LQ_FORMAT_H
#define LQ_FORMAT_H

#include "lq_locks_parser.h"

struct lq_format {
    char text[400]; /* fits the longest name or reason, plus a few words */
};

/* Escapes untrusted text. */
struct lq_format lq_format_text(const char *text);

/* Formats a key in quotes, eliding the middle of a long key. */
struct lq_format lq_format_key(const char *key);

/* Formats the value of a holder or waiter as a shell word, or as "(base64) TEXT" if it is not UTF-8.
 * Elides the middle if it is wider than `width`. Returns "" if there is no value. */
struct lq_format lq_format_value(const struct lq_locks_json_value *value, size_t width);

/* Formats an array of names, which may be NULL, as "gpu0, gpu1", and quotes those with a comma.
 * Elides the middle of a long list. */
struct lq_format lq_format_items(const json_t *items);

/* Formats only the numbers of slots, "0,1", or "-" if there are none. */
struct lq_format lq_format_slot_numbers(const struct lq_locks_json_slots *slots);

/* Formats "slot 1", or with names "slots 0,1 (gpu0, gpu1)". */
struct lq_format lq_format_slots(const struct lq_locks_json_slots *slots);

/* Formats a number, or "-" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_number(uint64_t number);

/* Formats a count with its noun: "1 waiter", "2 waiters". */
struct lq_format lq_format_count(uint64_t n, const char *noun);

/* Formats an approximate duration ("40 ms", "12 min"), or "?" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_duration(uint64_t ms);

/* The same for a duration in cluster time, which stands still while all nodes are down. Above
 * `steady_ms`, it is "at least 12 min". */
struct lq_format lq_format_span(uint64_t ms, uint64_t steady_ms);

/* Formats the real age of an event if it is known, and otherwise "at least" its age in cluster time. */
struct lq_format lq_format_age(uint64_t real_ms, uint64_t cluster_ms);

/* Formats a Unix time as local time: "2027-01-04 02:00:01 UTC+0100". */
struct lq_format lq_format_date(uint64_t wall_ms);

/* Formats the exact length of a lease, or "?" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_lease(uint64_t ms);

/* Formats the remaining lease time ("21 s"), or "over" if it is 0. */
struct lq_format lq_format_left(uint64_t ms);

/* Formats a stored client name for display. For example, "10.0.0.3 deploy" becomes "deploy
 * (10.0.0.3)". If `name` is empty, the text in the parameter `unknown` is used instead. */
struct lq_format lq_format_client(const char *name, const char *unknown);

/* Like lq_format_client, and adds `address` unless it is empty: "deploy (worker at 10.0.0.3)". */
struct lq_format lq_format_client_at(const char *name, const char *address, const char *unknown);

/* Names the responding server: "node 2", or "the server" in in-memory mode. */
struct lq_format lq_format_node(const struct lq_locks_json_as_of *as_of);

/* Formats the source of a response: "as of index 4711 on node 2 (leader) at ADDRESS". */
struct lq_format lq_format_as_of(const struct lq_locks_json_as_of *as_of, const char *address);

/* Formats a warning that a response may be stale, or "" if its node is ready. */
struct lq_format lq_format_outdated(const struct lq_locks_json_as_of *as_of);

/* Appends formatted text, escaped with lq_text_escape and truncated at `cap`. */
__attribute__((format(printf, 3, 4))) void lq_format_append(char *text, size_t cap,
                                                            const char *format, ...);

#endif
