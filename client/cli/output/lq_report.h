/* What the commands that ask admin interfaces about locks say in the same way. */
#ifndef LQ_REPORT_H
#define LQ_REPORT_H

#include "lq_node_selector.h"

struct lq_report_failure {
    const char *result;
    enum lq_exit code;
    char message[1400];
};

/* Why the latest question got no answer, and what to do about it. */
struct lq_report_failure lq_report_explain(const struct lq_node_selector *selector);

/* Says that, and returns the exit code. */
enum lq_exit lq_report_fail(const struct lq_node_selector *selector);

/* Warns, except with JSON, if the answer of `source` may be outdated, or not the only one. */
void lq_report_warnings(const struct lq_node_selector *selector, const struct lq_source *source);

/* The object of a result (lq_out_object), with "admin", "as_of" and "outdated" for the answer of
 * `source`. The caller owns it. */
json_t *lq_report_object(const struct lq_cli *cli, const char *result,
                         const struct lq_source *source);

/* Adds a copy of a part of an answer, with tokens as all commands print them; null for NULL. */
void lq_report_set(json_t *object, const char *name, const json_t *value);

/* The same with those fields of `answer` that are named in a list, which ends with NULL. */
void lq_report_copy_fields(json_t *object, const json_t *response, const char *const *names);

/* Prints the members of an object or a list, without the brackets. It is ASCII, so that no key of
 * somebody else can control a terminal. */
void lq_report_print_members(const json_t *json);

/* Prints an object in that way, and frees it. Returns as lq_out_end does. */
enum lq_exit lq_report_end_json(json_t *object);

#endif
