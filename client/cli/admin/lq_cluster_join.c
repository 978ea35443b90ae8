/* Each round reads the status of all nodes, and takes the next step for the first node that needs one:
 *
 *   empty --add--> standby --POST /v1/cluster/join--> has the cluster ID --promote--> voter
 *
 * The leader's consent comes first. An empty node whose ID is another running member's, or a former
 * member's, gets an unused one and starts over. */
#include "lq_cluster_join.h"

#include "lq_member_rejoin.h"
#include "lq_member_report.h"
#include "lq_status_poll.h"
#include "lq_time.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_MS 200

#define DIFFERENT "the nodes belong to different clusters: "

struct round {
    const struct lq_endpoints *admins;
    uint32_t left_ms;
    struct lq_status_poll poll;
    struct lq_member_outcome *outcome;
};

enum step { STEP_NONE_NEEDED, STEP_TAKEN, STEP_LATER, STEP_FAILED };

static enum step step_after(const struct lq_member_outcome *outcome)
{
    return outcome->end == LQ_MEMBER_REFUSED || outcome->end == LQ_MEMBER_DENIED ? STEP_FAILED
                                                                                 : STEP_LATER;
}

/* Sets the outcome, and yields the step that follows from it. */
#define EXPLAIN(round, ...)                                                                        \
    (lq_member_explain((round)->outcome, __VA_ARGS__), step_after((round)->outcome))

static enum step change(struct round *round, const char *path, const char *body)
{
    const struct lq_member_change request = {
        .admins = round->admins, .path = path, .body = body, .wait_ms = round->left_ms};
    lq_member_change_run(&request, round->outcome);
    if (round->outcome->end != LQ_MEMBER_IN_EFFECT) {
        return STEP_FAILED;
    }
    *round->outcome = (struct lq_member_outcome){.end = LQ_MEMBER_UNKNOWN};
    return STEP_TAKEN;
}

static enum step add(struct round *round, const struct lq_health_node *node)
{
    char *body = lq_json_dump(json_pack("{s:I, s:s}", "node", (json_int_t)node->status.node,
                                        "address", lq_member_report_peer(node)));
    enum step step = change(round, "/v1/members", body);
    free(body);
    return step;
}

static enum step promote(struct round *round, const struct lq_health_node *node)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/v1/members/%" PRIu32 "/promote", node->status.node);
    return change(round, path, "{}");
}

static enum step restart(struct round *round, size_t at, const char *path, const char *body)
{
    return lq_member_post(round->admins, at, path, body, round->outcome)
               ? EXPLAIN(round, LQ_MEMBER_UNKNOWN, "%s: the node is restarting",
                         round->poll.admins[at])
               : step_after(round->outcome);
}

static enum step send_cluster_id(struct round *round, size_t at)
{
    char body[64];
    (void)snprintf(body, sizeof body, "{\"cluster_id\":\"%.16s\"}",
                   round->poll.leader->status.cluster_id);
    return restart(round, at, "/v1/cluster/join", body);
}

static enum step send_unused_id(struct round *round, size_t at)
{
    char body[64];
    (void)snprintf(body, sizeof body, "{\"cluster_id\":\"%.16s\",\"node\":%" PRIu32 "}",
                   round->poll.leader->status.cluster_id, lq_member_rejoin_unused_id(&round->poll));
    return restart(round, at, "/v1/cluster/rejoin", body);
}

/* Returns whether `member` responds with its data, so that an empty node cannot be that member. */
static bool runs_elsewhere(const struct round *round, const struct lq_reply_member *member)
{
    for (size_t i = 0; i < round->poll.n; i++) {
        const struct lq_health_node *node = &round->poll.nodes[i];
        if (node->status.node == member->node &&
            json_is_false(json_object_get(node->json, "empty"))) {
            return true;
        }
    }
    return false;
}

static enum step add_or_renumber(struct round *round, size_t at)
{
    enum step step = add(round, &round->poll.nodes[at]);
    return step == STEP_FAILED && round->outcome->refusal == LQ_REFUSAL_USED_ID
               ? send_unused_id(round, at)
               : step;
}

