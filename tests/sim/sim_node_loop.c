/* One iteration of a node's event loop, in the order that lq_replica.h specifies: run timers,
 * handle events, serve client sessions, flush one batch, and execute the replica's I/O requests
 * (effects). */
#include "sim_checks.h"
#include "sim_conn.h"
#include "sim_job_run.h"
#include "sim_world.h"

#include "lq_mem.h"
#include "lq_peer_message.h"
#include "lq_replica_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct sim_input *sim_input_new(enum sim_input_kind kind, const uint8_t *bytes, size_t len)
{
    struct sim_input *input = lq_malloc(sizeof *input + len);
    *input = (struct sim_input){.kind = kind, .len = len};
    lq_list_init(&input->in_list);
    if (bytes != NULL) {
        memcpy(input->bytes, bytes, len);
    }
    return input;
}

void sim_node_input(struct sim_node *node, struct sim_input *input)
{
    if (!node->is_up) {
        sim_network_dequeue(node->sim, input);
        lq_free(input);
        return;
    }
    lq_list_append(&node->inputs, &input->in_list);
    sim_node_wake(node);
}

/* ---- Inputs. */

static void handle_disk(struct sim_node *node, const struct sim_input *input)
{
    struct lq_replica *replica = node->replica;
    if (input->disk == LQ_EFFECT_ALLOCATE && input->flag) {
        lq_replica_no_space(replica);
    } else if (input->disk == LQ_EFFECT_ALLOCATE) {
        lq_replica_allocated(replica, lq_rand_next(&node->sim->rand) | 1);
    } else if (input->disk == LQ_EFFECT_SEGMENT) {
        lq_replica_segment_ready(replica);
    } else if (input->disk == LQ_EFFECT_WRITE) {
        sim_invariants_written(node);
        lq_replica_written(replica);
    } else if (input->disk == LQ_EFFECT_DELETE) {
        lq_replica_deleted(replica);
    } else if (input->flag) {
        lq_replica_snapshot_failed(replica, input->number != 0);
    } else if (input->disk == LQ_EFFECT_SNAPSHOT_FINISH) {
        lq_replica_snapshot_finished(replica, input->number != 0);
    } else if (input->disk == LQ_EFFECT_SNAPSHOT_LOAD) {
        lq_replica_snapshot_loaded(replica, input->bytes, input->len);
    } else if (input->disk == LQ_EFFECT_SNAPSHOT_READ) {
        lq_replica_snapshot_read(replica, input->number, input->bytes, input->len);
    }
}

/* Waits for the worst moment: a cursor is about to be rebuilt, and a follower may commit early. */
static void try_to_drop_cursors(struct sim_node *node, const struct sim_input *input)
{
    const struct lq_engine *engine = node->replica->engine;
    struct lq_message message;
    if (lq_message_decode(input->bytes, input->len, &message) &&
        message.kind == LQ_MESSAGE_SUBMIT &&
        lq_engine_last_stored(engine) > lq_engine_commit(engine)) {
        sim_trace(node->sim, "%u   drops its cursors", node->id);
        node->replica->lead.n_cursors = 0;
        node->drops_cursors = false;
    }
}

static void handle_message(struct sim_node *node, const struct sim_input *input)
{
    struct sim *sim = node->sim;
    char text[SIM_LINE_MAX];
    if (sim->network.paths[node->id][input->peer].linked != input->connection) {
        return;
    }
    if (sim_is_traced(sim) && sim_network_describe(input->bytes, input->len, text, sizeof text)) {
        sim_trace(sim, "%u <- %u  %s%s", node->id, input->peer, text,
                  input->flag ? " (corrupted)" : "");
    }
    if (node->drops_cursors) {
        try_to_drop_cursors(node, input);
    }
    if (!lq_replica_receive(node->replica, input->peer, input->bytes, input->len, node->now_ms)) {
        if (!input->flag) {
            sim_fail(sim, "node %u rejected an uncorrupted message from node %u", node->id,
                     input->peer);
        }
        sim_network_close(sim, node->id, input->peer);
        lq_replica_link_down(node->replica, input->peer, false);
    }
}

