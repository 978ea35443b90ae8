/* Output shared by the commands that query the admin API about locks. */
#ifndef LQ_LOCK_QUERY_OUTPUT_H
#define LQ_LOCK_QUERY_OUTPUT_H

#include "lq_best_node_query.h"

/* Returns the command's optional argument PREFIX, or "", and warns if it is suspicious. If it is
 * invalid, prints the usage error and returns NULL. */
const char *lq_report_check_prefix(const struct lq_cli *cli);

struct lq_report_failure {
    const char *result;
    enum lq_exit code;
    char message[1400];
};

/* Describes why the last query got no response, and what the user can do about it. */
struct lq_report_failure lq_report_explain(const struct lq_sources *sources);

/* Prints the failure from lq_report_explain and returns its exit code. */
enum lq_exit lq_report_fail(const struct lq_sources *sources);

/* Warns if the response from `source` may be stale, or if servers of another cluster also
 * responded. Prints nothing in JSON mode. */
void lq_report_warnings(const struct lq_sources *sources, const struct lq_source *source);

/* Creates a result object (lq_out_object) with the fields "admin", "as_of" and "outdated" for the
 * response from `source`. The caller owns the object. */
json_t *lq_report_object(const struct lq_cli *cli, const char *result,
                         const struct lq_source *source);

/* Adds a deep copy of `value`, with tokens converted to the command line's format. NULL becomes
 * JSON null. */
void lq_report_set(json_t *object, const char *name, const json_t *value);

/* Adds a copy of the list as "reservations", and the total as "reserved", unless there are none. */
void lq_report_set_reservations(json_t *object, struct lq_locks_json_reservations reservations);

/* Calls lq_report_set for each field of `response` named in the NULL-terminated list `names`. */
void lq_report_copy_fields(json_t *object, const json_t *response, const char *const *names);

/* Prints the members of an object or array without the enclosing brackets. The output is ASCII, so
 * another client's key cannot inject terminal escapes. */
void lq_report_print_members(const json_t *json);

/* Prints `object` as ASCII and frees it. Returns the result of lq_out_end. */
enum lq_exit lq_report_end_json(json_t *object);

#endif
