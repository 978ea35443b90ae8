/* The life cycle of a client request on the node that received it.
 *
 *   HELD ---- numbered ----> SENT -- outcome QUEUED --> SENT -- outcome --> response
 *    |                         |                                  |
 *    canceled or timed out     timed out: OVERDUE,                stale: CONFIRMING, then the
 *    -> response               but stays pending                  response after a renewal
 *
 * A HELD request has no sequence number yet and no other node has seen it, so this node can reject
 * it. A SENT request may take effect at any time, so its response is never guessed: it is resolved
 * only by the outcome of its command. */
#include "lq_check.h"
#include "lq_frame.h"
#include "lq_mem.h"
#include "lq_proposer_impl.h"

#include <stdlib.h>

static const uint64_t timeout_ms_of[LQ_PROPOSER_TIMERS] = {1000, 5000, 10000};

/* Maximum age of a grant that is passed straight to the client: FRESH_MS or a quarter of the
 * lease, whichever is less, unless the cluster is slow. An older grant is renewed first. */
#define FRESH_MS 500

/* A commit takes two syncs if it has to wait for a write in flight. The third is a margin. */
#define COMMIT_SYNCS 3

/* To a follower, the leader's outcome looks two round trips old: one for the commit, half for the
 * delivery, and half because it knows the leader's time no better. The third is a margin. */
#define COMMIT_RTTS 3

/* Slow commits alone excuse this age, or a quarter of the lease. Unlike round trips, they are
 * measured only on demand, so the measurement may date from a fault that is over. */
#define SLOW_COMMIT_MS 1500

void lq_proposer_answer(struct lq_replica *replica, struct lq_request *request,
                        enum lq_answer_kind kind, uint64_t token)
{
    struct lq_proposer *proposer = &replica->proposer;
    if (proposer->n_answers == proposer->answers_cap) {
        proposer->answers_cap = proposer->answers_cap == 0 ? 64 : 2 * proposer->answers_cap;
        proposer->answers =
            lq_realloc(proposer->answers, proposer->answers_cap, sizeof *proposer->answers);
    }
    proposer->answers[proposer->n_answers++] =
        (struct lq_answer){.request = request, .kind = kind, .token = token};
}

void lq_proposer_set_timer(struct lq_replica *replica, struct lq_request *request,
                           enum lq_proposer_timer timer)
{
    lq_list_remove(&request->in_timer);
    if (timer != LQ_PROPOSER_NO_TIMER) {
        request->timeout_at_ms = replica->now_ms + timeout_ms_of[timer];
        lq_list_append(&replica->proposer.timers[timer], &request->in_timer);
    }
}

/* ---- Submitted requests, which have a sequence number. */

/* A sequence number is its own hash in `by_seq`. Consecutive requests thus never collide, and their
 * buckets are adjacent in memory. */
static struct lq_request *find(struct lq_proposer *proposer, uint64_t seq)
{
    struct lq_map_node *node = lq_map_chain(&proposer->by_seq, seq);
    for (; node != NULL; node = node->next) {
        struct lq_request *request = LQ_CONTAINER(node, struct lq_request, by_seq);
        if (request->seq == seq) {
            return request;
        }
    }
    return NULL;
}

/* Prefetches a request whose outcome is likely to arrive soon. A request usually leaves the CPU
 * cache while its command is being committed. */
static void prefetch_request(const struct lq_proposer *proposer, uint64_t seq)
{
    const struct lq_map_node *node = lq_map_chain(&proposer->by_seq, seq);
    if (node != NULL) {
        lq_request_prefetch(LQ_CONTAINER(node, const struct lq_request, by_seq));
    }
}

uint64_t lq_proposer_token_hash(const struct lq_request *request)
{
    return lq_map_hash_u64(request->token ^ (uintptr_t)request->session);
}

void lq_proposer_list_by_token(struct lq_proposer *proposer, struct lq_request *request)
{
    if (request->by_token.link == NULL) {
        lq_map_insert(&proposer->by_token, &request->by_token, lq_proposer_token_hash(request));
    }
}

void lq_proposer_unlist_by_token(struct lq_proposer *proposer, struct lq_request *request)
{
    if (lq_request_is_change(request) && request->by_token.link != NULL) {
        lq_map_remove(&proposer->by_token, &request->by_token);
    }
}

