#include "sim_observers.h"

#include "lq_buffer.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "sim_checks.h"
#include "sim_client_key_names.h"

#include <inttypes.h>
#include <string.h>

#define N_OBSERVERS 3
#define N_WATCHES   3

/* Interval between an observer's actions, and between its pings. */
#define TICK_US (500 * SIM_MS)

/* An observer abandons a connection whose ping is unanswered for this many ticks. */
#define SILENT_TICKS 10

#define POLL_US (3 * SIM_MS)

struct slot {
    uint64_t id; /* 0 if the watch has ended */
    struct sim_watch watch;
};

struct observer {
    struct sim_observers *all;
    unsigned number;
    uint64_t event;
    struct sim_conn *conn; /* NULL if not connected */
    uint32_t node;
    bool must_move; /* the node has ended a watch */
    bool is_reading;
    unsigned n_silent_ticks; /* since the ping that is unanswered; 0 if there is none */
    struct lq_buffer in;
    struct slot slots[N_WATCHES];
};

struct sim_observers {
    struct sim *sim;
    struct sim_checks *checks;
    struct lq_rand rand;
    uint64_t last_id;
    struct observer items[N_OBSERVERS];
    struct observer poller; /* see sim_observers_poll */
    uint64_t poll_until_us;
};

static uint64_t below(struct observer *observer, uint64_t n)
{
    return lq_rand_below(&observer->all->rand, n);
}

/* ---- Responses. */

static void on_watch_frame(struct observer *observer, struct slot *slot,
                           const struct lq_frame *frame)
{
    struct sim_observers *all = observer->all;
    sim_trace(all->sim,
              "    observer %u: %c for key %u from node %u: revision %" PRIu64
              ", %u holders, reason %u",
              observer->number, frame->op, slot->watch.key, observer->node, frame->revision,
              frame->holders, frame->code);
    if (sim_key_of(frame->key, frame->key_len) != slot->watch.key) {
        sim_fail(all->sim, "watches: node %u confuses two keys", observer->node);
    } else if (frame->op == LQ_OP_WATCH) {
        sim_checks_watch_event(all->checks, &slot->watch, frame);
        slot->id = slot->watch.mode == LQ_WATCH_ONCE ? 0 : slot->id;
    } else if (frame->code >= LQ_REASON_LEVEL && frame->code <= LQ_REASON_QUARANTINE) {
        slot->id = 0;
        observer->must_move = true;
    } else {
        sim_fail(all->sim, "watches: node %u ends a valid watch with reason %u", observer->node,
                 frame->code);
    }
}

static void on_frame(struct observer *observer, const struct lq_frame *frame)
{
    bool is_pong = frame->op == LQ_OP_PING && frame->owner == 0;
    bool is_of_watch = frame->op == LQ_OP_WATCH || frame->op == LQ_OP_FAILED;
    if (is_pong) {
        observer->n_silent_ticks = 0;
    }
    for (struct slot *slot = observer->slots; slot < observer->slots + N_WATCHES; slot++) {
        if (slot->id != 0 && is_pong) {
            /* Counting pongs leaves out the time in which either side was not running. */
            sim_checks_watch_alive(observer->all->checks, &slot->watch, TICK_US);
        } else if (is_of_watch && slot->id == frame->owner) {
            on_watch_frame(observer, slot, frame);
        }
    }
}

static void on_bytes(void *argument, const uint8_t *bytes, size_t len)
{
    struct observer *observer = argument;
    struct lq_buffer *in = &observer->in;
    struct lq_frame frame;
    enum lq_decoded decoded;
    size_t at = 0, used = 0;
    lq_buffer_add(in, bytes, len);
    while ((decoded = lq_response_decode(in->bytes + at, in->len - at, &frame, &used)) ==
           LQ_DECODED_FRAME) {
        on_frame(observer, &frame);
        at += used;
    }
    if (decoded == LQ_DECODED_BAD) {
        sim_fail(observer->all->sim, "frames: node %u sent an invalid frame to an observer",
                 observer->node);
    }
    memmove(in->bytes, in->bytes + at, in->len - at);
    in->len -= at;
}

static void on_closed(void *argument)
{
    struct observer *observer = argument;
    observer->conn = NULL;
}

/* ---- Requests. */

static void send_frame(struct observer *observer, const struct lq_frame *frame)
{
    uint8_t bytes[LQ_FRAME_MAX];
    sim_conn_send(observer->conn, bytes, lq_request_encode(frame, bytes, sizeof bytes));
}

static void send_for(struct observer *observer, const struct slot *slot, uint8_t op)
{
    uint8_t name[SIM_KEY_NAME];
    send_frame(observer,
               &(struct lq_frame){.op = op,
                                  .mode = slot->watch.mode,
                                  .owner = slot->id,
                                  .key = name,
                                  .key_len = (uint16_t)sim_key_name(slot->watch.key, name)});
}

/* Half of the watches are on the first four keys, which the clients use most. */
static void start_watch(struct observer *observer, struct slot *slot, uint8_t mode)
{
    slot->id = ++observer->all->last_id;
    slot->watch.node = observer->node;
    slot->watch.key = (uint32_t)below(observer, below(observer, 2) == 0 ? 4 : SIM_OBSERVED_KEYS);
    slot->watch.mode = mode;
    sim_checks_watch_sent(observer->all->checks, &slot->watch);
    send_for(observer, slot, LQ_OP_WATCH);
}