static void handle_change(struct sim_node *node, const struct sim_input *input)
{
    static const char *const kinds[] = {"add",    "promote",     "demote",
                                        "remove", "transfer to", "move"};
    static const char *const results[] = {"done",       "started", "busy",
                                          "not leader", "invalid", "done elsewhere"};
    enum lq_change_kind kind = (enum lq_change_kind)input->number;
    enum lq_change_result result;
    char address[32];
    unsigned port = kind == LQ_CHANGE_UPDATE ? 2 + (unsigned)(node->sim->now_us % 60000) : 1;
    bool has_address = kind == LQ_CHANGE_ADD || kind == LQ_CHANGE_UPDATE;
    (void)snprintf(address, sizeof address, "node%u:%u", input->peer, port);
    result = lq_replica_change(node->replica, kind, input->peer, has_address ? address : NULL);
    sim_trace(node->sim, "%u   asked to %s %u: %s", node->id, kinds[kind], input->peer,
              results[result]);
}

static void handle_input(struct sim_node *node, const struct sim_input *input)
{
    struct sim_path *path = &node->sim->network.paths[node->id][input->peer];
    switch (input->kind) {
    case SIM_INPUT_LINK_UP:
        sim_network_link_up(node->sim, node, input);
        break;
    case SIM_INPUT_LINK_DOWN:
        if (path->linked == 0 || path->linked != path->connection) {
            sim_trace(node->sim, "%u   link to %u is %s", node->id, input->peer,
                      input->flag ? "refused" : "down");
            path->linked = 0;
            if (input->flag && node->sim->checks != NULL) {
                sim_checks_peer_dead(node->sim->checks, node->id, input->peer);
            }
            lq_replica_link_down(node->replica, input->peer, input->flag);
        }
        break;
    case SIM_INPUT_REFUSAL:
        lq_replica_link_refused(node->replica, input->peer, (enum lq_link_verdict)input->number);
        break;
    case SIM_INPUT_LINK_FULL:
        if (path->linked != 0) {
            lq_replica_link_full(node->replica, input->peer, input->flag);
        }
        break;
    case SIM_INPUT_MESSAGE:
        handle_message(node, input);
        break;
    case SIM_INPUT_DISK:
        handle_disk(node, input);
        break;
    case SIM_INPUT_HELLO:
        (void)lq_replica_observe_hello(node->replica, &input->hello);
        sim_lost_disks_heard(node, &input->hello);
        break;
    case SIM_INPUT_INIT:
        sim_creation_handle_init(node, input);
        break;
    case SIM_INPUT_CHANGE:
        handle_change(node, input);
        break;
    }
}

/* Performs the next stage of a graceful stop, in the same order as loquetd. The node first
 * transfers leadership and cancels waiting requests. It then announces that it will submit no more
 * commands. */
static void continue_leaving(struct sim_node *node)
{
    if (!node->began_stop) {
        node->began_stop = true;
        (void)lq_replica_change(node->replica, LQ_CHANGE_TRANSFER, 0, NULL);
        lq_hub_stop(node->hub);
    } else if (!node->began_leave &&
               (lq_hub_has_stopped(node->hub) || node->sim->now_us >= node->respond_by_us)) {
        node->began_leave = true;
        lq_replica_leave(node->replica);
    }
}

static void handle_inputs(struct sim_node *node)
{
    struct lq_list *link;
    if (node->is_leaving) {
        continue_leaving(node);
    }
    while ((link = lq_list_take(&node->inputs)) != NULL) {
        struct sim_input *input = LQ_CONTAINER(link, struct sim_input, in_list);
        sim_network_dequeue(node->sim, input);
        handle_input(node, input);
        sim_invariants_stepped(node);
        lq_free(input);
    }
}

/* ---- Effects: the I/O that the replica requests. */