bool lq_proposer_has_predecessor(const struct lq_proposer *proposer,
                                 const struct lq_request *request)
{
    const struct lq_map_node *node =
        lq_map_chain(&proposer->by_token, lq_proposer_token_hash(request));
    for (; node != NULL; node = node->next) {
        const struct lq_request *before = LQ_CONTAINER(node, const struct lq_request, by_token);
        if (before->token == request->token && before->session == request->session) {
            return true;
        }
    }
    return false;
}

/* Records that a newer request, `next`, follows any pending renewals with the same session and
 * token. Sets `is_followed` on each of those renewals.
 *
 * A ready node has no further use for their index entries. It removes them, because a flood of
 * renewals for one token would otherwise take quadratic time. */
static void mark_followed(struct lq_replica *replica, const struct lq_request *next)
{
    struct lq_map *index = &replica->proposer.by_token;
    struct lq_map_node *node = lq_map_chain(index, lq_proposer_token_hash(next));
    while (node != NULL) {
        struct lq_request *before = LQ_CONTAINER(node, struct lq_request, by_token);
        bool is_match = before->token == next->token && before->session == next->session;
        before->is_followed = before->is_followed || is_match;
        node = node->next;
        if (is_match && replica->backend.is_ready) {
            lq_map_remove(index, &before->by_token);
            node = lq_map_chain(index, lq_proposer_token_hash(next)); /* removal can move nodes */
        }
    }
}

static void list_by_seq(struct lq_proposer *proposer, struct lq_request *request, uint64_t seq)
{
    request->seq = seq;
    lq_map_insert(&proposer->by_seq, &request->by_seq, seq);
}

/* Gives the final response to a request that has a sequence number. */
static void finish(struct lq_replica *replica, struct lq_request *request, enum lq_answer_kind kind,
                   uint64_t token)
{
    lq_map_remove(&replica->proposer.by_seq, &request->by_seq);
    lq_proposer_unlist_by_token(&replica->proposer, request);
    lq_list_remove(&request->in_held);
    lq_proposer_set_timer(replica, request, LQ_PROPOSER_NO_TIMER);
    lq_proposer_answer(replica, request, kind, token);
}

void lq_proposer_submit_request(struct lq_replica *replica, struct lq_request *request)
{
    struct lq_command command = lq_request_command(request);
    bool is_change = lq_request_is_change(request);
    uint64_t seq = lq_proposer_enqueue(replica, &command);
    request->backend_state = LQ_PROPOSER_SENT;
    list_by_seq(&replica->proposer, request, seq);
    if (is_change) {
        lq_list_append(&replica->proposer.changes, &request->in_held);
        mark_followed(replica, request);
    }
    bool needs_token_index =
        request->op == LQ_OP_RENEW || (is_change && !replica->backend.is_ready);
    if (needs_token_index) {
        lq_proposer_list_by_token(&replica->proposer, request);
    }
    lq_proposer_set_timer(replica, request,
                          is_change               ? LQ_PROPOSER_TIMER_CHANGE
                          : request->wait_ms == 0 ? LQ_PROPOSER_TIMER_ACQUIRE
                                                  : LQ_PROPOSER_NO_TIMER);
}

void lq_proposer_give_up(struct lq_replica *replica, struct lq_request *request)
{
    enum lq_answer_kind kind = request->op == LQ_OP_WHO     ? LQ_ANSWER_REFUSED
                               : request->has_invalid_lease ? LQ_ANSWER_TOO_LONG
                                                            : LQ_ANSWER_LOST;
    finish(replica, request, kind, 0);
}

/* ---- Handling the outcomes of applied commands. */

/* Returns the age that outcomes normally stay below in this cluster. The commit time matters if the
 * leader is near this node but far from the other voters. */
static uint64_t normal_age_ms(struct lq_replica *replica, uint64_t lease_ms)
{
    uint64_t disk_ms = COMMIT_SYNCS * replica->timeouts.usual_sync_ms;
    uint64_t commit_ms = lq_rtt_usual_ms(&replica->proposer.apply_rtt) * 3 / 2;
    return lq_later(COMMIT_RTTS * lq_peer_rtt_usual_commit_ms(replica) + disk_ms,
                    lq_earlier(commit_ms, lq_later(SLOW_COMMIT_MS, lease_ms / 4)));
}

