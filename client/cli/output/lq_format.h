/* Parts of sentences and tables about locks. All are safe to print, whatever they are made of. They
 * are returned by value, to be arguments of printf: lq_format_span(ms).text. Pure. */
#ifndef LQ_FORMAT_H
#define LQ_FORMAT_H

#include "lq_locks_json.h"

struct lq_format {
    char text[400]; /* the longest name or reason, and a few words about it */
};

/* A text of somebody else. */
struct lq_format lq_format_text(const char *text);

/* A key in quotes, for a sentence; the middle of a long one is left out. */
struct lq_format lq_format_key(const char *key);

/* "42"; "-" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_number(uint64_t number);

/* "1 waiter", "2 waiters". */
struct lq_format lq_format_count(uint64_t n, const char *noun);

/* About how long: "40 ms", "12 min"; "?" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_duration(uint64_t ms);

/* The length of a lease, exactly as it was asked for; "?" for LQ_LOCKS_JSON_NONE. */
struct lq_format lq_format_lease(uint64_t ms);

/* What is left of a lease: "21 s", or "over". */
struct lq_format lq_format_left(uint64_t ms);

/* A name as servers keep it, "10.0.0.3 deploy", as "deploy (10.0.0.3)"; `unknown` for "". */
struct lq_format lq_format_client(const char *name, const char *unknown);

/* Who answers: "node 2", "the server". */
struct lq_format lq_format_node(const struct lq_locks_json_as_of *as_of);

/* "as of index 4711 on node 2 (leader) at ADDRESS". */
struct lq_format lq_format_as_of(const struct lq_locks_json_as_of *as_of, const char *address);

/* Why an answer may be outdated; "" when its node is ready. */
struct lq_format lq_format_outdated(const struct lq_locks_json_as_of *as_of);

/* Appends to a text, as lq_text_show writes it, as far as there is room. */
__attribute__((format(printf, 3, 4))) void lq_format_append(char *text, size_t cap,
                                                            const char *format, ...);

#endif
