/* Requests of sessions at their origin, and their answers.
 *
 *   HELD ---- numbered ----> SENT -- outcome QUEUED --> SENT -- outcome --> answer
 *    |                         |                                  |
 *    cancelled, given up       given up: OVERDUE, and goes on     too old: CONFIRMING -> answer
 *    -> answer                                                    once a new renewal proved it
 *
 * No answer is invented: what is held was never seen by anybody and may be answered here; what has
 * a number is answered by its outcome alone. */
#include "lq_check.h"
#include "lq_frame.h"
#include "lq_mem.h"
#include "lq_planted.h"
#include "lq_proposer_impl.h"

#include <stdlib.h>

static const uint64_t timeout_ms_of[LQ_PROPOSER_TIMERS] = {1000, 5000, 10000};

/* A grant that old is confirmed before it is delivered: 500 ms, or a quarter of its lease. */
#define FRESH_MS 500

/* Decisions that take longer than this are due to faults, not to distances. */
#define SLOW_MS 500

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
        request->patience_ms = replica->now_ms + timeout_ms_of[timer];
        lq_list_append(&replica->proposer.timers[timer], &request->in_timer);
    }
}

/* ---- Numbered requests. */

static struct lq_request *find(struct lq_proposer *proposer, uint64_t seq)
{
    struct lq_map_node *node = lq_map_chain(&proposer->by_seq, lq_map_spread(seq));
    for (; node != NULL; node = node->next) {
        struct lq_request *request = LQ_CONTAINER(node, struct lq_request, by_seq);
        if (request->seq == seq) {
            return request;
        }
    }
    return NULL;
}