/* Returns whether the outcome is recent enough to report to the client. The result is always true
 * if the outcome is younger than `limit_ms`.
 *
 * In a slow cluster, every outcome is older than `limit_ms`, so renewing the lock would not produce
 * a younger one. An outcome of normal age is therefore accepted while a quarter of its lease
 * remains. */
static bool is_recent_enough(struct lq_replica *replica, const struct lq_outcome *outcome,
                             uint64_t limit_ms)
{
    uint64_t age_ms = lq_cluster_clock_age(&replica->clock, outcome->stamp_ms, replica->now_ms);
    if (age_ms < limit_ms) {
        return true;
    }
    return age_ms < normal_age_ms(replica, outcome->lease_ms) &&
           age_ms < (uint64_t)outcome->lease_ms * 3 / 4;
}

/* A jump in latency becomes usual only after LQ_RTT_ROUNDS, and never if it comes and goes. So a grant
 * that was already renewed once is judged by the current round-trip time. */
static bool is_fresh(struct lq_replica *replica, const struct lq_request *request,
                     const struct lq_outcome *outcome)
{
    uint64_t limit_ms = FRESH_MS;
    if (request->backend_state == LQ_PROPOSER_CONFIRMING) {
        limit_ms = lq_later(limit_ms, lq_timeouts_network_ms(lq_peer_rtt_commit_ms(replica)));
    }
    return is_recent_enough(replica, outcome, lq_earlier(outcome->lease_ms / 4, limit_ms));
}

/* Returns whether a renewal's outcome is recent enough to report. The renewed lease must still be
 * running when the client receives the response.
 *
 * Cluster time gives no age until a new leader has sent its time. The age of the request is another
 * upper bound, which saves a connection whose renewal cannot be repeated. */
static bool is_renewal_fresh(struct lq_replica *replica, const struct lq_request *request,
                             const struct lq_outcome *outcome)
{
    uint64_t limit_ms = outcome->lease_ms / 2;
    return is_recent_enough(replica, outcome, limit_ms) ||
           (request->is_followed && replica->now_ms - request->submitted_ms < limit_ms);
}

/* Submits a renewal to confirm that the lock is still held. This is needed when the request's
 * outcome is too old to report. If the renewal's outcome is too old as well, another renewal
 * follows, and so on. If the request times out first, its session is closed, and any grant that the
 * client never received is released. */
static void confirm(struct lq_replica *replica, struct lq_request *request, uint64_t token)
{
    const struct lq_caller *caller = request->caller;
    struct lq_command renew = {.type = lq_claim_is_set(&request->claim)
                                           ? LQ_COMMAND_CONFIRM
                                           : lq_request_renewal_type(request),
                               .name_len = caller == NULL ? 0 : caller->len,
                               .name = caller == NULL ? NULL : caller->name,
                               .lease_ms = request->lease_ms,
                               .key_len = request->key_len,
                               .token = token,
                               .key = request->key};
    lq_map_remove(&replica->proposer.by_seq, &request->by_seq);
    request->backend_state = LQ_PROPOSER_CONFIRMING;
    list_by_seq(&replica->proposer, request, lq_proposer_enqueue(replica, &renew));
    if (!request->is_overdue && lq_list_is_empty(&request->in_timer)) {
        lq_proposer_set_timer(replica, request, LQ_PROPOSER_TIMER_ACQUIRE);
    }
}

/* Handles the outcome of a granted acquire, or of the renewal that confirm() sent for it. If the
 * outcome is recent, responds to the client. Otherwise renews the lock first. If the client has
 * disconnected, no renewal is sent, and the session hub releases the lock at once.
 *
 * If a message with some of the grant's slots was lost, this node's own table will report it again. */
static void granted(struct lq_replica *replica, struct lq_request *request,
                    const struct lq_outcome *outcome)
{
    if (request->count > 0 && outcome->kind == LQ_OUTCOME_GRANTED) {
        lq_request_set_slot(request, 0, outcome->slot);
        if (!lq_request_has_all_slots(request)) {
            return;
        }
    }
    if (!lq_request_can_respond(request) || is_fresh(replica, request, outcome)) {
        finish(replica, request, LQ_ANSWER_GRANTED, outcome->token);
    } else {
        confirm(replica, request, outcome->token);
    }
}

