/* The set of all client connections, and its share of an event loop iteration. */
#include "lq_check.h"
#include "lq_clients_impl.h"
#include "lq_mem.h"

struct lq_clients *lq_clients_new(const struct lq_clients_options *options)
{
    struct lq_clients *clients = lq_calloc(1, sizeof *clients);
    clients->with = *options;
    lq_list_init(&clients->conns);
    lq_list_init(&clients->lingering);
    lq_list_init(&clients->watched);
    lq_listeners_init(clients);
    LQ_CHECK(uv_timer_init(options->loop, &clients->watch) == 0);
    return clients;
}

void lq_clients_close(struct lq_clients *clients)
{
    if (clients != NULL) {
        lq_clients_stop_listening(clients);
        uv_close((uv_handle_t *)&clients->watch, NULL);
    }
}

void lq_clients_free(struct lq_clients *clients)
{
    if (clients == NULL) {
        return;
    }
    lq_eviction_done(&clients->unproven);
    for (size_t i = 0; i < LQ_STRANGER_KINDS; i++) {
        lq_eviction_done(&clients->strangers[i]);
    }
    lq_free(clients);
}

struct lq_clients_counts lq_clients_counts(const struct lq_clients *clients)
{
    return (struct lq_clients_counts){
        .open = clients->n_conns, .plain = clients->n_plain_conns, .max = clients->with.max_conns};
}

/* ---- Iterations. */

void lq_clients_reset_budget(struct lq_clients *clients)
{
    clients->n_calls = 0;
}

void lq_clients_flush_if_full(struct lq_clients *clients)
{
    if (lq_hub_input_work(clients->with.hub) + clients->n_calls * LQ_ITERATION_CALL_COST >=
        LQ_ITERATION_WORK) {
        clients->with.iterate(clients->with.context);
    }
}

bool lq_clients_serve_next(struct lq_clients *clients, uint64_t now_ms)
{
    struct lq_session *session;
    struct lq_client_conn *conn;
    if (clients->n_calls >= LQ_ITERATION_CALLS) {
        return false;
    }
    session = lq_hub_take_touched(clients->with.hub);
    if (session != NULL) {
        lq_client_conn_serve(lq_session_link(session));
    }
    conn = clients->with.http == NULL ? NULL : lq_http_take_touched(clients->with.http, now_ms);
    if (conn != NULL) {
        lq_client_conn_serve(conn);
    }
    return session != NULL || conn != NULL;
}

static uint64_t linger_deadline(const struct lq_clients *clients)
{
    return lq_list_is_empty(&clients->lingering)
               ? LQ_NEVER
               : LQ_CONTAINER(clients->lingering.next, struct lq_client_conn, in_lingering)
                     ->linger_until_ms;
}

void lq_clients_expire(struct lq_clients *clients, uint64_t now_ms)
{
    while (linger_deadline(clients) <= now_ms && clients->n_calls < LQ_ITERATION_CALLS) {
        lq_client_conn_close(
            LQ_CONTAINER(clients->lingering.next, struct lq_client_conn, in_lingering));
    }
    lq_strangers_evict(clients);
}

uint64_t lq_clients_deadline(const struct lq_clients *clients)
{
    return lq_earlier(linger_deadline(clients),
                      clients->with.http == NULL ? LQ_NEVER : lq_http_deadline(clients->with.http));
}

bool lq_clients_disconnect(struct lq_clients *clients)
{
    while (!lq_list_is_empty(&clients->conns) && clients->n_calls < LQ_ITERATION_CALLS) {
        lq_client_conn_close(LQ_CONTAINER(clients->conns.next, struct lq_client_conn, in_conns));
    }
    return lq_list_is_empty(&clients->conns);
}

/* ---- Certificates. */

/* If the certificate has only expired, the requests that it has authorized keep their places. */
static void recheck_client(struct lq_client_conn *conn)
{
    struct lq_security *security = conn->clients->with.security;
    enum lq_port_kind port = conn->protocol->port;
    bool has_expired = false;
    bool must_revoke =
        lq_security_recheck_client(security, port, &conn->stream, &has_expired) != NULL ||
        (has_expired && !conn->protocol->drain(conn) &&
         lq_security_recheck(security, port, &conn->stream) != NULL);
    if (must_revoke) {
        conn->protocol->revoke(conn);
    }
}

void lq_clients_check_certificates(struct lq_clients *clients)
{
    for (struct lq_list *at = clients->conns.next; at != &clients->conns; at = at->next) {
        struct lq_client_conn *conn = LQ_CONTAINER(at, struct lq_client_conn, in_conns);
        if (conn->protocol != NULL) {
            recheck_client(conn);
        }
    }
}
