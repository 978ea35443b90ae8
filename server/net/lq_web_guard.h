/* Protects the admin API and the HTTP lock API from web pages, which can make a browser send
 * requests to any address that it can reach. This module does no I/O. */
#ifndef LQ_WEB_GUARD_H
#define LQ_WEB_GUARD_H

#include "lq_address.h"
#include "lq_members.h"

/* Returns whether a request with this Host header may be served. The header must be absent or name
 * an IP address, localhost, `own` (this server's name) or the host of a member. This prevents DNS
 * rebinding: a foreign site whose name resolves to this server sends its own name as the host. */
bool lq_web_host_is_known(const char *header, const char *own, const struct lq_members *members);

/* Returns whether a Host header names the machine whose host name is `machine`: in full, by its first
 * label, or by that label in .local (mDNS). No other domain counts, since anybody can register one. */
bool lq_web_host_is_machine(const char *header, const char *machine);

/* Returns whether a Host header names one of the comma-separated hosts in `list`. */
bool lq_web_host_is_listed(const char *header, const char *list);

/* Returns whether a Content-Type header, which may be NULL, says JSON. Requiring it prevents
 * cross-site request forgery: a foreign site can make a browser POST, but with this type only after
 * a CORS preflight, which the server never approves. DELETE always needs a preflight. */
bool lq_web_is_json(const char *content_type);

#endif
