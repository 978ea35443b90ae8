/* Sockets under the pure core, with poll(2): run by the owner of the loop (the blocking client's
 * threads, or the command line). No thread, no callback; not thread-safe.
 *
 *     lq_driver_submit(&driver, &order, &why);
 *     while (lq_driver_step(&driver), !lq_driver_take(&driver, &outcome)) {
 *         struct pollfd alarm = {.fd = alarm_fd, .events = POLLIN};
 *         lq_alarm_set(alarm_fd, lq_driver_due_ms(&driver));
 *         lq_driver_poll(&driver, &alarm, 1);
 *     }
 */
#ifndef LQ_DRIVER_H
#define LQ_DRIVER_H

#include "lq_cluster.h"

#include <poll.h>

struct lq_driver_link; /* one socket */

/* How sockets are watched, if not by lq_driver_pollfds. */
struct lq_watch {
    void *context;
    /* Called for a new socket; returns its watcher. */
    void *(*begin)(void *context, struct lq_driver_link *link, int fd);
    /* Called when the events to watch for (POLLIN, POLLOUT) change. When one comes, call
     * lq_driver_ready. */
    void (*want)(void *watcher, short events);
    /* The socket is not needed any more: the watcher closes it once it has stopped watching. */
    void (*end)(void *watcher, int fd);
};

struct lq_driver {
    struct lq_cluster cluster;
    struct lq_driver_link **links;
    size_t n_links, cap_links;
    const struct lq_watch *watch; /* NULL: lq_driver_pollfds */
    struct pollfd *pollfds;       /* what lq_driver_pollfds returned last */
    size_t cap_pollfds;
    uint64_t turn;    /* number of the present turn */
    uint64_t changes; /* grows with each change of what must be polled for */
};

void lq_driver_init(struct lq_driver *driver);

/* Closes all sockets and frees the core with all requests under way. No lease may be kept at that
 * time. */
void lq_driver_done(struct lq_driver *driver);

/* Closes all sockets; requests sent on them end as if the connections had broken. After a fork, the
 * child or the parent calls this to leave the connections to the other process. The driver can
 * still be used, and makes new connections. */
void lq_driver_drop(struct lq_driver *driver);

/* Parses a list of endpoints and looks the names up, which may block. ALIVE, or INVALID or CLOSED
 * with `ret_why` set. */
enum loquet_result lq_driver_set_endpoints(struct lq_driver *driver, const char *text,
                                           struct loquet_why *ret_why);

/* Takes endpoints that were looked up, for the first time or again. While a name is being looked
 * up, its address has no length: dialling it waits for this call, and then begins anew. */
void lq_driver_resolved(struct lq_driver *driver, const struct lq_endpoints *endpoints);

/* See lq_cluster_submit. */
struct lq_operation *lq_driver_submit(struct lq_driver *driver, struct lq_order *params,
                                      struct loquet_why *ret_why);

/* Do all that can be done without blocking. A turn reads only sockets that were reported readable,
 * a step tries all sockets. */
void lq_driver_turn(struct lq_driver *driver);
void lq_driver_step(struct lq_driver *driver);

/* The next request that is over, see lq_core_take; false when there is none. */
bool lq_driver_take(struct lq_driver *driver, struct lq_operation_outcome *ret_outcome);

/* When a turn is due even if no socket has an event, or LQ_NEVER. */
uint64_t lq_driver_due_ms(const struct lq_driver *driver);

/* A link's socket may be readable or writable; the next turn looks. */
void lq_driver_ready(struct lq_driver_link *link);

/* Returns what to poll: the caller's own `n_own` descriptors first, then the sockets. The driver
 * owns the array, which is valid until the next call. */
struct pollfd *lq_driver_pollfds(struct lq_driver *driver, const struct pollfd *own, size_t n_own,
                                 nfds_t *ret_n);

/* Takes the results after they were polled. Sockets may have been opened or closed meanwhile. */
void lq_driver_polled(struct lq_driver *driver, size_t n_own, nfds_t n);

/* Blocks until one of the sockets or of the caller's descriptors has an event. */
void lq_driver_poll(struct lq_driver *driver, const struct pollfd *own, size_t n_own);

#endif
