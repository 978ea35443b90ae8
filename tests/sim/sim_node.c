/* Starts, stops and crashes simulated nodes, and schedules their event loop iterations. */
#include "sim_checks.h"
#include "sim_conn.h"
#include "sim_job_run.h"
#include "sim_world.h"

#include "lq_heap.h"
#include "lq_lease_clock.h"
#include "lq_mem.h"

#include <inttypes.h>
#include <string.h>

/* After this many consecutive event loop iterations without input or sleep, a node counts as
 * busy-looping. */
#define IDLE_MAX 2000

/* Time limits for a graceful stop as a whole, and for sending the final responses to clients. */
#define LEAVE_MAX_US   (5 * SIM_S)
#define RESPOND_MAX_US (2 * SIM_S)

/* ---- Time.
 *
 * A node reads its clocks as loquetd does. The hardware clock drifts by up to 1%, and the system
 * clock is constantly slewed at chrony's maximum rate. */

#define SLEW_PPM 83333

/* An interval long enough to measure a clock's rate. */
#define FAR_US (1000 * SIM_S)

struct moment {
    const struct sim_node *node;
    uint64_t real_us;
};

static int64_t read_clock(void *context, enum lq_lease_clock_source clock)
{
    const struct moment *moment = context;
    const struct sim_node *node = moment->node;
    int64_t real_us = (int64_t)moment->real_us, ppm = node->rate_ppm;

    if (clock != LQ_LEASE_CLOCK_RAW) {
        ppm += node->rate_ppm < 0 ? SLEW_PPM : -SLEW_PPM;
    }
    return (real_us + (int64_t)node->clock_offset_us + real_us * ppm / 1000000) * 1000;
}

static uint64_t clock_us(const struct sim_node *node, uint64_t real_us)
{
    struct lq_lease_clock lease_clock = LQ_LEASE_CLOCK_INIT; /* simulated machines never suspend */
    struct moment moment = {.node = node, .real_us = real_us};
    return lq_lease_clock_us(&lease_clock, read_clock, &moment);
}

static uint64_t clock_ms(const struct sim_node *node)
{
    return clock_us(node, node->sim->now_us) / 1000;
}

uint64_t sim_node_real_us(const struct sim_node *node, uint64_t clock_ms)
{
    uint64_t wanted_us = clock_ms * 1000, began_us = clock_us(node, 0), real_us;
    if (wanted_us <= began_us) {
        return 0;
    }
    real_us = (uint64_t)((double)(wanted_us - began_us) * (double)FAR_US /
                         (double)(clock_us(node, FAR_US) - began_us));
    real_us -= real_us > 2 ? 2 : real_us;
    while (clock_us(node, real_us) < wanted_us) {
        real_us++;
    }
    return real_us;
}

uint64_t sim_node_wall_ms(const struct sim_node *node)
{
    return (SIM_WALL_US + node->sim->now_us) / SIM_MS + (uint64_t)node->wall_error_ms;
}

static uint64_t read_wall_ms(void *context)
{
    return sim_node_wall_ms(context);
}

/* ---- Starting, stopping and crashing nodes. */

void sim_node_init(struct sim_node *node, struct sim *sim, uint32_t id)
{
    *node = (struct sim_node){.sim = sim, .id = id, .address_number = id};
    lq_list_init(&node->inputs);
    lq_list_init(&node->conns);
    lq_list_init(&node->ready);
    lq_list_init(&node->served);
    sim_disk_init(&node->disk, node);
    node->rate_ppm = (int64_t)sim_between(sim, 0, 20000) - 10000;
    node->clock_offset_us = sim_between(sim, 1, 100000) * SIM_S;
    node->next_level = sim_upgrade_pick_level(sim, id > sim->n_initial);
    node->loop_us = sim_between(sim, 0, 3) * 50;
    node->serves_first = sim_percent(sim, 50);
    node->disk.latency_us =
        sim->disk_latency_us != 0
            ? sim->disk_latency_us
            : (uint32_t)(50U << sim_between(sim, 0, sim_percent(sim, 20) ? 10 : 6));
}

static void drop_inputs(struct sim_node *node)
{
    struct lq_list *link;
    while ((link = lq_list_take(&node->inputs)) != NULL) {
        struct sim_input *input = LQ_CONTAINER(link, struct sim_input, in_list);
        sim_network_dequeue(node->sim, input);
        lq_free(input);
    }
}

