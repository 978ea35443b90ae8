/* Finds the node that lost its disk among the admin addresses, and sends it POST /v1/cluster/rejoin.
 * The node records its new ID and the member that it replaces, so an interrupted command resumes
 * with the same ID. */
#include "lq_member_rejoin.h"

#include "lq_member_report.h"
#include "lq_status_poll.h"
#include "lq_time.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define PAUSE_MS 200

/* How long to wait for a leader. This is longer than an election. */
#define LEADER_WAIT_MS 4000

enum step { STEP_DONE, STEP_FAILED, STEP_RETRY };

static uint32_t node_field(const struct lq_health_node *node, const char *name)
{
    uint64_t value = lq_json_number(node->json, name);
    return value <= UINT32_MAX ? (uint32_t)value : 0;
}

/* Sends the new ID to the node with the index `at`. */
static enum step assign(const struct lq_member_rejoin *rejoin, const struct lq_status_poll *survey,
                        size_t at, struct lq_member_outcome *outcome)
{
    char body[128];

    (void)snprintf(body, sizeof body,
                   "{\"cluster_id\":\"%.16s\",\"node\":%" PRIu32 ",\"replaces\":%" PRIu32 "}",
                   survey->leader->status.cluster_id, rejoin->new_node, rejoin->old_node);
    if (lq_member_post(rejoin->admins, at, "/v1/cluster/rejoin", body, outcome)) {
        return STEP_DONE;
    }
    return outcome->end == LQ_MEMBER_UNKNOWN ? STEP_RETRY : STEP_FAILED;
}

uint32_t lq_member_rejoin_unused_id(const struct lq_status_poll *survey)
{
    uint64_t id = 1;
    for (size_t i = 0; i < survey->members.n; i++) {
        id = survey->members.items[i].node >= id ? survey->members.items[i].node + UINT64_C(1) : id;
    }
    for (size_t i = 0; i < survey->n; i++) {
        const struct lq_health_node *node = &survey->nodes[i];
        if (node->json != NULL) {
            id = node->status.node >= id ? node->status.node + UINT64_C(1) : id;
            id = node_field(node, "next_node") > id ? node_field(node, "next_node") : id;
        }
    }
    return id < UINT32_MAX ? (uint32_t)id : 0;
}

static bool is_assigned(const struct lq_health_node *node, uint32_t old_node,
                        const struct lq_status_poll *survey)
{
    return node_field(node, "replaces") == old_node &&
           strcmp(node->status.cluster_id, survey->leader->status.cluster_id) == 0;
}

/* Returns whether the cluster has given the ID of this empty node to another node. That happens if
 * two commands choose their IDs at the same time. */
static bool is_id_taken(const struct lq_health_node *node, const struct lq_status_poll *survey)
{
    const struct lq_reply_member *member =
        lq_member_report_find(&survey->members, node->status.node);
    return lq_json_is_true(node->json, "empty") &&
           (member == NULL ? node->status.node < node_field(survey->leader, "next_node")
                           : strcmp(member->address, lq_member_report_peer(node)) != 0);
}

/* Returns true if a node of the cluster has already been assigned an ID in place of `old_node`. */
static bool resume(struct lq_member_rejoin *rejoin, const struct lq_status_poll *survey)
{
    for (size_t i = 0; i < survey->n; i++) {
        const struct lq_health_node *node = &survey->nodes[i];
        if (is_assigned(node, rejoin->old_node, survey) && !is_id_taken(node, survey)) {
            const struct lq_reply_member *member =
                lq_member_report_find(&survey->members, node->status.node);
            rejoin->new_node = node->status.node;
            (void)snprintf(rejoin->address, sizeof rejoin->address, "%s",
                           member != NULL ? member->address : lq_member_report_peer(node));
            return true;
        }
    }
    return false;
}

/* Explains why no empty node runs in place of `old_node`. */
static enum step explain_absence(uint32_t old_node, const struct lq_status_poll *survey,
                                 struct lq_member_outcome *outcome)
{
    if (lq_member_report_find(&survey->members, old_node) == NULL) {
        lq_member_explain(outcome, LQ_MEMBER_REFUSED,
                          "node %" PRIu32 " is not a member; see loquet status", old_node);
        return STEP_FAILED;
    }
    for (size_t i = 0; i < survey->n; i++) {
        const struct lq_health_node *node = &survey->nodes[i];
        if (node->json != NULL && node->status.node == old_node &&
            strcmp(node->status.role, "waiting") != 0) {
            lq_member_explain(outcome, LQ_MEMBER_REFUSED,
                              "node %" PRIu32
                              " is running and has its data. To move it to a new node, run "
                              "loquet member replace %" PRIu32 " NEW ADDRESS",
                              old_node, old_node);
            return STEP_FAILED;
        }
    }
    lq_member_explain(outcome, LQ_MEMBER_NO_LEADER,
                      "no node with an empty data directory responds in place of node %" PRIu32
                      ". Start it on an empty data directory, and pass its admin address. To use "
                      "another machine, run loquet member replace %" PRIu32 " NEW ADDRESS",
                      old_node, old_node);
    return STEP_RETRY;
}

