#include "lq_admin_http_api_stats.h"

void lq_admin_set_http_api(json_t *status, const struct lq_node_view *view)
{
    const struct lq_bearer_tokens *tokens =
        view->security == NULL ? NULL : view->security->trust->http_tokens;
    json_t *object, *responses;
    if (view->http_address == NULL) {
        return;
    }
    object = json_object();
    responses = json_object();
    for (enum lq_http_code code = 0; code < LQ_HTTP_CODES; code++) {
        lq_json_set_number(responses, lq_http_status_of(code)->code, view->http.responses[code]);
    }
    lq_json_set_text(object, "address", view->http_address);
    lq_json_set_number(object, "connections", view->http.connections);
    lq_json_set_number(object, "watches", view->http.watches);
    lq_json_set_number(object, "tokens", tokens == NULL ? 0 : lq_bearer_tokens_count(tokens));
    lq_json_set(object, "responses", responses);
    lq_json_set(status, "http", object);
}

void lq_admin_expose_http_api(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    if (view->http_address == NULL) {
        return;
    }
    lq_expose_gauge(out, "loquet_http_connections", view->http.connections,
                    "Open connections to the HTTP lock API.");
    lq_expose_gauge(out, "loquet_http_watches", view->http.watches,
                    "Open event streams of the HTTP lock API.");
    lq_expose(out, "counter", "loquet_http_responses_total",
              "Responses of the HTTP lock API, by status and error code.");
    for (enum lq_http_code code = 0; code < LQ_HTTP_CODES; code++) {
        const struct lq_http_status *status = lq_http_status_of(code);
        lq_expose_sample(out, view->http.responses[code], "status=\"%u\",code=\"%s\"",
                         status->number, status->code);
    }
}