static void end_process(struct sim_node *node, enum sim_death death)
{
    struct sim *sim = node->sim;
    sim_cancel(sim, node->iteration_event);
    node->iteration_event = 0;
    node->is_up = node->is_paused = false;
    node->is_leaving = node->began_stop = node->began_leave = false;
    node->is_silent = death == SIM_DEATH_MACHINE;
    node->effects_until_crash = 0;
    node->crashes_while_writing = node->has_met_survivor = false;
    sim->creation.has_restarted |= sim->creation.has_id;
    sim_disk_crash(&node->disk);
    sim_conn_node_died(node, death);
    sim_network_died(sim, node->id, death);
    lq_hub_free(node->hub);
    lq_replica_free(node->replica);
    node->hub = NULL;
    node->replica = NULL;
    drop_inputs(node);
}

void sim_node_done(struct sim_node *node)
{
    if (node->is_up) {
        end_process(node, SIM_DEATH_MACHINE);
    }
    sim_disk_done(&node->disk);
}

void sim_node_crash(struct sim_node *node, enum sim_death death)
{
    if (!node->is_up) {
        return;
    }
    sim_trace(node->sim, "%u   CRASH%s", node->id,
              death == SIM_DEATH_MACHINE ? ", the machine too" : "");
    if (node->sim->checks != NULL && !node->is_unmounted) {
        sim_checks_node_stopped(node->sim->checks, node->id, true);
    }
    end_process(node, death);
}

static struct lq_replica_options options_of(struct sim_node *node)
{
    struct lq_replica_options options = node->sim->replica;
    sim_random_options_vary(node->sim, &options);
    options.node = node->id;
    options.level_max = node->level;
    if (node->is_added) { /* it is configured with the cluster's id */
        node->disk.identity.cluster = options.cluster;
    }
    options.cluster = node->disk.identity.cluster;
    options.creation_record = node->disk.identity.record;
    if (options.cluster != 0 && options.creation_record == LQ_CREATION_UNRECORDED) {
        options.initial_members.n = 0;
    }
    options.seed = (uint32_t)lq_rand_next(&node->sim->rand);
    lq_rand_fill(&node->sim->rand, options.secret, sizeof options.secret);
    return options;
}

static struct lq_hub *new_hub(struct sim_node *node)
{
    struct lq_hub_options options = {.requests_max = sim_percent(node->sim, 20) ? 4 : 256,
                                     .watches_per_connection_max =
                                         LQ_WATCHES_PER_CONNECTION_DEFAULT,
                                     .watches_max = LQ_WATCHES_DEFAULT,
                                     .unread_max = 4096,
                                     .unread_total_max = 1U << 20,
                                     .unread_timeout_ms = 3000,
                                     .wall_ms = read_wall_ms,
                                     .context = node};
    lq_rand_fill(&node->sim->rand, options.secret, sizeof options.secret);
    /* The simulated load is light. Tiny batches make it an overload, so that requests wait in
     * the scheduler and pass one another. */
    if (options.secret[0] % 4 == 0) {
        lq_replica_backend(node->replica)->batch_max = 1 + options.secret[1] % 3U;
    }
    return lq_hub_new(&options, lq_replica_backend(node->replica));
}

/* Marks a node that refuses to start as permanently down. Fails the run unless the node's disk was
 * deliberately corrupted. */
static void refuse(struct sim_node *node, const char *text)
{
    sim_trace(node->sim, "%u   refuses to start: %s", node->id, text);
    if (!node->has_flipped_bit) {
        sim_fail(node->sim, "node %u refuses to start on an undamaged disk: %s", node->id, text);
    }
    node->is_permanently_down = true;
}

void sim_node_start(struct sim_node *node)
{
    static const char *const verdicts[] = {"blank", "good", "torn", "corrupt", "too new"};
    struct sim *sim = node->sim;
    struct lq_replica_options options;
    struct lq_recovery *recovery;
    enum lq_recovery_verdict verdict;
    sim_cancel(sim, node->start_event);
    node->start_event = 0;
    if (node->is_up || node->is_permanently_down || node->is_corrupted) {
        return;
    }
    if (node->is_silent) { /* a reboot resets the machine's clock */
        node->clock_offset_us = sim_between(sim, 1, 100000) * SIM_S;
        node->is_silent = false;
    }
    node->level = node->next_level;
    options = options_of(node);
    recovery = sim_disk_recover(&node->disk, options.secret, &verdict);
    sim_trace(sim, "%u   starts, disk %s", node->id, verdicts[verdict]);
    if (lq_recovery_is_refused(verdict)) {
        refuse(node, lq_recovery_text(recovery));
        lq_recovery_free(recovery);
        return;
    }
    sim_invariants_recovered(node, recovery);
    node->is_up = true;
    node->started_us = sim->now_us;
    node->now_ms = clock_ms(node);
    node->replica = lq_replica_new(&options, recovery, node->now_ms);
    lq_recovery_free(recovery);
    node->hub = new_hub(node);
    if (sim->checks != NULL && !node->is_unmounted) {
        sim_checks_node_started(sim->checks, node->id, node->replica);
    } else if (sim->jobs != NULL) {
        sim_job_run_node_started(sim->jobs, node);
    }
    sim_node_wake(node);
}

