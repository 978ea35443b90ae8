/* Which servers to talk to: option, environment, configuration file (lq_settings.h), default. */
#ifndef LQ_SERVER_ADDRESSES_H
#define LQ_SERVER_ADDRESSES_H

#include "lq_cli.h"
#include "lq_endpoints.h"

/* The list as text: from --endpoints, else LOQUET_ENDPOINTS, else a configuration file, else
 * 127.0.0.1:7311. */
const char *lq_server_addresses_endpoints(const struct lq_cli *cli);

/* Calls lq_cli_tls_begin, and reads the admin addresses: from --admin, else LOQUET_ADMIN, else a configuration file, else
 * 127.0.0.1:7313. Without :PORT the port is 7313. False after saying what is wrong; exit with
 * LQ_EXIT_USAGE then. */
bool lq_server_addresses_admins(const struct lq_cli *cli, struct lq_endpoints *ret_admins);

/* Reads endpoints and admin addresses, for the commands about locks. If no admin address is given
 * anywhere, they are the hosts of the endpoints, at port 7313. Fails as lq_server_addresses_admins does. */
bool lq_server_addresses_both(const struct lq_cli *cli, struct lq_endpoints *ret_endpoints,
                              struct lq_endpoints *ret_admins);

/* Whether the endpoints say which servers are meant, and the admin addresses may be those of others:
 * the endpoints are an option, or from a place that wins over that of the admin addresses. */
bool lq_server_addresses_endpoints_override(const struct lq_cli *cli);

/* Says why setting the list of endpoints failed; `why` is the library's reason. Returns the exit
 * code. */
enum lq_exit lq_server_addresses_fail(const struct lq_cli *cli, enum loquet_result result,
                                      const char *why);

#endif
