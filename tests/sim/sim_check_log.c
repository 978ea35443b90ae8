/* Checks the log as nodes apply it. The first node to apply an index defines that entry
 * permanently. Every other node, and the same node after a restart, must apply the same commands
 * with the same timestamps and outcomes, and reach the same digest. Each entry is also applied once
 * to the reference model. */
#include "lq_journal.h"
#include "lq_snapfile.h"
#include "lq_snapshot.h"
#include "sim_checks_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* No snapshot of a simulated table is larger than this. */
#define STATE_MAX (UINT64_C(64) << 20)

static const char *command_name(uint8_t type)
{
    static const char *const names[] = {
        "?",           "ACQUIRE",      "RELEASE",       "RENEW",   "CANCEL",  "EXPIRE",
        "ORIGIN_OPEN", "ORIGIN_CLOSE", "FORCE_RELEASE", "WHO",     "ADMIT",   "EXTEND_ONLY",
        "QUARANTINE",  "ABANDON",      "SUSPEND",       "CONFIRM", "RESERVE", "UNRESERVE"};
    return type < sizeof names / sizeof *names ? names[type] : names[0];
}

static const char *outcome_name(uint8_t kind)
{
    static const char *const names[] = {
        "?",           "GRANTED",    "QUEUED",    "TIMEOUT",   "BUSY",
        "RELEASED",    "NOT_HELD",   "RENEWED",   "CANCELLED", "NOT_QUEUED",
        "SKIPPED",     "OPENED",     "REFUSED",   "CLOSED",    "EXPIRED",
        "STALE",       "LOOKED",     "TOO_LONG",  "ADMITTED",  "UNCHANGED",
        "QUARANTINED", "SUPERSEDED", "ABANDONED", "SLOT",      "RESERVATION"};
    return kind < sizeof names / sizeof *names ? names[kind] : names[0];
}

/* ---- Entries. */

static struct sim_entry *entry_at(struct sim_checks *checks, uint64_t index)
{
    if (index >= checks->cap_entries) {
        checks->cap_entries = 2 * checks->cap_entries + 1024 + index;
        checks->entries = lq_realloc(checks->entries, checks->cap_entries, sizeof *checks->entries);
    }
    while (checks->n_entries <= index) {
        checks->entries[checks->n_entries++] = (struct sim_entry){0};
    }
    return &checks->entries[index];
}

static void put(struct lq_buffer *out, const void *bytes, size_t len)
{
    if (len > 0) {
        lq_buffer_add(out, bytes, len);
    }
}

/* Serializes a command and its outcomes so that they can be compared with memcmp. */
static void write_item(struct lq_buffer *out, const struct lq_stamp *stamp,
                       const struct lq_command *command, const struct lq_outcome *outcomes,
                       size_t n_outcomes)
{
    uint64_t numbers[] = {stamp->time_ms,
                          stamp->limits.keys,
                          stamp->limits.waiters_per_key,
                          stamp->limits.waiters,
                          stamp->limits.state_bytes,
                          command->type,
                          command->wait_ms,
                          command->lease_ms,
                          command->key_len,
                          command->origin.node,
                          command->origin.incarnation,
                          command->seq,
                          command->owner,
                          command->token,
                          command->target,
                          command->limit,
                          command->index,
                          command->name_len,
                          command->claim.attempt,
                          command->pool,
                          command->count,
                          command->has_list,
                          command->list_len,
                          command->wall_ms,
                          n_outcomes};
    out->len = 0;
    put(out, numbers, sizeof numbers);
    put(out, command->claim.id, sizeof command->claim.id);
    put(out, command->key, command->key_len);
    put(out, command->name, command->name_len);
    for (size_t i = 0; i < n_outcomes; i++) {
        uint64_t outcome[] = {outcomes[i].kind,        outcomes[i].lease_ms,
                              outcomes[i].origin.node, outcomes[i].origin.incarnation,
                              outcomes[i].seq,         outcomes[i].token,
                              outcomes[i].stamp_ms,    outcomes[i].slot};
        put(out, outcome, sizeof outcome);
    }
}