static void on_start(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    (void)sim;
    node->start_event = 0;
    sim_node_start(node);
}

void sim_node_start_at(struct sim_node *node, uint64_t us)
{
    sim_cancel(node->sim, node->start_event);
    node->start_event = sim_at(node->sim, us, on_start, node);
}

void sim_node_pause(struct sim_node *node)
{
    if (node->is_up && !node->is_paused) {
        sim_trace(node->sim, "%u   is paused", node->id);
        sim_conn_flush_all(node);
        node->is_paused = true;
        node->paused_at_us = sim_now(node->sim);
        sim_cancel(node->sim, node->iteration_event);
        node->iteration_event = 0;
    }
}

void sim_node_resume(struct sim_node *node)
{
    if (node->is_paused) {
        sim_trace(node->sim, "%u   resumes", node->id);
        node->is_paused = false;
        if (node->sim->checks != NULL) {
            sim_checks_node_resumed(node->sim->checks, node->id,
                                    sim_now(node->sim) - node->paused_at_us);
        }
        sim_node_wake(node);
    }
}

void sim_node_leave(struct sim_node *node)
{
    if (node->is_up && !node->is_leaving) {
        sim_trace(node->sim, "%u   begins a graceful stop", node->id);
        node->is_leaving = true;
        node->respond_by_us = node->sim->now_us + RESPOND_MAX_US;
        node->stop_by_us = node->sim->now_us + LEAVE_MAX_US;
        sim_node_wake(node);
    }
}

void sim_node_end_leave(struct sim_node *node)
{
    sim_trace(node->sim, "%u   has stopped", node->id);
    if (node->sim->checks != NULL && !node->is_unmounted) {
        sim_checks_node_stopped(node->sim->checks, node->id, false);
    }
    end_process(node, SIM_DEATH_PROCESS);
    sim_node_start_at(node, node->sim->now_us + sim_between(node->sim, 10, 3000) * SIM_MS);
}

/* ---- Scheduling event loop iterations. */

static void on_iteration(struct sim *sim, void *argument)
{
    struct sim_node *node = argument;
    (void)sim;
    node->iteration_event = 0;
    sim_node_iterate(node, clock_ms(node));
}

static void schedule_iteration(struct sim_node *node, uint64_t us)
{
    if (!node->is_up || node->is_paused ||
        (node->iteration_event != 0 && node->iteration_us <= us)) {
        return;
    }
    sim_cancel(node->sim, node->iteration_event);
    node->iteration_us = us;
    node->iteration_event = sim_at(node->sim, us, on_iteration, node);
}

void sim_node_wake(struct sim_node *node)
{
    node->n_idle = 0;
    schedule_iteration(node, node->sim->now_us + node->loop_us);
}

void sim_node_sleep(struct sim_node *node)
{
    uint64_t deadline_ms = lq_hub_deadline(node->hub), us;
    if (node->is_leaving) {
        schedule_iteration(node, node->sim->now_us + 10 * SIM_MS);
    }
    if (deadline_ms == LQ_NEVER) {
        return;
    }
    us = deadline_ms == 0 ? 0 : sim_node_real_us(node, deadline_ms);
    if (us <= node->sim->now_us) {
        us = node->sim->now_us + 1;
        if (++node->n_idle > IDLE_MAX) {
            sim_fail(node->sim, "node %u is busy-looping: its deadline is always in the past",
                     node->id);
        }
    } else {
        node->n_idle = 0;
    }
    schedule_iteration(node, us);
}

/* ---- Accessors. */

unsigned sim_n_nodes(const struct sim *sim)
{
    return sim->n_nodes;
}

bool sim_node_is_paused(const struct sim *sim, uint32_t node)
{
    return sim->nodes[node].is_paused;
}

bool sim_node_has_solicited(const struct sim *sim, uint32_t node)
{
    return sim->nodes[node].has_solicited;
}

bool sim_node_is_corrupted(const struct sim *sim, uint32_t node)
{
    return sim->nodes[node].is_corrupted;
}

bool sim_node_is_impaired(const struct sim *sim, uint32_t node)
{
    const struct sim_node *it = &sim->nodes[node];
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        if (sim->nodes[id].is_up && lq_replica_peer_level(sim->nodes[id].replica) > it->level) {
            return true; /* its release is too old for the cluster */
        }
    }
    if (it->is_up && lq_replica_creation(it->replica).state != LQ_CREATION_NONE) {
        return true; /* it needs all initial members, not just a quorum */
    }
    return it->is_paused || it->is_leaving || it->restarts_left > 0 || it->is_wiped ||
           it->is_corrupted || it->has_flipped_bit || sim_disk_is_impaired(&it->disk);
}
