/* Resolves peer host names, each on a detached thread, because getaddrinfo can block indefinitely.
 * libuv's thread pool is not used, because the event loop and process exit would wait for its
 * threads. */
#ifndef LQ_RESOLVER_H
#define LQ_RESOLVER_H

#include <netdb.h>
#include <uv.h>

/* One DNS lookup. */
struct lq_resolver;

/* `code` is 0 or an error for gai_strerror. The callback must free `infos` with freeaddrinfo. */
typedef void lq_resolved_fn(void *context, int code, struct addrinfo *infos);

/* Starts a lookup. `on_done` is called once on the loop's thread, and the lookup is then freed.
 * Returns NULL if no thread can be created. */
struct lq_resolver *lq_resolver_start(uv_loop_t *loop, const char *host, const char *port,
                                      lq_resolved_fn *on_done, void *context);

/* Cancels a lookup that has not finished. `on_done` is not called. */
void lq_resolver_close(struct lq_resolver *resolver);

#endif
