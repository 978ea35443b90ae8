/* Compares each node's status with the membership. */
#include "lq_member_report.h"

#include "lq_warning_texts.h"

#include <inttypes.h>
#include <string.h>

const char *lq_member_report_peer(const struct lq_health_node *node)
{
    const char *peer = lq_json_text(node->json, "peer");
    return peer == NULL ? "" : peer;
}

const struct lq_reply_member *lq_member_report_find(const struct lq_reply_members *members,
                                                    uint32_t node)
{
    for (size_t i = 0; i < members->n; i++) {
        if (members->items[i].node == node) {
            return &members->items[i];
        }
    }
    return NULL;
}

const struct lq_reply_member *lq_member_report_place_of(const struct lq_health_node *node,
                                                        const struct lq_reply_members *members)
{
    if (!lq_json_is_true(node->json, "empty")) {
        return NULL;
    }
    for (size_t i = 0; i < members->n; i++) {
        if (strcmp(members->items[i].address, lq_member_report_peer(node)) == 0) {
            return &members->items[i];
        }
    }
    return lq_member_report_find(members, node->status.node);
}

static void report_mismatch(json_t *problems, const struct lq_health_node *node)
{
    static struct lq_reply_members members;
    const struct lq_reply_member *self;
    const char *peer = lq_member_report_peer(node);
    if (!lq_json_is_true(node->json, "address_mismatch") ||
        !lq_reply_members(node->json, &members)) {
        return;
    }
    self = lq_member_report_find(&members, node->status.node);
    if (self != NULL) {
        lq_health_add(problems, LQ_WARNING_ADDRESS, self->node, peer, self->address, self->node,
                      peer);
    }
}

static void report_lost_disks(json_t *notes, const struct lq_health_node *leader,
                              const struct lq_health_node *nodes, size_t n)
{
    static struct lq_reply_members members;
    if (!lq_reply_members(leader->json, &members)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const struct lq_reply_member *member = lq_member_report_place_of(&nodes[i], &members);
        if (member != NULL && strcmp(member->role, "voter") == 0) {
            lq_health_add(notes,
                          "the node at %s has an empty data directory: if it lost its "
                          "disk, run loquet member replace %" PRIu32,
                          nodes[i].admin, member->node);
        }
    }
}

void lq_member_report_add(struct lq_health *health, const struct lq_health_node *nodes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (nodes[i].json == NULL) {
            continue;
        }
        report_mismatch(health->problems, &nodes[i]);
        if (lq_reply_is_leader(&nodes[i].status) && nodes[i].status.node == health->leader) {
            report_lost_disks(health->notes, &nodes[i], nodes, n);
        }
    }
}