static void disconnect(struct observer *observer)
{
    if (observer->conn != NULL) {
        sim_conn_close(observer->conn);
        observer->conn = NULL;
    }
}

static void reconnect(struct observer *observer, uint32_t node)
{
    static const struct sim_conn_events events = {
        .on_bytes = on_bytes, .on_eof = on_closed, .on_reset = on_closed};
    struct sim *sim = observer->all->sim;
    disconnect(observer);
    observer->node = node;
    if (sim_is_calm(sim) && !sim_checks_must_serve(observer->all->checks, observer->node)) {
        return;
    }
    observer->conn = sim_connect(sim, observer->node, &events, observer);
    observer->must_move = false;
    observer->is_reading = true;
    observer->n_silent_ticks = 0;
    observer->in.len = 0;
    memset(observer->slots, 0, sizeof observer->slots);
    if (observer->conn != NULL) {
        send_frame(observer, &(struct lq_frame){.op = LQ_OP_PING, .owner = LQ_PROBE_3_NONCE});
    }
}

static void act(struct observer *observer)
{
    /* The last mode is not used once faults have stopped, because the watches must then stay. */
    static const uint8_t modes[] = {LQ_WATCH_CHANGES, LQ_WATCH_CHANGES, LQ_WATCH_CHANGES,
                                    LQ_WATCH_FORCED, LQ_WATCH_ONCE};
    bool is_calm = sim_is_calm(observer->all->sim);
    if (observer->is_reading ? !is_calm && below(observer, 30) == 0 : below(observer, 3) == 0) {
        observer->is_reading = !observer->is_reading;
        sim_conn_set_window(observer->conn,
                            observer->is_reading ? UINT64_MAX : below(observer, 99));
    }
    for (struct slot *slot = observer->slots; slot < observer->slots + N_WATCHES; slot++) {
        if (slot->id != 0 && !is_calm && below(observer, 100) == 0) {
            send_for(observer, slot, LQ_OP_UNWATCH);
            slot->id = 0;
        }
        if (slot->id == 0) {
            start_watch(observer, slot, modes[below(observer, sizeof modes - is_calm)]);
        }
    }
    if (observer->n_silent_ticks++ == 0) {
        send_frame(observer, &(struct lq_frame){.op = LQ_OP_PING});
    }
}

static void tick(struct sim *sim, void *argument)
{
    struct observer *observer = argument;
    if (observer->conn == NULL || observer->must_move || observer->n_silent_ticks > SILENT_TICKS) {
        reconnect(observer, (uint32_t)(1 + below(observer, sim_n_nodes(sim))));
    }
    if (observer->conn != NULL) {
        act(observer);
    }
    observer->event = sim_at(sim, sim_now(sim) + TICK_US, tick, observer);
}

static void poll_once(struct sim *sim, void *argument)
{
    struct observer *poller = argument;
    poller->event = 0;
    if (poller->conn == NULL || sim_now(sim) >= poller->all->poll_until_us) {
        disconnect(poller);
        return;
    }
    start_watch(poller, &poller->slots[0], LQ_WATCH_ONCE);
    poller->event = sim_at(sim, sim_now(sim) + POLL_US, poll_once, poller);
}

void sim_observers_poll(struct sim_observers *observers, uint32_t node, uint64_t us)
{
    sim_cancel(observers->sim, observers->poller.event);
    observers->poll_until_us = sim_now(observers->sim) + us;
    reconnect(&observers->poller, node);
    poll_once(observers->sim, &observers->poller);
}

/* ---- All observers. */

struct sim_observers *sim_observers_start(struct sim *sim, struct sim_checks *checks)
{
    struct sim_observers *all = lq_calloc(1, sizeof *all);
    all->sim = sim;
    all->checks = checks;
    all->rand = lq_rand_of(lq_rand_next(sim_rand(sim)), 2);
    all->poller = (struct observer){.all = all, .number = N_OBSERVERS};
    lq_buffer_init(&all->poller.in);
    for (unsigned i = 0; i < N_OBSERVERS; i++) {
        struct observer *observer = &all->items[i];
        observer->all = all;
        observer->number = i;
        lq_buffer_init(&observer->in);
        observer->event = sim_at(sim, sim_now(sim) + below(observer, TICK_US), tick, observer);
    }
    return all;
}

static bool has_converged(const struct observer *observer)
{
    for (const struct slot *slot = observer->slots; slot < observer->slots + N_WATCHES; slot++) {
        if (observer->conn == NULL || slot->id == 0 ||
            slot->watch.revision < sim_checks_watch_target(observer->all->checks, &slot->watch)) {
            return false;
        }
    }
    return true;
}

bool sim_observers_have_converged(const struct sim_observers *observers)
{
    for (unsigned i = 0; i < N_OBSERVERS; i++) {
        if (!has_converged(&observers->items[i])) {
            return false;
        }
    }
    return true;
}

static void stop(struct observer *observer)
{
    sim_cancel(observer->all->sim, observer->event);
    disconnect(observer);
    lq_buffer_done(&observer->in);
}

void sim_observers_stop(struct sim_observers *observers)
{
    for (unsigned i = 0; i < N_OBSERVERS; i++) {
        stop(&observers->items[i]);
    }
    stop(&observers->poller);
    lq_free(observers);
}