/* ---- Comparison with the reference model. */

static bool is_equal(const struct lq_outcome *a, const struct lq_outcome *b)
{
    return a->kind == b->kind && a->lease_ms == b->lease_ms && a->origin.node == b->origin.node &&
           a->origin.incarnation == b->origin.incarnation && a->seq == b->seq &&
           a->token == b->token && a->slot == b->slot && a->stamp_ms == b->stamp_ms;
}

static void format_outcome(char *text, size_t size, const struct lq_outcome *outcomes, size_t n,
                           size_t at)
{
    if (at >= n) {
        (void)snprintf(text, size, "no further outcome");
        return;
    }
    const struct lq_outcome *outcome = &outcomes[at];
    (void)snprintf(text, size,
                   "%s for %u.%" PRIu64 " #%" PRIu64 " token %" PRIu64 " slot %u at %" PRIu64 " ms",
                   outcome_name(outcome->kind), outcome->origin.node, outcome->origin.incarnation,
                   outcome->seq, outcome->token, outcome->slot, outcome->stamp_ms);
}

static void compare_model(struct sim_checks *checks, uint64_t index,
                          const struct lq_command *command, const struct lq_outcome *outcomes,
                          size_t n_outcomes)
{
    const struct sim_model *model = &checks->model;
    char real[120], expected[120];
    size_t i = 0;
    while (i < n_outcomes && i < model->n_outcomes && is_equal(&outcomes[i], &model->outcomes[i])) {
        i++;
    }
    if (i == n_outcomes && i == model->n_outcomes) {
        return;
    }
    format_outcome(real, sizeof real, outcomes, n_outcomes, i);
    format_outcome(expected, sizeof expected, model->outcomes, model->n_outcomes, i);
    sim_fail(checks->sim, "model: entry %" PRIu64 ": %s produced %s, expected %s", index,
             command_name(command->type), real, expected);
}

/* Runs a command through the model and the other checks the first time any node applies it. */
static void check_new_command(struct sim_checks *checks, uint64_t index,
                              const struct lq_stamp *stamp, const struct lq_command *command,
                              const struct lq_outcome *outcomes, size_t n_outcomes)
{
    struct sim_model *model = &checks->model;
    const char *fault;
    sim_leases_measure(checks, command);
    if (n_outcomes > 0 && outcomes[0].kind != LQ_OUTCOME_SKIPPED) {
        sim_leases_command(checks, command, stamp);
    }
    fault = sim_model_apply(model, command, stamp);
    if (fault != NULL) {
        sim_fail(checks->sim, "model: entry %" PRIu64 ": invalid %s: %s", index,
                 command_name(command->type), fault);
        return;
    }
    compare_model(checks, index, command, outcomes, n_outcomes);
    sim_handover_command(checks, index, command, outcomes, n_outcomes);
    if (n_outcomes > 0 && outcomes[0].kind == LQ_OUTCOME_WHO) {
        sim_who_applied(checks, command);
    }
    if (model->n_outcomes > 0 && model->outcomes[0].kind == LQ_OUTCOME_RESERVATION) {
        sim_reservations_command(checks, command);
    }
    if (n_outcomes > 0 && outcomes[0].kind != LQ_OUTCOME_SKIPPED) {
        sim_requests_command(checks, command);
        sim_claims_command(checks, command);
    } else {
        sim_trace(checks->sim, "  fact: %s %u.%" PRIu64 " #%" PRIu64 " is skipped",
                  command_name(command->type), command->origin.node, command->origin.incarnation,
                  command->seq);
    }
    for (size_t i = 0; i < model->n_facts && !sim_has_failed(checks->sim); i++) {
        sim_requests_fact(checks, &model->facts[i]);
        sim_holders_fact(checks, &model->facts[i]);
        sim_leases_fact(checks, &model->facts[i]);
        sim_watches_fact(checks, &model->facts[i]);
    }
}

