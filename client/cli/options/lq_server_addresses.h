/* Parses the server addresses that lq_config_defaults.h has chosen. */
#ifndef LQ_SERVER_ADDRESSES_H
#define LQ_SERVER_ADDRESSES_H

#include "lq_cli.h"
#include "lq_endpoints.h"

/* Calls lq_cli_tls_init, then parses the admin addresses. The default port is 7313. On failure,
 * prints the error and returns false; the caller should exit with LQ_EXIT_USAGE. */
bool lq_server_addresses_admins(const struct lq_cli *cli, struct lq_endpoints *ret_admins);

/* Parses both the endpoints and the admin addresses, for commands that need both. If no admin
 * address is configured, uses port 7313 on the endpoint hosts. Fails like
 * lq_server_addresses_admins. */
bool lq_server_addresses_both(const struct lq_cli *cli, struct lq_endpoints *ret_endpoints,
                              struct lq_endpoints *ret_admins);

/* Splits a "HOST:PORT" that lq_endpoints_text has made. */
struct lq_endpoint lq_server_addresses_split(const char *address);

/* Returns true if the endpoints take precedence over the admin addresses. The endpoints then
 * identify the servers that the user means, and the admin addresses may belong to other servers.
 *
 * The endpoints take precedence in two cases:
 * - They were given on the command line.
 * - Their source ranks above that of the admin addresses. From highest to lowest, the sources are
 *   the environment, a configuration file and the default. */
bool lq_server_addresses_endpoints_override(const struct lq_cli *cli);

/* Reports that the endpoint list could not be set, with the library's reason `why`. Returns the
 * exit code. */
enum lq_exit lq_server_addresses_fail(const struct lq_cli *cli, enum loquet_result result,
                                      const char *why);

#endif
