/* The client ports and their connections, for the binary protocol and the HTTP lock API. Input goes
 * to the hub's sessions as it arrives. The owner runs the hub once per event loop iteration, and then
 * has the responses written.
 *
 * System calls have a budget (LQ_ITERATION_WORK), so that many connections cannot delay timers and
 * peers. Work beyond it is left for the next iteration. */
#ifndef LQ_CLIENTS_H
#define LQ_CLIENTS_H

#include "lq_http_api.h"
#include "lq_session_hub.h"
#include "lq_tls_shared_state.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct lq_clients;

enum lq_listener_kind {
    LQ_LISTENER_BINARY,
    LQ_LISTENER_HTTP,
    LQ_LISTENERS,
};

/* The pointers are borrowed. */
struct lq_clients_options {
    uv_loop_t *loop;
    struct lq_hub *hub;
    struct lq_http *http;         /* NULL if the HTTP lock API is disabled */
    struct lq_security *security; /* NULL without TLS */
    bool requires_identity;
    uint64_t max_conns;       /* for both ports together */
    bool is_limited_by_files; /* `max_conns` comes from the open file limit, not from the option */
    /* Runs an iteration at once, because much input has accumulated. */
    void (*iterate)(void *context);
    void *context;
};

struct lq_clients_counts {
    uint64_t open, plain, max;
};

struct lq_listener_status {
    enum lq_port_kind port;
    const char *address; /* as bound; valid as long as the lq_clients */
    bool is_public;
    uint64_t evictions;
};

struct lq_clients *lq_clients_new(const struct lq_clients_options *options);

/* Closes all handles except connections. Accepts NULL. */
void lq_clients_close(struct lq_clients *clients);

/* Call it after the event loop has ended. Accepts NULL. */
void lq_clients_free(struct lq_clients *clients);

/* Logs an error and returns false on failure. */
bool lq_clients_listen(struct lq_clients *clients, enum lq_listener_kind kind, const char *address);

void lq_clients_stop_listening(struct lq_clients *clients);

void lq_clients_reset_budget(struct lq_clients *clients);

/* Serves the next connection of the hub and the next one of the HTTP lock API, so that neither can
 * starve the other. Returns false if none needed attention, or the budget is used up. */
bool lq_clients_serve_next(struct lq_clients *clients, uint64_t now_ms);

/* Closes connections that have lingered long enough, and strangers (HTTP connections that have not
 * authenticated) that take too much memory. */
void lq_clients_expire(struct lq_clients *clients, uint64_t now_ms);

/* Returns when lq_clients_expire or the HTTP lock API next has work, or LQ_NEVER. */
uint64_t lq_clients_deadline(const struct lq_clients *clients);

/* Closes as many connections as the budget allows. Returns true when none is left. */
bool lq_clients_disconnect(struct lq_clients *clients);

/* Ends the connections whose certificates are no longer accepted. */
void lq_clients_check_certificates(struct lq_clients *clients);

struct lq_clients_counts lq_clients_counts(const struct lq_clients *clients);

struct lq_listener_status lq_clients_listener(const struct lq_clients *clients,
                                              enum lq_listener_kind kind);

/* The `on_denied` callback of lq_hub, which logs the request. */
void lq_client_conn_denied(void *link, const struct lq_need *need);

/* The `round_trip_ms` callback of lq_hub. */
uint64_t lq_client_conn_round_trip_ms(void *link);

/* The `delivery` callback of lq_http. */
enum lq_http_delivery lq_client_conn_delivery(void *link);

#endif
