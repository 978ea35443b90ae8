/* Reports in the status and the metrics what a reload has not applied, and what expires soon. */
#include "lq_admin_reports.h"

#include <string.h>

#define EXPIRIES_MAX  6
#define CLIENTS_SHOWN 10

struct named_expiry {
    const char *which;
    struct lq_expiry expiry;
};

static const struct lq_client_expiry *first_client(const struct lq_security *security,
                                                   enum lq_client_use use)
{
    const struct lq_client_expiry *records[LQ_CLIENT_EXPIRIES];
    int64_t now_s = lq_trust_store_now_s();
    for (size_t i = 0, n = lq_client_expiry_list(&security->clients, now_s, records); i < n; i++) {
        if (lq_client_expiry_use(records[i], now_s) == use) {
            return records[i];
        }
    }
    return NULL;
}

/* Lists this server's certificate, its CAs, and the first lapsing certificate of each other kind. */
static size_t list_expiries(const struct lq_security *security,
                            struct named_expiry ret_items[EXPIRIES_MAX])
{
    const struct lq_client_expiry *presented = first_client(security, LQ_CLIENT_USE_PRESENTED);
    const struct lq_client_expiry *open = first_client(security, LQ_CLIENT_USE_OPEN);
    size_t n = 0;
    ret_items[n++] = (struct named_expiry){"cert", security->trust->expiry};
    if (security->trust->clients.n > 0) {
        ret_items[n++] = (struct named_expiry){"ca", lq_expiry_of_cas(security->trust)};
    }
    for (enum lq_port_kind port = LQ_PORT_PEER; port <= LQ_PORT_ADMIN; port++) {
        const struct lq_expiry_holder *first = lq_expiry_first(&security->holders, port);
        if (first != NULL) {
            ret_items[n++] = (struct named_expiry){lq_port_name(port), first->expiry};
        }
    }
    if (presented != NULL) {
        ret_items[n++] = (struct named_expiry){"client", presented->expiry};
    }
    if (open != NULL) {
        ret_items[n++] = (struct named_expiry){"client_connection", open->expiry};
    }
    return n;
}

void lq_admin_set_expiring_clients(json_t *object, const struct lq_admin_request *request)
{
    const struct lq_security *security = request->view->security;
    const struct lq_need all_keys = {
        .right = LQ_RIGHT_SEE, .kind = LQ_NEED_PREFIX, .key = (const uint8_t *)""};
    const struct lq_client_expiry *records[LQ_CLIENT_EXPIRIES];
    int64_t now_s = lq_trust_store_now_s();
    bool may_see_names;
    json_t *list;
    size_t n;
    if (security == NULL) {
        return;
    }
    may_see_names = lq_admin_allows(security, request->names, &all_keys);
    n = lq_client_expiry_list(&security->clients, now_s, records);
    list = json_array();
    for (size_t i = 0; i < n && i < CLIENTS_SHOWN; i++) {
        const struct lq_client_expiry *record = records[i];
        json_t *item = json_object();
        lq_admin_set_bytes(item, "identity", (const uint8_t *)record->name,
                           may_see_names ? strlen(record->name) : 0);
        lq_json_set_text(item, "port", lq_port_name(record->port));
        lq_json_set(item, "left_s", json_integer(record->expiry.ends_s - now_s));
        lq_json_set_bool(item, "presented",
                         lq_client_expiry_use(record, now_s) == LQ_CLIENT_USE_PRESENTED);
        (void)json_array_append_new(list, item);
    }
    lq_json_set(object, "expiring_clients", list);
}

void lq_admin_set_pending_restart(json_t *status, const struct lq_node_view *view)
{
    const struct lq_reload_status *reload = view->reload;
    json_t *keys = json_array();
    for (size_t i = 0; reload != NULL && i < reload->pending_restart.n; i++) {
        (void)json_array_append_new(keys, json_string(reload->pending_restart.items[i]));
    }
    lq_json_set(status, "pending_restart", keys);
    if (reload != NULL && reload->config_error.text[0] != '\0') {
        lq_json_set_text(status, "config_error", reload->config_error.text);
    }
}

void lq_admin_set_tls_files(json_t *object, const struct lq_security *security)
{
    struct named_expiry items[EXPIRIES_MAX];
    size_t n = list_expiries(security, items);
    int64_t now_s = lq_trust_store_now_s();
    json_t *expiring = json_object(), *pending = json_array();
    for (size_t i = 0; i < n; i++) {
        if (now_s >= items[i].expiry.warn_s) {
            lq_json_set(expiring, items[i].which, json_integer(items[i].expiry.ends_s - now_s));
        }
    }
    for (enum lq_tls_file_kind kind = LQ_FILE_REVOKED; kind < LQ_TLS_FILES; kind++) {
        if (security->is_pending[kind]) {
            (void)json_array_append_new(pending, json_string(lq_tls_file_option(kind)));
        }
    }
    lq_json_set(object, "expiring", expiring);
    lq_json_set(object, "pending_reload", pending);
}

static void expose_tls_files(struct lq_prometheus_text *out, const struct lq_security *security)
{
    struct named_expiry items[EXPIRIES_MAX];
    size_t n = list_expiries(security, items);
    lq_expose(out, "gauge", "loquet_certificate_end_time_seconds",
              "Expiry in seconds since the Unix epoch. The label is cert for this server's "
              "certificate, ca for the CA in use that expires first, and peer, admin, client or "
              "client_connection for the first such certificate that is about to expire, or has "
              "expired while in use.");
    for (size_t i = 0; i < n; i++) {
        lq_expose_sample(out, (uint64_t)items[i].expiry.ends_s, "which=\"%s\"", items[i].which);
    }
    lq_expose(out, "gauge", "loquet_certificate_warning_time_seconds",
              "Time from which that expiry deserves a warning, in seconds since the Unix epoch.");
    for (size_t i = 0; i < n; i++) {
        lq_expose_sample(out, (uint64_t)items[i].expiry.warn_s, "which=\"%s\"", items[i].which);
    }
    lq_expose(out, "gauge", "loquet_pending_reload",
              "1 if the file has a change that needs an explicit reload.");
    for (enum lq_tls_file_kind kind = LQ_FILE_REVOKED; kind < LQ_TLS_FILES; kind++) {
        if (kind != LQ_FILE_HTTP_TOKENS || security->trust->http_tokens != NULL) {
            lq_expose_sample(out, security->is_pending[kind], "file=\"%s\"",
                             lq_tls_file_option(kind));
        }
    }
}

void lq_admin_expose_reload(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    const struct lq_reload_status *reload = view->reload;
    const struct lq_security *security = view->security;
    lq_expose_gauge(
        out, "loquet_pending_restart", reload == NULL ? 0 : reload->pending_restart.n,
        "Options that a reload found changed, and that take effect only after a restart.");
    lq_expose_gauge(out, "loquet_reload_failed",
                    (reload != NULL && reload->config_error.text[0] != '\0') ||
                        (security != NULL && security->reload_error.text[0] != '\0'),
                    "1 if the configuration or a TLS or ACL file could not be reloaded.");
    if (security != NULL) {
        expose_tls_files(out, security);
    }
}
