/* Liveness checks for connections whose failure the kernel may not report. */
#include "lq_check.h"
#include "lq_clients_impl.h"

/* Interval between liveness checks of a client connection. */
#define WATCH_MS 1000

/* A client is assumed to be alive for this long after a write to it. */
#define UNACKED_GRACE_MS 4000

static bool needs_watch(const struct lq_client_conn *conn)
{
    return conn->is_blocked || conn->interest == 0 || conn->is_unacked;
}

/* Returns true if the connection is active and the server has recently written to it. The liveness
 * check of such a connection is postponed. The client will probably send more input, and that input
 * proves it alive without extra system calls. */
static bool is_in_grace_period(const struct lq_client_conn *conn)
{
    return !conn->is_blocked && conn->interest != 0 &&
           uv_now(conn->clients->with.loop) < conn->unacked_since_ms + UNACKED_GRACE_MS;
}

static void check_alive(struct lq_client_conn *conn)
{
    if (lq_stream_is_unresponsive(&conn->stream)) {
        lq_client_conn_close(conn);
    } else if (conn->is_unacked && lq_stream_is_all_acknowledged(&conn->stream)) {
        conn->is_unacked = false;
    }
}

static void on_watch(uv_timer_t *timer);

static void watch_again(struct lq_clients *clients, uint64_t in_ms)
{
    LQ_CHECK(uv_timer_start(&clients->watch, on_watch, in_ms, 0) == 0);
}

/* Runs the liveness checks of client connections that are due. A checked connection moves to the
 * end of the list, so the first one in the list has waited longest. If many clients go silent
 * together, the checks are spread over several event loop iterations. */
static void on_watch(uv_timer_t *timer)
{
    struct lq_clients *clients = LQ_CONTAINER(timer, struct lq_clients, watch);
    uint64_t now_ms = uv_now(clients->with.loop);
    unsigned n_checks = 0;
    while (!lq_list_is_empty(&clients->watched) && n_checks < LQ_ITERATION_CALLS) {
        struct lq_client_conn *conn =
            LQ_CONTAINER(clients->watched.next, struct lq_client_conn, in_watched);
        if (now_ms < conn->checked_at_ms + WATCH_MS) {
            break;
        }
        lq_list_remove(&conn->in_watched);
        if (needs_watch(conn)) {
            conn->checked_at_ms = now_ms;
            lq_list_append(&clients->watched, &conn->in_watched);
            if (!is_in_grace_period(conn)) {
                n_checks++;
                check_alive(conn);
            }
        }
    }
    if (!lq_list_is_empty(&clients->watched)) {
        watch_again(clients, n_checks == LQ_ITERATION_CALLS ? 1 : WATCH_MS);
    }
}

void lq_liveness_watch(struct lq_client_conn *conn)
{
    struct lq_clients *clients = conn->clients;
    if (lq_list_is_empty(&conn->in_watched)) {
        conn->checked_at_ms = uv_now(clients->with.loop);
        lq_list_append(&clients->watched, &conn->in_watched);
    }
    if (!uv_is_active((uv_handle_t *)&clients->watch)) {
        watch_again(clients, WATCH_MS);
    }
}
