/* Resolves the host names again when no address responds. The lookup runs in its own thread,
 * because a resolver may block indefinitely while leases still need renewing. Closing the client
 * does not wait for the thread, which exits when the lookup returns. */
#ifndef LQ_DNS_REFRESH_H
#define LQ_DNS_REFRESH_H

#include "lq_blocking_client.h"

/* Starts a lookup unless one is in progress. The result goes to the driver. The caller must hold
 * the client's mutex. */
void lq_dns_refresh_start(struct loquet_client *client);

/* Detaches any lookup in progress, so that it no longer accesses the client. The caller must hold
 * the client's mutex, which this function briefly releases. */
void lq_dns_refresh_forget(struct loquet_client *client);

#endif