static enum step advance(struct round *round, size_t at)
{
    const struct lq_health_node *node = &round->poll.nodes[at];
    const struct lq_reply_member *member =
        lq_member_report_find(&round->poll.members, node->status.node);
    const struct lq_reply_member *place = lq_member_report_place_of(node, &round->poll.members);
    bool is_empty = lq_json_is_true(node->json, "empty");
    bool has_id = strcmp(node->status.cluster_id, round->poll.leader->status.cluster_id) == 0;
    if (place != NULL && strcmp(place->address, lq_member_report_peer(node)) != 0 &&
        runs_elsewhere(round, place)) {
        return send_unused_id(round, at);
    }
    bool is_id_taken = place != NULL && (strcmp(place->role, "voter") == 0 || place != member ||
                                         strcmp(place->address, lq_member_report_peer(node)) != 0);
    if (is_id_taken) {
        /* That ID may have voted, so it must never start on an empty disk. */
        return EXPLAIN(round, LQ_MEMBER_REFUSED,
                       "%s is empty, but has the ID or the address of a member: if it lost its "
                       "disk, run loquet member replace %" PRIu32,
                       node->admin, place->node);
    }
    if (member == NULL) {
        return is_empty
                   ? add_or_renumber(round, at)
                   : EXPLAIN(round, LQ_MEMBER_REFUSED,
                             "%s was removed from the cluster: leave out its address", node->admin);
    }
    if (!has_id) {
        return send_cluster_id(round, at);
    }
    return strcmp(member->role, "voter") == 0 ? STEP_NONE_NEEDED : promote(round, node);
}

/* Only a restore shows which of the clusters the operator wants to keep. */
static enum step refuse_different(struct round *round)
{
    for (size_t i = 0; i < round->poll.n; i++) {
        const struct lq_health_node *node = &round->poll.nodes[i];
        if (lq_health_was_restored(node)) {
            return EXPLAIN(round, LQ_MEMBER_REFUSED,
                           DIFFERENT
                           "see loquet status. Keep the latest restore. Empty the data directories "
                           "of the old nodes, and start them without cluster_id");
        }
    }
    return EXPLAIN(
        round, LQ_MEMBER_REFUSED,
        DIFFERENT "see loquet status. Only empty nodes can join. Check the "
                  "addresses, and find out which cluster has your locks before you empty any node");
}

/* Nothing changes while a node is silent, because it may still belong to the old cluster. */
static enum step run_round(struct round *round)
{
    const struct lq_status_poll *poll = &round->poll;
    enum step step = STEP_NONE_NEEDED;
    for (size_t i = 0; i < poll->n; i++) {
        if (poll->nodes[i].json == NULL) {
            return EXPLAIN(round,
                           poll->calls[i].is_denied       ? LQ_MEMBER_DENIED
                           : poll->health.n_answered == 0 ? LQ_MEMBER_UNREACHABLE
                                                          : LQ_MEMBER_NO_LEADER,
                           "%s returned no status: %s", poll->admins[i], poll->nodes[i].reason);
        }
    }
    if (poll->health.n_in_memory > 0) {
        return EXPLAIN(round, LQ_MEMBER_REFUSED, "an in-memory server has no members");
    }
    if (poll->health.second_cluster != NULL) {
        return EXPLAIN(round, LQ_MEMBER_REFUSED, DIFFERENT "%s", poll->health.second_cluster);
    }
    if (poll->leader == NULL) {
        return EXPLAIN(round, LQ_MEMBER_NO_LEADER,
                       "none of the nodes is a leader. Start the restored node, and pass its admin "
                       "address too");
    }
    if (poll->health.cluster_id == NULL) {
        return refuse_different(round);
    }
    for (size_t i = 0; i < poll->n && step == STEP_NONE_NEEDED; i++) {
        step = advance(round, i);
    }
    return step;
}

void lq_cluster_join(const struct lq_endpoints *admins, uint32_t wait_ms,
                     struct lq_member_outcome *ret_outcome)
{
    static struct round round;
    uint64_t until_ms = lq_time_now_ms() + wait_ms;
    enum step step;
    *ret_outcome = (struct lq_member_outcome){0};
    round = (struct round){.admins = admins, .left_ms = wait_ms, .outcome = ret_outcome};
    do {
        uint64_t now_ms;
        lq_status_poll_run(&round.poll, admins);
        step = run_round(&round);
        ret_outcome->leader = round.poll.health.leader;
        lq_status_poll_done(&round.poll);
        if (step == STEP_LATER) {
            (void)poll(NULL, 0, PAUSE_MS);
        }
        now_ms = lq_time_now_ms();
        round.left_ms = now_ms < until_ms ? (uint32_t)(until_ms - now_ms) : 0;
    } while ((step == STEP_TAKEN || step == STEP_LATER) && round.left_ms > 0);
    if (step == STEP_NONE_NEEDED) {
        ret_outcome->end = LQ_MEMBER_IN_EFFECT;
    }
}