static void trace_note(struct sim_node *node, const struct lq_effect *effect)
{
    static const struct {
        const char *text;
        bool has_number;
    } notes[] = {
        [LQ_NOTE_FOLLOWER] = {"follower in term", true},
        [LQ_NOTE_CANDIDATE] = {"candidate in term", true},
        [LQ_NOTE_LEADER] = {"LEADER in term", true},
        [LQ_NOTE_SERVING] = {"serves clients, incarnation", true},
        [LQ_NOTE_ORIGIN_CLOSED] = {"its own origin is closed, incarnation", true},
        [LQ_NOTE_MEMBERS] = {"membership changed at entry", true},
        [LQ_NOTE_SNAPSHOT] = {"snapshot taken at entry", true},
        [LQ_NOTE_INSTALLED] = {"snapshot installed at entry", true},
        [LQ_NOTE_ORIGIN_DEAD] = {"closes the origin of node", true},
        [LQ_NOTE_DISK_FULL] = {"disk full", false},
        [LQ_NOTE_DISK_SPEED] = {"disk speed changed", false},
        [LQ_NOTE_DISK_HAS_SPACE] = {"disk has space again", false},
        [LQ_NOTE_FAST_ELECTION] = {"no leader: skips the election timeout", false},
        [LQ_NOTE_CREATION_FORBIDDEN] = {"must not create the cluster, says node", true},
    };
    sim_add_to_hash(node->sim, (uint64_t)effect->note << 32 ^ effect->a << 8 ^ effect->b);
    if ((size_t)effect->note >= sizeof notes / sizeof notes[0] ||
        notes[effect->note].text == NULL) {
        return;
    }
    if (effect->note == LQ_NOTE_FOLLOWER && effect->b != 0) {
        sim_trace(node->sim, "%u   follower of %" PRIu64 " in term %" PRIu64, node->id, effect->b,
                  effect->a);
    } else if (notes[effect->note].has_number) {
        sim_trace(node->sim, "%u   %s %" PRIu64, node->id, notes[effect->note].text, effect->a);
    } else {
        sim_trace(node->sim, "%u   %s", node->id, notes[effect->note].text);
    }
}

/* Handles a replica that stops itself. Fails the run unless an injected fault or a removal explains
 * the stop. */
static void stop(struct sim_node *node, const char *text)
{
    bool is_explained =
        node->is_wiped || node->is_removed || node->is_corrupted || node->has_flipped_bit;
    sim_trace(node->sim, "%u   STOPS: %s", node->id, text);
    if (!is_explained) {
        sim_fail(node->sim, "node %u stops: %s", node->id, text);
    }
    node->is_permanently_down = true;
    if (node->is_corrupted && !node->sim->is_calm) {
        sim_operator_replace(node->sim, node->id);
    }
    sim_node_crash(node, SIM_DEATH_PROCESS);
}

/* Returns whether a crash can leave this I/O request partially complete. */
static bool can_be_torn(const struct lq_effect *effect)
{
    return (effect->kind == LQ_EFFECT_WRITE && effect->write.len > LQ_SECTOR) ||
           effect->kind == LQ_EFFECT_SEGMENT || effect->kind == LQ_EFFECT_DELETE ||
           effect->kind == LQ_EFFECT_SNAPSHOT_FINISH;
}

/* Returns whether the messages to be sent include a granted vote (not a pre-vote). */
static bool has_vote(const struct lq_effect *effect)
{
    const uint8_t *bytes = effect->bytes, *body;
    size_t len = effect->len, body_len, used;
    struct lq_message message;
    while (len > 0 && lq_message_unframe(bytes, len, LQ_MESSAGE_MAX, &body, &body_len, &used) ==
                          LQ_FRAMED_ONE) {
        if (lq_message_decode(body, body_len, &message) && message.kind == LQ_MESSAGE_VOTE_RESULT &&
            message.is_granted && !message.is_pre_vote) {
            return true;
        }
        bytes += used;
        len -= used;
    }
    return false;
}

static void on_voters_death(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    unsigned left = node->crashes_after_votes;
    if (node->is_up) {
        sim_node_crash(node, SIM_DEATH_PROCESS);
        sim_node_start_at(node, sim->now_us + sim_between(sim, 100, 20000));
        node->crashes_after_votes = left;
    }
}

static void on_death(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    if (node->is_up) {
        sim_node_crash(node, sim_percent(sim, 70) ? SIM_DEATH_PROCESS : SIM_DEATH_MACHINE);
        sim_node_start_at(node, sim->now_us + sim_between(sim, 1, 3000) * SIM_MS);
        /* sometimes crash again during a disk write after the restart */
        node->crashes_while_writing = sim_percent(sim, 40);
    }
}

