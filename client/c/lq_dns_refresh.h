/* Looks names up again when no address answers. This runs in a thread of its own, since a resolver
 * may take any time, and leases must be renewed meanwhile. A client that is closed does not wait
 * for it; the thread then ends by itself. */
#ifndef LQ_DNS_REFRESH_H
#define LQ_DNS_REFRESH_H

#include "lq_client.h"

/* Begins a lookup, unless one is under way; the driver gets the result. Call it with the client's
 * mutex. */
void lq_dns_refresh_start(struct loquet_client *client);

/* Makes sure that a lookup under way does not touch the client any more. Call it with the client's
 * mutex, which is released for a moment. */
void lq_dns_refresh_forget(struct loquet_client *client);

#endif
