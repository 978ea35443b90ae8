/* The I/O layer that connects the core to sockets, using poll(2). It has no event loop
 * of its own, and is not thread-safe. The blocking client or the CLI runs it like this:
 *
 *     lq_driver_submit(&driver, &params, &why);
 *     while (lq_driver_step(&driver), !lq_driver_take(&driver, &outcome)) {
 *         struct pollfd alarm = {.fd = alarm_fd, .events = POLLIN};
 *
 *         lq_alarm_set(alarm_fd, lq_driver_due_ms(&driver));
 *         lq_driver_poll(&driver, &alarm, 1);
 *     } */
#ifndef LQ_POLL_DRIVER_H
#define LQ_POLL_DRIVER_H

#include "lq_name_lookup.h"
#include "lq_server_set.h"

#include <poll.h>

struct lq_driver_link; /* the socket of one connection */

/* Hooks through which an external event loop watches the sockets. A caller that uses these hooks
 * does not need lq_driver_pollfds. */
struct lq_loop_hooks {
    void *context;
    /* Called for each new socket. Returns an opaque watcher for it. */
    void *(*begin)(void *context, struct lq_driver_link *link, int fd);
    /* Called when the events to watch (POLLIN, POLLOUT) change. The watcher must call
     * lq_driver_ready when one of them occurs. */
    void (*want)(void *watcher, short events);
    /* Called when the socket is no longer needed. The watcher closes `fd` once it has stopped
     * watching. */
    void (*end)(void *watcher, int fd);
};

struct lq_driver {
    struct lq_server_set cluster;
    struct lq_driver_link **links;
    size_t n_links, cap_links;
    const struct lq_loop_hooks *watch;  /* NULL unless an external event loop watches the sockets */
    struct lq_name_lookups lookups;     /* unused with `watch`, whose owner resolves the names */
    bool retries_lookups;               /* lq_driver_set_endpoints accepts a DNS outage */
    struct loquet_transport *transport; /* NULL unless connections go to a test double */
    struct pollfd *pollfds;             /* the array last returned by lq_driver_pollfds */
    size_t cap_pollfds;
    uint64_t iteration; /* number of the current event loop iteration */
    uint64_t changes;   /* incremented whenever the descriptors or events to poll change */
};

void lq_driver_init(struct lq_driver *driver);

/* Closes all sockets, and frees the core and all requests in progress. Automatic renewal must be
 * stopped for all leases first. */
void lq_driver_done(struct lq_driver *driver);

/* Closes all sockets. Requests sent on them are handled as in lq_core_drop_all. The
 * driver remains usable and opens new connections. After a fork, one of the two processes calls
 * this, so that only the other process uses the existing connections. */
void lq_driver_drop(struct lq_driver *driver);

/* Parses a list of endpoints and resolves their host names, which may block. Returns LOQUET_ALIVE
 * on success. On failure, fills in `ret_why` and returns LOQUET_INVALID if the list is malformed,
 * or LOQUET_CLOSED if no name resolves. */
enum loquet_result lq_driver_set_endpoints(struct lq_driver *driver, const char *text,
                                           struct loquet_why *ret_why);

/* Makes all connections go to a test double. Use this instead of lq_driver_set_endpoints. */
void lq_driver_set_transport(struct lq_driver *driver, struct loquet_transport *transport);

/* Sets or replaces the resolved endpoints. An address of length 0 stands for a host name that is
 * still being resolved. Connecting to such an address is postponed until this function is called
 * again. */
void lq_driver_resolved(struct lq_driver *driver, const struct lq_endpoints *endpoints);

/* Validates and starts a request. If a parameter is invalid, returns NULL and fills in `ret_why`. */
struct lq_operation *lq_driver_submit(struct lq_driver *driver, struct lq_request_params *params,
                                      struct loquet_why *ret_why);

/* Both functions do all work that is possible without blocking. lq_driver_iterate reads only the
 * sockets that were reported ready, while lq_driver_step tries all sockets. */
void lq_driver_iterate(struct lq_driver *driver);
void lq_driver_step(struct lq_driver *driver);

/* Returns the outcome of the next finished request, or false if there is none. See lq_core_take. */
bool lq_driver_take(struct lq_driver *driver, struct lq_operation_outcome *ret_outcome);

/* Blocks until the core's abandons and background releases are done (lq_core_has_cleanup), but not
 * beyond `by_ms`. Returns false if some are still pending. Call this before the process exits, and
 * after taking the outcomes of all acquires, because taking an outcome starts its abandon. A
 * suitable bound is LQ_CLOSE_TIMEOUT_MS from now. The driver remains usable, and keeps other
 * outcomes. */
bool lq_driver_finish_cleanup(struct lq_driver *driver, uint64_t by_ms);

/* Returns when the driver must run again even without socket events, or LQ_NEVER. */
uint64_t lq_driver_due_ms(const struct lq_driver *driver);

/* Marks a socket as possibly readable or writable, so that the next lq_driver_iterate checks it. */
void lq_driver_ready(struct lq_driver_link *link);

/* Returns the descriptors to poll: the caller's `n_own` descriptors, followed by the sockets. The
 * driver owns the array, which is valid until the next call. */
struct pollfd *lq_driver_pollfds(struct lq_driver *driver, const struct pollfd *own, size_t n_own,
                                 nfds_t *ret_n);

/* Processes the results of poll(2) in the array that lq_driver_pollfds returned. It is safe to call
 * even if sockets were opened or closed after the array was built. */
void lq_driver_polled(struct lq_driver *driver, size_t n_own, nfds_t n);

/* Blocks until a socket or one of the caller's descriptors has an event. */
void lq_driver_poll(struct lq_driver *driver, const struct pollfd *own, size_t n_own);

#endif