/* Handles the outcome of a successful renewal. There are three cases:
 * - Enough of the lease remains: responds to the client.
 * - Too little remains, and the session has since sent another request for the same token: reports
 *   the outcome as unknown (LQ_ANSWER_LOST). Renewing again would reorder the responses.
 * - Too little remains, and there is no such request: submits the renewal again. */
static void renewed(struct lq_replica *replica, struct lq_request *request,
                    const struct lq_outcome *outcome)
{
    if (!lq_request_can_respond(request) || is_renewal_fresh(replica, request, outcome)) {
        finish(replica, request,
               outcome->kind == LQ_OUTCOME_UNCHANGED ? LQ_ANSWER_UNCHANGED : LQ_ANSWER_RENEWED, 0);
    } else if (request->is_followed) {
        finish(replica, request, LQ_ANSWER_LOST, 0);
    } else {
        lq_list_remove(&request->in_held);
        /* The repeated renewal gets the newest sequence number. Move it to the end of the list,
         * which is sorted by sequence number. */
        lq_list_append(&replica->proposer.changes, &request->in_held);
        confirm(replica, request, request->token);
    }
}

/* Responds to a holder query, using this node's lock table. The table has just applied the query's
 * log command (WHO). */
static void answer_query(struct lq_replica *replica, struct lq_request *request)
{
    if (request->has_invalid_lease) {
        finish(replica, request, LQ_ANSWER_TOO_LONG, 0);
        return;
    }
    lq_request_fill_holder(request, replica->table);
    finish(replica, request, LQ_ANSWER_FOUND, 0);
}

static void finish_with_cause(struct lq_replica *replica, struct lq_request *request,
                              enum lq_answer_kind kind, const struct lq_outcome *outcome)
{
    if (lq_request_needs_mismatch(request, outcome)) {
        lq_request_fill_mismatch(request, replica->table);
    }
    finish(replica, request, kind, outcome->cause);
}

/* Handles a command that the lock table refused. The command may be a renewal that confirm() sent
 * on behalf of a client's request. That request has already taken effect, so it cannot be reported
 * as refused. Its outcome is reported as unknown instead. */
static void refused(struct lq_replica *replica, struct lq_request *request,
                    enum lq_answer_kind kind)
{
    bool is_first = request->backend_state == LQ_PROPOSER_SENT;
    finish(replica, request, is_first ? kind : LQ_ANSWER_LOST, 0);
}

/* This outcome can arrive twice: from the leader, and from this node's table. A faulty leader
 * could also report it for an acquire without a wait. */
static void on_queued(struct lq_replica *replica, struct lq_request *request)
{
    if (!request->was_queued && request->wait_ms > 0) {
        request->was_queued = true;
        lq_request_drop_list(request);
        lq_proposer_answer(replica, request, LQ_ANSWER_OPEN, 0);
    }
}

/* Returns whether `kind` is a possible outcome of `request`. Outcomes from the leader are
 * untrusted. */
static bool is_outcome_of(const struct lq_request *request, uint8_t kind)
{
    bool is_acquire = request->op == LQ_OP_ACQUIRE && request->backend_state == LQ_PROPOSER_SENT;
    bool is_release = request->op == LQ_OP_RELEASE;
    if (request->op == LQ_OP_WHO || request->has_invalid_lease) {
        return kind == LQ_OUTCOME_WHO || kind == LQ_OUTCOME_QUARANTINED;
    }
    if (request->op == LQ_OP_ABANDON) {
        return kind == LQ_OUTCOME_ABANDONED;
    }
    if (request->op == LQ_OP_RUN) {
        return kind == LQ_OUTCOME_RUN || kind == LQ_OUTCOME_QUARANTINED;
    }
    if (lq_request_is_reservation(request)) {
        return kind == LQ_OUTCOME_RESERVATION;
    }
    switch (kind) {
    case LQ_OUTCOME_SUPERSEDED:
        return is_acquire && lq_claim_is_set(&request->claim);
    case LQ_OUTCOME_GRANTED:
    case LQ_OUTCOME_SLOT:
    case LQ_OUTCOME_TIMEOUT:
    case LQ_OUTCOME_BUSY:
    case LQ_OUTCOME_CANCELLED:
    case LQ_OUTCOME_QUEUED:
        return is_acquire;
    case LQ_OUTCOME_RELEASED:
        return is_release;
    case LQ_OUTCOME_RENEWED:
        return !is_acquire && !is_release;
    case LQ_OUTCOME_NOT_HELD:
        return !is_acquire;
    case LQ_OUTCOME_UNCHANGED:
        return request->frame_op == LQ_OP_EXTEND_ONLY;
    case LQ_OUTCOME_TOO_LONG:
    case LQ_OUTCOME_QUARANTINED:
        return !is_release;
    default:
        return false;
    }
}