/* ---- Applying entries. */

/* Records that the node starts to apply entry `index`. Fails the run and returns false if the index
 * is out of order. */
static bool begin_entry(struct sim_observed_node *node, uint64_t index)
{
    struct sim_checks *checks = node->checks;
    if (node->index != 0 && (index <= node->index || !node->is_entry_done)) {
        sim_fail(checks->sim, "log: node %u applies entry %" PRIu64 " after entry %" PRIu64,
                 node->node, index, node->index);
        return false;
    }
    if (index > checks->last_index && checks->n_entries > 0 &&
        entry_at(checks, checks->n_entries - 1)->is_known &&
        !entry_at(checks, checks->n_entries - 1)->is_complete && index != checks->n_entries - 1) {
        sim_fail(checks->sim, "log: node %u applies entry %" PRIu64 ", but entry %zu is incomplete",
                 node->node, index, checks->n_entries - 1);
        return false;
    }
    if (index > node->index + 1) {
        sim_nodes_installed(node, index - 1);
    }
    node->index = index;
    node->at = 0;
    node->is_entry_done = false;
    return true;
}

static void apply_command(struct sim_observed_node *node, struct sim_entry *entry,
                          const struct lq_stamp *stamp, const struct lq_command *command,
                          const struct lq_outcome *outcomes, size_t n_outcomes)
{
    struct sim_checks *checks = node->checks;
    struct lq_buffer *item = &checks->scratch;
    write_item(item, stamp, command, outcomes, n_outcomes);
    if (!entry->is_known && node->index < checks->last_index) {
        sim_fail(checks->sim,
                 "log: node %u applies %s at entry %" PRIu64
                 ", where other nodes applied no command",
                 node->node, command_name(command->type), node->index);
        return;
    }
    if (node->at == entry->len && !entry->is_complete) {
        if (!entry->is_known) {
            *entry = (struct sim_entry){
                .at = checks->applied.len, .is_known = true, .stamp_ms = stamp->time_ms};
        }
        lq_buffer_add(&checks->applied, item->bytes, item->len);
        entry->len += item->len;
        node->at += item->len;
        check_new_command(checks, node->index, stamp, command, outcomes, n_outcomes);
        return;
    }
    if (item->len > entry->len - node->at ||
        memcmp(checks->applied.bytes + entry->at + node->at, item->bytes, item->len) != 0) {
        sim_fail(checks->sim,
                 "log: node %u applies %s (token %" PRIu64 ", owner %" PRIu64 ") -> %s at entry "
                 "%" PRIu64 ", which differs from what was applied there before",
                 node->node, command_name(command->type), command->token, command->owner,
                 n_outcomes > 0 ? outcome_name(outcomes[0].kind) : "?", node->index);
        return;
    }
    node->at += item->len;
}

bool sim_log_is_corrupted(const struct sim_checks *checks, uint32_t node)
{
    return checks->nodes[node].is_tainted || sim_node_is_corrupted(checks->sim, node);
}

/* Checks that all nodes have the same table digest after this entry. The first uncorrupted node to
 * apply the entry sets the expected value. */
static void compare_digest(const struct sim_observed_node *node, struct sim_entry *entry)
{
    uint64_t digest;
    if (sim_log_is_corrupted(node->checks, node->node)) {
        return; /* the node must detect the corruption itself and stop */
    }
    digest = lq_table_digest(lq_replica_table(node->replica));
    if (!entry->has_digest) {
        entry->has_digest = true;
        entry->digest = digest;
    } else if (entry->digest != digest) {
        sim_fail(node->checks->sim, "digest: node %u has a different state after entry %" PRIu64,
                 node->node, node->index);
    }
}

