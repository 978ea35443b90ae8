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
#define ANSWER_MS 2000

/* How long clients have to read their last answers: a little less than the promised second. */
#define STOP_MS 300

/* How long grants that nobody heard of may take to be released. Their leases end anyway. */
#define CLOSE_MS 500

/* How often a step looks whether it is done. */
#define STEP_MS 10

/* The next step begins, and is given up after `limit_ms`. */
static void begin(struct lq_server *server, enum lq_stop_step step, uint64_t now_ms,
                  uint64_t limit_ms)
{
    server->stop = step;
    server->stop_at_ms = now_ms;
    server->stop_limit_ms = now_ms + limit_ms;
}

/* Looks again in a moment; true once the step has lasted too long. */
static bool is_over(struct lq_server *server, uint64_t now_ms)
{
    server->stop_at_ms = lq_earlier(now_ms + STEP_MS, server->stop_limit_ms);
    return now_ms >= server->stop_limit_ms;
}

static void answer(struct lq_server *server, uint64_t now_ms)
{
    begin(server, LQ_STOP_ANSWERING, now_ms, ANSWER_MS);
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
           LQ_NUMBER("connections", server->n_links));
    lq_sd_notify_stopping(&server->notify);
    if (server->node == NULL) {
        answer(server, now_ms);
        return;
    }
    begin(server, LQ_STOP_HANDING_OVER, now_ms, 0);
    lq_hub_turn_away(server->hub);
    lq_node_hand_over(server->node);
}

/* Closes connections, as many as a turn may; true when there are none left. */
static bool close_links(struct lq_server *server)
{
    while (!lq_list_is_empty(&server->links) && server->n_calls < LQ_TURN_CALLS) {
        lq_client_conn_close(LQ_CONTAINER(server->links.next, struct lq_client_conn, in_links));
    }
    return lq_list_is_empty(&server->links);
}

static void hand_over(struct lq_server *server, uint64_t now_ms)
{
    if (lq_node_has_handed_over(server->node)) {
        answer(server, now_ms);
    } else {
        server->stop_at_ms = now_ms + STEP_MS;
    }
}

static void go_on_answering(struct lq_server *server, uint64_t now_ms)
{
    if (lq_hub_has_stopped(server->hub) || is_over(server, now_ms)) {
        begin(server, LQ_STOP_DISMISSING, now_ms, STOP_MS);
    }
}

static void dismiss(struct lq_server *server, uint64_t now_ms)
{
    if (!lq_list_is_empty(&server->links) && !is_over(server, now_ms)) {
        return;
    }
    if (!close_links(server)) {
        server->stop_at_ms = now_ms; /* the rest in the next turn */
    } else if (server->node == NULL) {
        lq_server_close(server);
    } else {
        begin(server, LQ_STOP_CLOSING, now_ms, CLOSE_MS);
    }
}

static void leave_when_clean(struct lq_server *server, uint64_t now_ms)
{
    if (lq_hub_is_empty(server->hub) || is_over(server, now_ms)) {
        begin(server, LQ_STOP_LEAVING, now_ms, 0);
        lq_node_leave(server->node);
    }
}

static void leave(struct lq_server *server, uint64_t now_ms)
{
    if (lq_node_has_left(server->node)) {
        lq_server_close(server);
    } else {
        server->stop_at_ms = now_ms + STEP_MS;
    }
}

void lq_server_go_on_stopping(struct lq_server *server, uint64_t now_ms)
{
    if (server->node != NULL && lq_node_has_failed(server->node)) {
        lq_sd_notify_close(&server->notify); /* there is nothing to look at any more */
        lq_listener_stop(&server->listener);
        if (close_links(server)) {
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
    case LQ_STOP_HANDING_OVER:
        hand_over(server, now_ms);
        break;
    case LQ_STOP_ANSWERING:
        go_on_answering(server, now_ms);
        break;
    case LQ_STOP_DISMISSING:
        dismiss(server, now_ms);
        break;
    case LQ_STOP_CLOSING:
        leave_when_clean(server, now_ms);
        break;
    case LQ_STOP_LEAVING:
        leave(server, now_ms);
        break;
    }
}