void lq_proposer_outcome(struct lq_replica *replica, const struct lq_outcome *outcome)
{
    struct lq_request *request = find(&replica->proposer, outcome->seq);
    prefetch_request(&replica->proposer, outcome->seq + LQ_REQUEST_PREFETCH_AHEAD);
    if (request == NULL || !is_outcome_of(request, outcome->kind)) {
        return; /* a duplicate outcome, or the outcome of a cancel */
    }
    if (lq_request_is_change(request) && replica->proposer.changes.next != &request->in_held) {
        /* An earlier request has no outcome yet, so ignore this outcome for now. This node gets
         * both outcomes, in order, when it applies the log. */
        return;
    }
    switch ((enum lq_outcome_kind)outcome->kind) {
    case LQ_OUTCOME_GRANTED:
        granted(replica, request, outcome);
        break;
    case LQ_OUTCOME_SLOT:
        lq_request_set_slot(request, outcome->lease_ms, outcome->slot);
        break;
    case LQ_OUTCOME_TIMEOUT:
        finish(replica, request, LQ_ANSWER_TIMEOUT, 0);
        break;
    case LQ_OUTCOME_BUSY:
        finish_with_cause(replica, request, LQ_ANSWER_BUSY, outcome);
        break;
    case LQ_OUTCOME_RESERVATION:
        finish_with_cause(replica, request, LQ_ANSWER_RESERVATION, outcome);
        break;
    case LQ_OUTCOME_RUN:
        lq_request_fill_run(request, replica->table, outcome);
        finish(replica, request, LQ_ANSWER_FOUND, 0);
        break;
    case LQ_OUTCOME_RELEASED:
        finish(replica, request, LQ_ANSWER_RELEASED, 0);
        break;
    case LQ_OUTCOME_NOT_HELD:
        finish(replica, request, request->op == LQ_OP_ACQUIRE ? LQ_ANSWER_LOST : LQ_ANSWER_NOT_HELD,
               0);
        break;
    case LQ_OUTCOME_RENEWED:
    case LQ_OUTCOME_UNCHANGED:
        if (request->op == LQ_OP_ACQUIRE) {
            granted(replica, request, outcome);
        } else {
            renewed(replica, request, outcome);
        }
        break;
    case LQ_OUTCOME_CANCELLED:
        finish(replica, request, LQ_ANSWER_CANCELLED, 0);
        break;
    case LQ_OUTCOME_SUPERSEDED:
        finish(replica, request, LQ_ANSWER_SUPERSEDED, 0);
        break;
    case LQ_OUTCOME_ABANDONED:
        finish(replica, request, LQ_ANSWER_ABANDONED, 0);
        break;
    case LQ_OUTCOME_WHO:
        answer_query(replica, request);
        break;
    case LQ_OUTCOME_TOO_LONG:
        refused(replica, request, LQ_ANSWER_TOO_LONG);
        break;
    case LQ_OUTCOME_QUARANTINED:
        refused(replica, request,
                request->has_invalid_lease ? LQ_ANSWER_TOO_LONG : LQ_ANSWER_QUARANTINED);
        break;
    case LQ_OUTCOME_QUEUED:
        on_queued(replica, request);
        break;
    case LQ_OUTCOME_NOT_QUEUED:
    case LQ_OUTCOME_SKIPPED:
    case LQ_OUTCOME_OPENED:
    case LQ_OUTCOME_REFUSED:
    case LQ_OUTCOME_CLOSED:
    case LQ_OUTCOME_EXPIRED:
    case LQ_OUTCOME_STALE:
    case LQ_OUTCOME_ADMITTED:
        break;
    }
}