/* If this node is the first to reach a higher feature level, copies that level and the last fencing
 * token that the node's table issued into the reference model. */
static void follow_level(const struct sim_observed_node *node)
{
    struct sim_model *model = &node->checks->model;
    const struct lq_table *table = lq_replica_table(node->replica);
    uint64_t last_token = lq_table_counts(table).last_token;
    if (lq_table_level(table) > 1 + model->is_level_2 + model->is_level_3 + model->is_level_4 +
                                    model->is_level_5 + model->is_level_6 + model->is_level_7 +
                                    model->is_level_8) {
        if (last_token < SIM_WALL_US) {
            sim_fail(node->checks->sim,
                     "tokens: the feature level was raised, but the last token is still %" PRIu64,
                     last_token);
        }
        sim_model_raise(model, lq_table_level(table), last_token);
    }
}

/* An entry without commands may advance the token counter, but never beyond
 * the true time. */
static void follow_token_floor(const struct sim_observed_node *node, const struct sim_entry *entry)
{
    struct sim_model *model = &node->checks->model;
    const struct lq_table *table = lq_replica_table(node->replica);
    uint64_t last_token = lq_table_counts(table).last_token;
    if (!model->is_level_4 || entry->len > 0 || last_token <= model->last_token) {
        return;
    }
    if (last_token > SIM_WALL_US + sim_now(node->checks->sim)) {
        sim_fail(node->checks->sim, "tokens: the floor %" PRIu64 " is in the future", last_token);
    }
    sim_model_raise(model, lq_table_level(table), last_token);
}

static void end_entry(struct sim_observed_node *node, struct sim_entry *entry)
{
    struct sim_checks *checks = node->checks;
    node->is_entry_done = true;
    if (entry->is_complete && node->at != entry->len) {
        sim_fail(checks->sim,
                 "log: node %u applies fewer commands at entry %" PRIu64 " than another node",
                 node->node, node->index);
        return;
    }
    if (!entry->is_known) {
        *entry = (struct sim_entry){
            .at = checks->applied.len, .is_known = true, .stamp_ms = checks->last_stamp_ms};
    }
    compare_digest(node, entry);
    if (entry->is_complete) {
        return;
    }
    follow_level(node);
    follow_token_floor(node, entry);
    entry->is_complete = true;
    entry->first_us = sim_now(checks->sim);
    entry->first_term = checks->term;
    entry->n_quorum_losses = checks->n_quorum_losses;
    if (node->index < checks->last_index) {
        /* This is the initial configuration entry. Other nodes skipped it and have already applied
         * later entries. */
        return;
    }
    sim_nodes_committed(node, node->index);
    sim_leases_entry(checks, entry);
    sim_progress_entry(checks);
    sim_watches_entry(checks, node->index);
    checks->last_index = node->index;
    checks->last_us = entry->first_us;
    checks->last_stamp_ms = entry->stamp_ms;
}

void sim_log_applied(void *context, uint64_t index, const struct lq_stamp *stamp,
                     const struct lq_command *command, const struct lq_outcome *outcomes,
                     size_t n_outcomes)
{
    struct sim_observed_node *node = context;
    struct sim_checks *checks = node->checks;
    if (sim_has_failed(checks->sim)) {
        return;
    }
    if (command != NULL && command->type == LQ_COMMAND_ORIGIN_CLOSE &&
        command->origin.node >= SIM_MODEL_NODES) {
        /* Ignore the bogus node id that inject_corrupt_state() adds. No other node has it. */
        return;
    }
    if ((node->index != index || node->is_entry_done) && !begin_entry(node, index)) {
        return;
    }
    if (command == NULL) {
        end_entry(node, entry_at(checks, index));
    } else {
        apply_command(node, entry_at(checks, index), stamp, command, outcomes, n_outcomes);
    }
}