void lq_proposer_list_by_token(struct lq_proposer *proposer, struct lq_request *request)
{
    if (request->by_token.link == NULL) {
        lq_map_insert(&proposer->by_token, &request->by_token, lq_map_spread(request->token));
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
        lq_map_chain(&proposer->by_token, lq_map_spread(request->token));
    for (; node != NULL; node = node->next) {
        const struct lq_request *before = LQ_CONTAINER(node, const struct lq_request, by_token);
        if (before->token == request->token && before->session == request->session) {
            return true;
        }
    }
    return false;
}

/* Renewals that wait for their outcome learn of what their sessions send after them. */
static void mark_followed(struct lq_proposer *proposer, const struct lq_request *next)
{
    struct lq_map_node *node = lq_map_chain(&proposer->by_token, lq_map_spread(next->token));
    for (; node != NULL; node = node->next) {
        struct lq_request *before = LQ_CONTAINER(node, struct lq_request, by_token);
        if (before->token == next->token && before->session == next->session) {
            before->is_followed = true;
        }
    }
}

static void list_by_seq(struct lq_proposer *proposer, struct lq_request *request, uint64_t seq)
{
    request->seq = seq;
    lq_map_insert(&proposer->by_seq, &request->by_seq, lq_map_spread(seq));
}

/* The last answer of a numbered request. */
static void finish(struct lq_replica *replica, struct lq_request *request, enum lq_answer_kind kind,
                   uint64_t token)
{
    lq_map_remove(&replica->proposer.by_seq, &request->by_seq);
    lq_proposer_unlist_by_token(&replica->proposer, request);
    lq_list_remove(&request->in_held);
    lq_proposer_set_timer(replica, request, LQ_PROPOSER_NO_TIMER);
    lq_proposer_answer(replica, request, kind, token);
}

void lq_proposer_number_request(struct lq_replica *replica, struct lq_request *request)
{
    struct lq_command command = lq_request_command(request);
    bool is_change = lq_request_is_change(request);
    uint64_t seq = lq_proposer_number(replica, &command);
    request->backend_state = LQ_PROPOSER_SENT;
    if (LQ_PLANTED(LQ_PLANT_ANSWER_EARLY) && request->op == LQ_OP_RELEASE) {
        lq_proposer_set_timer(replica, request, LQ_PROPOSER_NO_TIMER);
        lq_proposer_answer(replica, request, LQ_ANSWER_RELEASED, 0);
        return;
    }
    list_by_seq(&replica->proposer, request, seq);
    if (is_change) {
        lq_list_append(&replica->proposer.changes, &request->in_held);
        mark_followed(&replica->proposer, request);
    }
    if (request->op == LQ_OP_RENEW || (is_change && !replica->backend.is_ready)) {
        lq_proposer_list_by_token(&replica->proposer, request);
    }
    lq_proposer_set_timer(replica, request,
                          is_change               ? LQ_PROPOSER_TIMER_CHANGE
                          : request->wait_ms == 0 ? LQ_PROPOSER_TIMER_ACQUIRE
                                                  : LQ_PROPOSER_NO_TIMER);
}

void lq_proposer_give_up(struct lq_replica *replica, struct lq_request *request)
{
    enum lq_answer_kind kind = request->op == LQ_OP_WHO ? LQ_ANSWER_REFUSED
                               : request->is_unfit      ? LQ_ANSWER_TOO_LONG
                                                        : LQ_ANSWER_LOST;
    finish(replica, request, kind, 0);
}

/* ---- Outcomes. */

/* Whether an answer about this lease may be told: it is younger than `limit_ms`. Where nodes are so far
 * apart that a new renewal would hardly be younger, the limit is three times the time that a renewal
 * takes. Some of the lease must be left in any case. */
static bool is_young(struct lq_replica *replica, const struct lq_outcome *outcome,
                     uint64_t limit_ms)
{
    uint64_t age_ms = lq_cluster_clock_age(&replica->clock, outcome->stamp_ms, replica->now_ms);
    uint64_t slow_ms;
    if (age_ms < limit_ms || LQ_PLANTED(LQ_PLANT_STALE_GRANT)) {
        return true;
    }
    slow_ms = lq_peer_rtt_commit_ms(replica);
    slow_ms = slow_ms > replica->proposer.apply_rtt.ms ? slow_ms : replica->proposer.apply_rtt.ms;
    return age_ms < 3 * lq_earlier(slow_ms, SLOW_MS) &&
           age_ms < (uint64_t)outcome->lease_ms * 3 / 4;
}

static bool is_fresh(struct lq_replica *replica, const struct lq_outcome *outcome)
{
    return is_young(replica, outcome, lq_earlier(outcome->lease_ms / 4, FRESH_MS));
}

/* Whether enough of a renewed lease is left for "renewed" to be true when it is heard. */
static bool is_renewal_fresh(struct lq_replica *replica, const struct lq_outcome *outcome)
{
    return is_young(replica, outcome, outcome->lease_ms / 2);
}

/* Renews a lock whose answer is too old to be told, so that the answer is fresh. The renewal may
 * come too late as well, so this is repeated until the request is overdue. Then its session ends; a
 * grant that the client did not hear of is released. */
static void confirm(struct lq_replica *replica, struct lq_request *request, uint64_t token)
{
    const struct lq_caller *caller = request->caller;
    struct lq_command renew = {.type = lq_request_renewal_type(request),
                               .name_len = caller == NULL ? 0 : caller->len,
                               .name = caller == NULL ? NULL : caller->name,
                               .lease_ms = request->lease_ms,
                               .key_len = request->key_len,
                               .token = token,
                               .key = request->key};
    lq_map_remove(&replica->proposer.by_seq, &request->by_seq);
    request->backend_state = LQ_PROPOSER_CONFIRMING;
    list_by_seq(&replica->proposer, request, lq_proposer_number(replica, &renew));
    if (!request->is_overdue && lq_list_is_empty(&request->in_timer)) {
        lq_proposer_set_timer(replica, request, LQ_PROPOSER_TIMER_ACQUIRE);
    }
}

/* A grant, or its renewal: told only if it is fresh. If no client can hear of it, the hub releases
 * it at once. */
static void granted(struct lq_replica *replica, struct lq_request *request,
                    const struct lq_outcome *outcome)
{
    if (!lq_request_is_heard(request) || is_fresh(replica, outcome)) {
        finish(replica, request, LQ_ANSWER_GRANTED, outcome->token);
    } else {
        confirm(replica, request, outcome->token);
    }
}

/* A renewal is told while enough of its lease is left, and else repeated. It can't be repeated if
 * its session sent more about the same token, which must be answered after it: then it is unknown
 * how long the lease still runs. */
static void renewed(struct lq_replica *replica, struct lq_request *request,
                    const struct lq_outcome *outcome)
{
    if (!lq_request_is_heard(request) || is_renewal_fresh(replica, outcome)) {
        finish(replica, request,
               outcome->kind == LQ_OUTCOME_UNCHANGED ? LQ_ANSWER_UNCHANGED : LQ_ANSWER_RENEWED, 0);
    } else if (request->is_followed) {
        finish(replica, request, LQ_ANSWER_LOST, 0);
    } else {
        lq_list_remove(&request->in_held);
        lq_list_append(&replica->proposer.changes, &request->in_held); /* its number is the last */
        confirm(replica, request, request->token);
    }
}

/* The own table has just applied a question: it can be asked now. */
static void answer_query(struct lq_replica *replica, struct lq_request *request)
{
    if (request->is_unfit) {
        finish(replica, request, LQ_ANSWER_TOO_LONG, 0);
        return;
    }
    lq_request_look(request, replica->table);
    finish(replica, request, LQ_ANSWER_FOUND, 0);
}

/* The table refused the command. If that was the renewal which should confirm a grant or another
 * renewal, those took effect all the same. */
static void refused(struct lq_replica *replica, struct lq_request *request,
                    enum lq_answer_kind kind)
{
    bool is_first = request->backend_state == LQ_PROPOSER_SENT;
    finish(replica, request, is_first ? kind : LQ_ANSWER_LOST, 0);
}

/* Whether a request can have this outcome: what the leader sends is not trusted. */
static bool is_outcome_of(const struct lq_request *request, uint8_t kind)
{
    bool is_acquire = request->op == LQ_OP_ACQUIRE && request->backend_state == LQ_PROPOSER_SENT;
    bool is_release = request->op == LQ_OP_RELEASE;
    if (request->op == LQ_OP_WHO || request->is_unfit) {
        return kind == LQ_OUTCOME_LOOKED || kind == LQ_OUTCOME_QUARANTINED;
    }
    switch (kind) {
    case LQ_OUTCOME_GRANTED:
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
        return request->asked_op == LQ_OP_EXTEND_ONLY;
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
    if (request == NULL || !is_outcome_of(request, outcome->kind)) {
        return; /* it was told before, or is of a cancel */
    }
    if (lq_request_is_change(request) && replica->proposer.changes.next != &request->in_held) {
        return; /* the one before was not told: the own table will tell both, in their order */
    }
    switch ((enum lq_outcome_kind)outcome->kind) {
    case LQ_OUTCOME_GRANTED:
        granted(replica, request, outcome);
        break;
    case LQ_OUTCOME_TIMEOUT:
        finish(replica, request, LQ_ANSWER_TIMEOUT, 0);
        break;
    case LQ_OUTCOME_BUSY:
        finish(replica, request, LQ_ANSWER_BUSY, 0);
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
    case LQ_OUTCOME_LOOKED:
        answer_query(replica, request);
        break;
    case LQ_OUTCOME_TOO_LONG:
        refused(replica, request, LQ_ANSWER_TOO_LONG);
        break;
    case LQ_OUTCOME_QUARANTINED:
        refused(replica, request, request->is_unfit ? LQ_ANSWER_TOO_LONG : LQ_ANSWER_TOO_EARLY);
        break;
    case LQ_OUTCOME_QUEUED:
        request->was_queued = true;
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

/* ---- All numbered requests at once. */

struct all {
    struct lq_request **items;
    size_t n;
};

static void collect(struct lq_map_node *node, void *argument)
{
    struct all *all = argument;
    all->items[all->n++] = LQ_CONTAINER(node, struct lq_request, by_seq);
}

static int by_number(const void *a, const void *b)
{
    const struct lq_request *const *left = a, *const *right = b;
    return ((*left)->seq > (*right)->seq) - ((*left)->seq < (*right)->seq);
}

/* In the order of their numbers; free with lq_free. */
static struct all all_numbered(struct lq_proposer *proposer)
{
    struct all all = {.items = lq_calloc(proposer->by_seq.count + 1, sizeof(struct lq_request *))};
    lq_map_each(&proposer->by_seq, collect, &all);
    qsort(all.items, all.n, sizeof *all.items, by_number);
    return all;
}

void lq_proposer_drop_numbered(struct lq_replica *replica)
{
    struct all all = all_numbered(&replica->proposer);
    for (size_t i = 0; i < all.n; i++) {
        lq_proposer_give_up(replica, all.items[i]);
    }
    lq_free(all.items);
}

/* Requests whose outcomes a snapshot replaced: an acquire may be waiting or holding; the outcome of
 * everything else will never be known. */
static void look_up(struct lq_replica *replica, struct lq_request *request)
{
    struct lq_outcome outcome;
    enum lq_fate fate = LQ_FATE_GONE;
    if (request->op == LQ_OP_ACQUIRE && request->backend_state == LQ_PROPOSER_SENT) {
        fate = lq_table_fate(replica->table, replica->proposer.id, request->seq, request->key,
                             request->key_len, &outcome);
    }
    if (fate == LQ_FATE_HOLDING) {
        granted(replica, request, &outcome);
    } else if (fate == LQ_FATE_GONE) {
        lq_proposer_give_up(replica, request);
    }
}

void lq_proposer_snapshot_installed(struct lq_replica *replica)
{
    struct lq_origin_state state;
    struct all all;
    lq_proposer_check_origin(replica);
    if (!replica->proposer.is_open ||
        !lq_table_origin(replica->table, replica->options.node, &state)) {
        return;
    }
    all = all_numbered(&replica->proposer);
    for (size_t i = 0; i < all.n; i++) {
        if (all.items[i]->seq <= state.last_seq) {
            look_up(replica, all.items[i]);
        }
    }
    lq_free(all.items);
}