void lq_proposer_leader_outcome(struct lq_replica *replica, const struct lq_outcome *outcome)
{
    const struct lq_request *request =
        outcome->kind == LQ_OUTCOME_BUSY ? find(&replica->proposer, outcome->seq) : NULL;
    bool needs_local_table = outcome->kind == LQ_OUTCOME_WHO || outcome->kind == LQ_OUTCOME_RUN ||
                             outcome->kind == LQ_OUTCOME_RESERVATION ||
                             (request != NULL && lq_request_needs_mismatch(request, outcome));
    if (!needs_local_table) {
        lq_proposer_outcome(replica, outcome);
    }
}

/* ---- Operations on all submitted requests. */

struct request_array {
    struct lq_request **items;
    size_t n;
};

static void collect(struct lq_map_node *node, void *argument)
{
    struct request_array *all = argument;
    all->items[all->n++] = LQ_CONTAINER(node, struct lq_request, by_seq);
}

static int by_number(const void *a, const void *b)
{
    const struct lq_request *const *left = a, *const *right = b;
    return ((*left)->seq > (*right)->seq) - ((*left)->seq < (*right)->seq);
}

/* Returns the submitted requests, sorted by sequence number. Free the result's `items` with
 * lq_free. */
static struct request_array all_numbered(struct lq_proposer *proposer)
{
    struct request_array all = {
        .items = lq_calloc(proposer->by_seq.count + 1, sizeof(struct lq_request *))};
    lq_map_each(&proposer->by_seq, collect, &all);
    qsort(all.items, all.n, sizeof *all.items, by_number);
    return all;
}

void lq_proposer_drop_numbered(struct lq_replica *replica)
{
    struct request_array all = all_numbered(&replica->proposer);
    for (size_t i = 0; i < all.n; i++) {
        lq_proposer_give_up(replica, all.items[i]);
    }
    lq_free(all.items);
}

static void read_slots(const struct lq_table *table, struct lq_request *request, uint64_t token)
{
    struct lq_holder holder;
    if (lq_table_grant(table, request->key, request->key_len, token, &holder)) {
        for (uint32_t i = 0; i < holder.n_slots; i++) {
            lq_request_set_slot(request, i, holder.slots[i]);
        }
    }
}

/* Resolves a request whose outcome this node missed, because it installed a snapshot instead of
 * applying the log entries. For an acquire, the lock table shows whether it is waiting or holds the
 * lock. Any other outcome will never be known. */
static void resolve_from_table(struct lq_replica *replica, struct lq_request *request)
{
    struct lq_outcome outcome;
    enum lq_acquire_status fate = LQ_ACQUIRE_GONE;
    if (request->op == LQ_OP_ACQUIRE && request->backend_state == LQ_PROPOSER_SENT) {
        fate = lq_table_acquire_status(replica->table, replica->proposer.id, request->seq,
                                       request->key, request->key_len, &outcome);
    }
    if (fate == LQ_ACQUIRE_HOLDING) {
        read_slots(replica->table, request, outcome.token);
    }
    if (fate == LQ_ACQUIRE_WAITING) {
        lq_request_drop_list(request);
    } else if (fate == LQ_ACQUIRE_HOLDING && lq_request_has_all_slots(request)) {
        granted(replica, request, &outcome);
    } else {
        lq_proposer_give_up(replica, request);
    }
}

void lq_proposer_snapshot_installed(struct lq_replica *replica)
{
    struct lq_origin_state state;
    struct request_array all;
    lq_proposer_check_origin(replica);
    if (!replica->proposer.is_open ||
        !lq_table_origin(replica->table, replica->options.node, &state)) {
        return;
    }
    all = all_numbered(&replica->proposer);
    for (size_t i = 0; i < all.n; i++) {
        if (all.items[i]->seq <= state.last_seq) {
            resolve_from_table(replica, all.items[i]);
        }
    }
    lq_free(all.items);
}
