/* Graceful shutdown after a signal. It advances at most one phase per event loop iteration:
 *
 *    SERVING -> TRANSFERRING   clients are told to switch servers, but are still served while a
 *                              leader transfers its leadership
 *            -> RESPONDING     waiting acquires are canceled; each client gets all its responses,
 *                              then ERROR with LQ_WIRE_SHUTTING_DOWN
 *            -> FLUSHING       clients have FLUSH_MS to read their last responses
 *            -> CLOSING        connections are closed and undelivered grants are released
 *            -> LEAVING        a log entry removes this node's waiters (closes its origin), so
 *                              that they do not hold up other waiters
 *            -> closed
 *
 * In a cluster, the Raft log decides whether a grant or its cancel came first, so RESPONDING takes
 * one or two commits. If a client's requests are not resolved within RESPOND_MS, its connection is
 * closed without the ERROR frame. The missing frame tells the client that the outcomes are unknown.
 * An in-memory server skips the cluster phases and has all responses immediately. A failed node is
 * closed immediately, in any phase. */
#include "lq_clock.h"
#include "lq_libc.h"
#include "lq_log.h"
#include "lq_server_impl.h"

#include <signal.h>

/* Timeout for resolving pending requests during shutdown. The node that takes over as leader may
 * itself fail at that moment, so the timeout is longer than an election. A slow cluster adds
 * lq_hub_extra_ms. */
#define RESPOND_MS 2000

/* Time for clients to read their last responses. The value is small, so that an in-memory server
 * stops within a second. */
#define FLUSH_MS 300

/* Timeout for releasing undelivered grants. Their leases would expire anyway. */
#define CLOSE_MS 500

/* Delay before a restart, in which the admin API sends its response to the request. */
#define RESTART_MS 100

/* Interval at which a phase checks whether it is complete. */
#define STEP_MS 10

/* Enters shutdown phase `step`, with a timeout of `limit_ms`. */
static void begin_step(struct lq_server *server, enum lq_stop_step step, uint64_t now_ms,
                       uint64_t limit_ms)
{
    server->stop = step;
    server->stop_at_ms = now_ms;
    server->stop_limit_ms = now_ms + limit_ms;
}

/* Schedules the next check of the current phase, and returns true if the phase has timed out. */
static bool step_timed_out(struct lq_server *server, uint64_t now_ms)
{
    server->stop_at_ms = lq_earlier(now_ms + STEP_MS, server->stop_limit_ms);
    return now_ms >= server->stop_limit_ms;
}

static void start_responding(struct lq_server *server, uint64_t now_ms)
{
    begin_step(server, LQ_STOP_RESPONDING, now_ms, RESPOND_MS + lq_hub_extra_ms(server->hub));
    lq_clients_stop_listening(server->clients);
    lq_hub_stop(server->hub);
    if (server->http != NULL) {
        lq_http_stop(server->http);
    }
}

void lq_server_restart(struct lq_server *server)
{
    if (server->stop == LQ_STOP_SERVING && !server->is_restarting) {
        server->is_restarting = true;
        server->stop_at_ms = lq_clock_ms() + RESTART_MS;
    }
}

void lq_server_stop(struct lq_server *server, int signum)
{
    uint64_t now_ms = lq_clock_ms();
    server->is_restarting = false;
    if (server->stop != LQ_STOP_SERVING) {
        return;
    }
    lq_log(LQ_LOG_INFO, "stopping", LQ_TEXT("signal", lq_libc_signal_name(signum)),
           LQ_NUMBER("connections", lq_clients_counts(server->clients).open));
    lq_sd_notify_stopping(&server->notify);
    if (server->node == NULL) {
        start_responding(server, now_ms);
        return;
    }
    begin_step(server, LQ_STOP_TRANSFERRING, now_ms, 0);
    lq_hub_announce_shutdown(server->hub);
    lq_node_transfer_leadership(server->node);
}

static void advance_transferring(struct lq_server *server, uint64_t now_ms)
{
    if (lq_node_transfer_is_done(server->node)) {
        start_responding(server, now_ms);
    } else {
        server->stop_at_ms = now_ms + STEP_MS;
    }
}

static void advance_responding(struct lq_server *server, uint64_t now_ms)
{
    if (lq_hub_has_stopped(server->hub) || step_timed_out(server, now_ms)) {
        begin_step(server, LQ_STOP_FLUSHING, now_ms, FLUSH_MS);
    }
}

static void advance_flushing(struct lq_server *server, uint64_t now_ms)
{
    if (lq_clients_counts(server->clients).open > 0 && !step_timed_out(server, now_ms)) {
        return;
    }
    if (!lq_clients_disconnect(server->clients)) {
        /* Close the remaining connections in the next event loop iteration. */
        server->stop_at_ms = now_ms;
    } else if (server->node == NULL) {
        lq_server_close(server);
    } else {
        begin_step(server, LQ_STOP_CLOSING, now_ms, CLOSE_MS);
    }
}

static void advance_closing(struct lq_server *server, uint64_t now_ms)
{
    if (lq_hub_is_empty(server->hub) || step_timed_out(server, now_ms)) {
        begin_step(server, LQ_STOP_LEAVING, now_ms, 0);
        lq_node_leave(server->node);
    }
}

static void advance_leaving(struct lq_server *server, uint64_t now_ms)
{
    if (lq_node_has_left(server->node)) {
        lq_server_close(server);
    } else {
        server->stop_at_ms = now_ms + STEP_MS;
    }
}

void lq_server_advance_shutdown(struct lq_server *server, uint64_t now_ms)
{
    if (server->node != NULL && lq_node_has_failed(server->node)) {
        lq_sd_notify_close(&server->notify); /* a failed node has no status to report */
        lq_clients_stop_listening(server->clients);
        if (lq_clients_disconnect(server->clients)) {
            lq_server_close(server);
        } else {
            /* Schedule another event loop iteration to close the remaining connections. Without
             * this, the loop might never wake up. */
            server->stop_at_ms = now_ms;
        }
        return;
    }
    switch (server->stop) {
    case LQ_STOP_SERVING:
        if (server->is_restarting && now_ms >= server->stop_at_ms) {
            start_responding(server, now_ms);
        }
        break;
    case LQ_STOP_TRANSFERRING:
        advance_transferring(server, now_ms);
        break;
    case LQ_STOP_RESPONDING:
        advance_responding(server, now_ms);
        break;
    case LQ_STOP_FLUSHING:
        advance_flushing(server, now_ms);
        break;
    case LQ_STOP_CLOSING:
        advance_closing(server, now_ms);
        break;
    case LQ_STOP_LEAVING:
        advance_leaving(server, now_ms);
        break;
    }
}
