/* Fetches the status of several nodes from their admin ports. */
#include "lq_status_poll.h"

#include "lq_safe_text.h"
#include "lq_security_report.h"

#include <string.h>

/* Sets `call->reason` for a response that is not a status, using the node's error message if it
 * sent one. */
static void explain(struct lq_fetch_call *call)
{
    if (call->reason[0] == '\0') {
        lq_text_escape(call->reason, sizeof call->reason, lq_fetch_why(call));
    }
}

void lq_status_poll_run(struct lq_status_poll *statuses, const struct lq_endpoints *admins)
{
    int days;
    memset(statuses, 0, sizeof *statuses);
    statuses->n = admins->n;
    lq_fetch_perform(admins, 0, "/v1/status", statuses->calls, admins->n);
    for (size_t i = 0; i < admins->n; i++) {
        struct lq_fetch_call *call = &statuses->calls[i];
        struct lq_health_node *node = &statuses->nodes[i];
        lq_endpoints_text(admins, i, statuses->admins[i], sizeof statuses->admins[i]);
        *node = (struct lq_health_node){.admin = statuses->admins[i], .reason = call->reason};
        if (call->status == 200 && lq_reply_status(call->json, &node->status)) {
            node->json = call->json;
        } else {
            explain(call);
            statuses->is_denied = statuses->is_denied || call->is_denied;
            statuses->has_expired =
                statuses->has_expired || lq_cli_tls_has_expired(&call->handshake);
        }
    }
    statuses->health = lq_health_of(statuses->nodes, statuses->n);
    for (size_t i = statuses->n; i-- > 0 && statuses->leader == NULL;) {
        const struct lq_health_node *node = &statuses->nodes[i];
        bool is_leader = node->json != NULL && lq_reply_is_leader(&node->status) &&
                         node->status.node == statuses->health.leader;
        if (is_leader && lq_reply_members(node->json, &statuses->members)) {
            statuses->leader = node;
        }
    }
    if (lq_cli_tls_days_left(&days)) {
        lq_security_report_add_client(&statuses->health, days);
    }
}

void lq_status_poll_done(struct lq_status_poll *statuses)
{
    for (size_t i = 0; i < statuses->n; i++) {
        lq_fetch_done(&statuses->calls[i]);
    }
    json_decref(statuses->health.problems);
    json_decref(statuses->health.notes);
}