/* The node has just loaded a snapshot. If any running node is deliberately corrupted, the snapshot
 * may have come from that node. `node` is then treated as corrupted too. */
void sim_log_compare(struct sim_observed_node *node, uint64_t index)
{
    struct sim_checks *checks = node->checks;
    for (uint32_t id = 0; id < SIM_MODEL_NODES; id++) {
        node->is_tainted = node->is_tainted ||
                           (checks->nodes[id].replica != NULL && sim_log_is_corrupted(checks, id));
    }
    if (index < checks->n_entries && checks->entries[index].is_complete) {
        compare_digest(node, &checks->entries[index]);
    }
}

/* ---- Snapshots. */

/* Returns whether an earlier snapshot at the same index has different bytes, and sets `ret_node` to
 * the node that took it. */
static bool differs(struct sim_checks *checks, const struct sim_snapshot_hash *snapshot,
                    uint32_t *ret_node)
{
    for (size_t i = checks->n_snapshots; i-- > 0;) {
        if (checks->snapshots[i].index == snapshot->index) {
            *ret_node = checks->snapshots[i].node;
            return checks->snapshots[i].hash != snapshot->hash;
        }
    }
    return false;
}

static void record_snapshot(struct sim_checks *checks, struct sim_snapshot_hash snapshot)
{
    if (checks->n_snapshots == checks->cap_snapshots) {
        checks->cap_snapshots = 2 * checks->cap_snapshots + 16;
        checks->snapshots =
            lq_realloc(checks->snapshots, checks->cap_snapshots, sizeof *checks->snapshots);
    }
    checks->snapshots[checks->n_snapshots++] = snapshot;
}

/* Restores and validates a snapshot's state. Returns an error message, or NULL if it is valid. */
static const char *state_error(const struct sim_checks *checks, uint64_t index,
                               const struct lq_buffer *state)
{
    static const uint8_t secret[16] = "sixteen letters";
    struct lq_table *table = lq_snapshot_restore(state->bytes, state->len, secret);
    const char *fault = NULL;
    if (table == NULL) {
        return "cannot restore a table from the snapshot";
    }
    if (lq_table_digest(table) != lq_table_digest_recomputed(table)) {
        fault = "the digest does not match the snapshot's state";
    } else if (index < checks->n_entries && checks->entries[index].has_digest &&
               lq_table_digest(table) != checks->entries[index].digest) {
        fault = "the state differs from the one applied at that index";
    } else if (!sim_requests_match_values(checks, table)) {
        fault = "a holder's value differs from that of its request";
    }
    lq_table_free(table);
    return fault;
}

void sim_checks_snapshot(struct sim_checks *checks, uint32_t node, const uint8_t *bytes, size_t len)
{
    struct lq_snapfile_head head;
    struct lq_buffer state;
    struct sim_snapshot_hash snapshot = {.node = node};
    uint64_t check;
    uint32_t other = 0;
    const char *fault;
    if (sim_log_is_corrupted(checks, node)) {
        return;
    }
    lq_buffer_init(&state);
    if (lq_snapfile_read(bytes, len, STATE_MAX, &head, &state, &check) != LQ_SNAPFILE_OK) {
        sim_fail(checks->sim, "snapshot: cannot read the snapshot of node %u", node);
        lq_buffer_done(&state);
        return;
    }
    snapshot.index = head.index;
    snapshot.hash = lq_journal_entry_check(head.index, 0, 0, state.bytes, state.len);
    fault = state_error(checks, head.index, &state);
    if (fault != NULL) {
        sim_fail(checks->sim, "snapshot: node %u at entry %" PRIu64 ": %s", node, head.index,
                 fault);
    } else if (differs(checks, &snapshot, &other)) {
        sim_fail(checks->sim, "snapshot: nodes %u and %u differ at entry %" PRIu64, node, other,
                 head.index);
    }
    record_snapshot(checks, snapshot);
    lq_buffer_done(&state);
}
