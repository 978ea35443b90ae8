#include "lq_status_poll.h"

#include "lq_safe_text.h"
#include "lq_security_report.h"

#include <string.h>

/* Why an answer is no status: in the node's own words, if it has some. */
static void explain(struct lq_http_call *call)
{
    if (call->reason[0] == '\0') {
        lq_text_show(call->reason, sizeof call->reason, lq_http_why(call));
    }
}

void lq_status_poll_take(struct lq_status_poll *survey, const struct lq_endpoints *admins)
{
    int days;
    memset(survey, 0, sizeof *survey);
    survey->n = admins->n;
    lq_http_perform(admins, 0, "/v1/status", survey->calls, admins->n);
    for (size_t i = 0; i < admins->n; i++) {
        struct lq_http_call *call = &survey->calls[i];
        struct lq_health_node *node = &survey->nodes[i];
        lq_endpoints_text(admins, i, survey->admins[i], sizeof survey->admins[i]);
        *node = (struct lq_health_node){.admin = survey->admins[i], .reason = call->reason};
        if (call->status == 200 && lq_reply_status(call->json, &node->status)) {
            node->json = call->json;
        } else {
            explain(call);
            survey->is_denied = survey->is_denied || call->is_denied;
        }
    }
    survey->health = lq_health_of(survey->nodes, survey->n);
    if (lq_cli_tls_days(&days)) {
        lq_security_report_look_at_end(&survey->health, "the certificate of", "this client", days);
    }
}

void lq_status_poll_done(struct lq_status_poll *survey)
{
    for (size_t i = 0; i < survey->n; i++) {
        lq_http_done(&survey->calls[i]);
    }
    json_decref(survey->health.problems);
    json_decref(survey->health.notes);
}
