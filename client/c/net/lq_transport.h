/* The interface between a client and a test double (loquet_testing.h). The two live in different
 * shared libraries, which are always built and installed together. */
#ifndef LQ_TRANSPORT_H
#define LQ_TRANSPORT_H

#include <stdint.h>

/* Tells `client` that the lock with this token is lost. */
typedef void lq_transport_revoke_fn(void *client, uint64_t token);

struct loquet_transport {
    /* Returns one end of a non-blocking socket pair, or -1 and sets errno. */
    int (*connect)(struct loquet_transport *transport);
    /* Register and unregister a client. The client must not hold its mutex during these calls. */
    void (*attach)(struct loquet_transport *transport, void *client,
                   lq_transport_revoke_fn *revoke);
    void (*detach)(struct loquet_transport *transport, void *client);
};

#endif
