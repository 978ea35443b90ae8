/* Finds the settings that differ between the members that this node is connected to. */
#include "lq_admin_reports.h"

struct report {
    uint32_t node;
    uint64_t digest;
};

static const struct lq_shared_settings *settings_of(const struct lq_node_view *view, uint32_t node)
{
    for (size_t i = 0; i < view->n_peers; i++) {
        if (view->peers[i].node == node) {
            return view->peers[i].link.settings;
        }
    }
    return node == view->node ? view->settings : NULL;
}

static const struct report *most_common(const struct report *reports, size_t n)
{
    const struct report *best = NULL;
    size_t n_best = 0;
    for (size_t i = 0; i < n; i++) {
        size_t n_same = 0;
        for (size_t k = 0; k < n; k++) {
            n_same += reports[k].digest == reports[i].digest;
        }
        if (n_same > n_best) {
            best = &reports[i];
            n_best = n_same;
        }
    }
    return best;
}

struct lq_drift lq_admin_drift_of(const struct lq_node_view *view, size_t setting)
{
    struct report reports[LQ_MEMBERS_MAX];
    const struct report *usual;
    struct lq_drift drift = {0};
    size_t n = 0;
    for (size_t i = 0; i < view->members->n; i++) {
        uint32_t node = view->members->items[i].node;
        const struct lq_shared_settings *settings = settings_of(view, node);
        if (settings != NULL && setting < settings->n) {
            reports[n++] = (struct report){node, settings->digests[setting]};
        }
    }
    usual = most_common(reports, n);
    for (size_t i = 0; usual != NULL && i < n; i++) {
        if (reports[i].digest != usual->digest) {
            drift.reference = usual->node;
            drift.nodes[drift.n_nodes++] = reports[i].node;
        }
    }
    return drift;
}

json_t *lq_admin_drift(const struct lq_node_view *view)
{
    json_t *list = json_array();
    for (size_t setting = 0; setting < LQ_SHARED_SETTINGS; setting++) {
        struct lq_drift drift = lq_admin_drift_of(view, setting);
        if (drift.n_nodes > 0) {
            json_t *object = json_object(), *nodes = json_array();
            for (size_t i = 0; i < drift.n_nodes; i++) {
                (void)json_array_append_new(nodes, json_integer(drift.nodes[i]));
            }
            lq_json_set_text(object, "setting", lq_shared_setting_name(setting));
            lq_json_set(object, "nodes", nodes);
            lq_admin_set_node(object, "reference", drift.reference);
            (void)json_array_append_new(list, object);
        }
    }
    return list;
}

void lq_admin_expose_drift(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    lq_expose(out, "gauge", "loquet_setting_differs",
              "1 if the option or file differs between the connected members.");
    for (size_t setting = 0; setting < LQ_SHARED_SETTINGS; setting++) {
        lq_expose_sample(out, lq_admin_drift_of(view, setting).n_nodes > 0, "setting=\"%s\"",
                         lq_shared_setting_name(setting));
    }
}
