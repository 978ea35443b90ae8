/* How a server stops after a signal, a step per turn as soon as each is done:
 *
 *   SERVING -> HANDING_OVER   clients are told to ask elsewhere, and served still, while a leader
 *                             hands leadership over
 *           -> ANSWERING      what waits is taken back; each client has all its answers, then E 6
 *           -> DISMISSING     STOP_MS for clients to take their last answers
 *           -> CLOSING        connections are closed, grants that nobody heard of released
 *           -> LEAVING        the node's origin is closed, so that nobody waits for its clients
 *           -> closed
 *
 * In a cluster the log decides what was granted before it could be taken back, so ANSWERING takes a
 * commit or two. A client whose requests are not decided within ANSWER_MS gets no E 6: its
 * connection is closed, and it knows that it does not know. Simple mode skips the steps of a node,
 * and has all answers at once. A node that failed is closed at once, from wherever it is. */
#include "lq_clock.h"
#include "lq_log.h"
#include "lq_server_impl.h"

#include <signal.h>
#include <string.h>

/* How long the cluster has to decide what waits here: longer than an election takes, should the
 * next leader fail in this very moment. */
#define RESPOND_MS 2000

/* How long clients have to read their last answers: a little less than the promised second. */
#define FLUSH_MS 300

/* How long grants that nobody heard of may take to be released. Their leases end anyway. */
#define CLOSE_MS 500

/* How often a step looks whether it is done. */
#define STEP_MS 10

/* The next step begins, and is given up after `limit_ms`. */
static void begin_step(struct lq_server *server, enum lq_stop_step step, uint64_t now_ms,
                       uint64_t limit_ms)
{
    server->stop = step;
    server->stop_at_ms = now_ms;
    server->stop_limit_ms = now_ms + limit_ms;
}

/* Looks again in a moment; true once the step has lasted too long. */
static bool step_timed_out(struct lq_server *server, uint64_t now_ms)
{
    server->stop_at_ms = lq_earlier(now_ms + STEP_MS, server->stop_limit_ms);
    return now_ms >= server->stop_limit_ms;
}

static void start_responding(struct lq_server *server, uint64_t now_ms)
{
    begin_step(server, LQ_STOP_RESPONDING, now_ms, RESPOND_MS);
    lq_listener_stop(&server->listener);
    lq_hub_stop(server->hub);
}

void lq_server_stop(struct lq_server *server, int signum)
{
    uint64_t now_ms = lq_clock_ms();
    if (server->stop != LQ_STOP_SERVING) {
        return;
    }
    lq_log(LQ_LOG_INFO, "stopping", LQ_TEXT("signal", sigabbrev_np(signum)),
           LQ_NUMBER("connections", server->n_conns));
    lq_sd_notify_stopping(&server->notify);
    if (server->node == NULL) {
        start_responding(server, now_ms);
        return;
    }
    begin_step(server, LQ_STOP_TRANSFERRING, now_ms, 0);
    lq_hub_announce_shutdown(server->hub);
    lq_node_transfer_leadership(server->node);
}

/* Closes connections, as many as a turn may; true when there are none left. */
static bool close_conns(struct lq_server *server)
{
    while (!lq_list_is_empty(&server->conns) && server->n_calls < LQ_TURN_CALLS) {
        lq_client_conn_close(LQ_CONTAINER(server->conns.next, struct lq_client_conn, in_conns));
    }
    return lq_list_is_empty(&server->conns);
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
    if (!lq_list_is_empty(&server->conns) && !step_timed_out(server, now_ms)) {
        return;
    }
    if (!close_conns(server)) {
        server->stop_at_ms = now_ms; /* the rest in the next turn */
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
        lq_sd_notify_close(&server->notify); /* there is nothing to look at any more */
        lq_listener_stop(&server->listener);
        if (close_conns(server)) {
            lq_server_close(server);
        } else {
            server->stop_at_ms =
                now_ms; /* the rest in the next turn, which nothing else may bring */
        }
        return;
    }
    switch (server->stop) {
    case LQ_STOP_SERVING:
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