/* Executes one of the replica's I/O requests. Returns false if the node's process has exited. */
static bool execute(struct sim_node *node, const struct lq_effect *effect)
{
    switch (effect->kind) {
    case LQ_EFFECT_SEND:
        sim_network_send(node->sim, node->id, effect->node, effect->bytes, effect->len);
        break;
    case LQ_EFFECT_UNLINK:
        sim_trace(node->sim, "%u   closes the link to %u: %s", node->id, effect->node,
                  effect->text);
        sim_network_close(node->sim, node->id, effect->node);
        break;
    case LQ_EFFECT_NOTE:
        trace_note(node, effect);
        if (effect->note == LQ_NOTE_INSTALLED && node->sim->jobs != NULL) {
            sim_job_run_installed(node->sim->jobs, node);
        } else if (effect->note == LQ_NOTE_CREATION_FORBIDDEN) {
            sim_creation_forbidden(node, effect->a);
        }
        break;
    case LQ_EFFECT_STOP:
        stop(node, effect->text);
        return false;
    case LQ_EFFECT_ALLOCATE:
    case LQ_EFFECT_SEGMENT:
    case LQ_EFFECT_WRITE:
    case LQ_EFFECT_DELETE:
    case LQ_EFFECT_SNAPSHOT_WRITE:
    case LQ_EFFECT_SNAPSHOT_FINISH:
    case LQ_EFFECT_SNAPSHOT_DROP:
    case LQ_EFFECT_SNAPSHOT_DELETE:
    case LQ_EFFECT_SNAPSHOT_LOAD:
    case LQ_EFFECT_SNAPSHOT_READ:
        sim_disk_submit(&node->disk, effect);
        break;
    }
    if (node->crashes_while_writing && !sim_is_calm(node->sim) && can_be_torn(effect) &&
        sim_percent(node->sim, 50)) {
        uint64_t us = sim_between(node->sim, 0, 2 * (uint64_t)node->disk.latency_us);
        node->crashes_while_writing = false;
        (void)sim_at(node->sim, node->sim->now_us + us, on_death, node);
    }
    if (node->crashes_after_votes > 0 && effect->kind == LQ_EFFECT_SEND && has_vote(effect)) {
        node->crashes_after_votes--;
        (void)sim_at(node->sim, node->sim->now_us + sim_between(node->sim, 0, 2000),
                     on_voters_death, node);
    }
    if (node->effects_until_crash > 0 && --node->effects_until_crash == 0) {
        on_death(node->sim, node);
        return false;
    }
    return true;
}

static bool execute_all(struct sim_node *node)
{
    struct lq_effect effect;
    while (lq_replica_next_effect(node->replica, &effect)) {
        if (!execute(node, &effect)) {
            return false;
        }
    }
    return true;
}

/* ---- The event loop iteration. */

/* Returns the node's clock reading at the start of this event loop iteration. The result is
 * sometimes earlier than `now_ms`, to simulate an iteration that is slow or preempted. Such an
 * iteration processes messages that were sent after it read the clock. */
static uint64_t began_ms(const struct sim_node *node, uint64_t now_ms)
{
    bool is_long = sim_between(node->sim, 0, 7) == 0;
    return is_long ? sim_between(node->sim, node->now_ms, now_ms) : now_ms;
}

void sim_node_iterate(struct sim_node *node, uint64_t now_ms)
{
    uint64_t first_ms = began_ms(node, now_ms);
    if (now_ms - first_ms > 100) {
        node->lag_us = (now_ms - first_ms) * SIM_MS;
        node->lagged_us = node->sim->now_us;
    }
    lq_replica_wake(node->replica, first_ms);
    node->now_ms = now_ms;
    handle_inputs(node);
    sim_conn_read_all(node);
    lq_replica_wake(node->replica, now_ms);
    lq_replica_set_wall_clock(node->replica, SIM_WALL_US + node->sim->now_us);
    lq_replica_iterate(node->replica);
    lq_hub_iterate(node->hub, now_ms);
    lq_replica_flush(node->replica);
    sim_invariants_flushed(node);
    if (node->sim->checks != NULL) {
        sim_checks_node_flushed(node->sim->checks, node->id);
    }
    if (node->serves_first) {
        sim_conn_serve_all(node);
    }
    if (!execute_all(node)) {
        return;
    }
    sim_conn_serve_all(node);
    sim_creation_iterated(node);
    sim_upgrade_check_state(node->sim, node);
    if (node->sim->checks != NULL) {
        sim_checks_node_iterated(node->sim->checks, node->id);
    }
    if (node->is_leaving &&
        (lq_replica_has_left(node->replica) || node->sim->now_us >= node->stop_by_us)) {
        sim_node_end_leave(node);
        return;
    }
    sim_node_sleep(node);
}
