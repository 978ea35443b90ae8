/* Chooses the admin addresses for commands that concern a whole cluster, and not its locks. */
#ifndef LQ_ADMIN_TARGET_H
#define LQ_ADMIN_TARGET_H

#include "lq_endpoints.h"
#include "lq_lock_query_output.h"

/* For a command that only reads: finds the admin ports as lq_best_node_query.h does, but keeps the
 * addresses of nodes that are down. Waits up to `wait_ms` for an endpoint to respond. The result's
 * `code` is LQ_EXIT_OK on success, and its `message` then has the warning that was printed, if any.
 * A usage error is already printed, and has no `result`. After any other failure, `ret_admins` has the addresses that were tried. */
struct lq_report_failure lq_admin_target_find(const struct lq_cli *cli, enum lq_admin_group group,
                                              uint32_t wait_ms, struct lq_endpoints *ret_admins);

/* Calls lq_admin_target_find with LQ_FOR_READING, prints any failure, and returns the exit code. */
enum lq_exit lq_admin_target_to_read(const struct lq_cli *cli, uint32_t wait_ms,
                                     struct lq_endpoints *ret_admins);

/* If lq_admin_target_to_read could not check its addresses, tries again until `until_ms`, which may
 * be 0, and updates `admins`. Returns LQ_EXIT_UNAVAILABLE if they stay unchecked. Prints any other
 * failure. */
enum lq_exit lq_admin_target_await_check(uint64_t until_ms, struct lq_endpoints *admins);

/* For a command that changes something: calls lq_server_addresses_admins, and warns if the configured
 * endpoints lead to other servers. */
bool lq_admin_target_to_change(const struct lq_cli *cli, struct lq_endpoints *ret_admins);

#endif