static enum step find(struct lq_member_rejoin *rejoin, const struct lq_status_poll *survey,
                      struct lq_member_outcome *outcome)
{
    if (resume(rejoin, survey)) {
        return STEP_DONE;
    }
    for (size_t i = 0; i < survey->n; i++) {
        const struct lq_health_node *node = &survey->nodes[i];
        const struct lq_reply_member *member = lq_member_report_place_of(node, &survey->members);
        bool has_old_id = member != NULL && member->node == rejoin->old_node;
        if (!has_old_id && !is_assigned(node, rejoin->old_node, survey)) {
            continue;
        }
        rejoin->new_node = lq_member_rejoin_unused_id(survey);
        if (rejoin->new_node == 0) {
            lq_member_explain(outcome, LQ_MEMBER_REFUSED,
                              "no higher node ID is left: pass NEW and ADDRESS");
            return STEP_FAILED;
        }
        (void)snprintf(rejoin->address, sizeof rejoin->address, "%s", lq_member_report_peer(node));
        return assign(rejoin, survey, i, outcome);
    }
    return explain_absence(rejoin->old_node, survey, outcome);
}

static enum step explain_no_leader(const struct lq_status_poll *poll, uint64_t waited_ms,
                                   struct lq_member_outcome *outcome)
{
    if (poll->health.n_answered == 0) {
        lq_member_explain(outcome, poll->is_denied ? LQ_MEMBER_DENIED : LQ_MEMBER_UNREACHABLE,
                          "%s: %s", poll->admins[0], poll->nodes[0].reason);
        return STEP_FAILED;
    }
    if (poll->health.n_in_memory == poll->health.n_answered) {
        lq_member_explain(outcome, LQ_MEMBER_REFUSED,
                          "this is an in-memory server, which has no members");
        return STEP_FAILED;
    }
    lq_member_explain(
        outcome, LQ_MEMBER_NO_LEADER,
        "none of the responding nodes is the leader. Check --admin or LOQUET_ADMIN; if most "
        "nodes are lost for good, follow docs/operate/disaster-recovery.md");
    return waited_ms < LEADER_WAIT_MS ? STEP_RETRY : STEP_FAILED;
}

bool lq_member_rejoin_find(struct lq_member_rejoin *rejoin, uint32_t wait_ms,
                           struct lq_member_outcome *ret_outcome)
{
    static struct lq_status_poll survey;
    uint64_t began_ms = lq_time_now_ms(), led_ms = began_ms;
    *ret_outcome = (struct lq_member_outcome){0};
    for (;;) {
        enum step step;
        lq_status_poll_run(&survey, rejoin->admins);
        led_ms = survey.leader != NULL ? lq_time_now_ms() : led_ms;
        step = survey.leader != NULL
                   ? find(rejoin, &survey, ret_outcome)
                   : explain_no_leader(&survey, lq_time_now_ms() - led_ms, ret_outcome);
        lq_status_poll_done(&survey);
        if (step != STEP_RETRY || !lq_fetch_pause(began_ms + wait_ms, PAUSE_MS)) {
            return step == STEP_DONE;
        }
    }
}

/* Returns whether `node` is an empty node at the new address that does not have the new ID yet. */
static bool needs_id(const struct lq_member_rejoin *rejoin, const struct lq_status_poll *survey,
                     const struct lq_health_node *node)
{
    const struct lq_reply_member *new = lq_member_report_find(&survey->members, rejoin->new_node);
    if (new != NULL && strcmp(new->role, "voter") == 0) {
        return false; /* that ID may have voted, so it must never start on an empty disk */
    }
    return lq_json_is_true(node->json, "empty") && node->status.node != rejoin->new_node &&
           strcmp(lq_member_report_peer(node), rejoin->address) == 0;
}

/* Returns whether `node` already runs as the new node, as it does after loquet-setup --replace. */
static bool is_configured(const struct lq_member_rejoin *rejoin,
                          const struct lq_status_poll *survey, const struct lq_health_node *node)
{
    return node->json != NULL && node->status.node == rejoin->new_node &&
           strcmp(node->status.cluster_id, survey->leader->status.cluster_id) == 0 &&
           strcmp(lq_member_report_peer(node), rejoin->address) == 0;
}

bool lq_member_rejoin_offer(const struct lq_member_rejoin *rejoin)
{
    static struct lq_status_poll survey;
    struct lq_member_outcome outcome;
    bool has_id = false;
    lq_status_poll_run(&survey, rejoin->admins);
    for (size_t i = 0; i < survey.n && survey.leader != NULL && !has_id; i++) {
        const struct lq_health_node *node = &survey.nodes[i];
        has_id =
            is_configured(rejoin, &survey, node) ||
            (needs_id(rejoin, &survey, node) && assign(rejoin, &survey, i, &outcome) == STEP_DONE);
    }
    lq_status_poll_done(&survey);
    return has_id;
}
