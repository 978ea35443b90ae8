/* Reports and raises the cluster's feature level (lq_feature_level.h). */
#include "lq_admin_impl.h"
#include "lq_feature_level.h"

#include <inttypes.h>
#include <stdio.h>

static const char *text_of(enum lq_level_blocker blocker)
{
    switch (blocker) {
    case LQ_BLOCKER_NONE:
        return "";
    case LQ_BLOCKER_OLD_RELEASE:
        return "it runs an earlier release";
    case LQ_BLOCKER_NO_CONTACT:
        return "it has not connected since this node started";
    case LQ_BLOCKER_LINK_DOWN:
        return "it is down";
    }
    return "unknown";
}

json_t *lq_admin_level(const struct lq_node_view *view)
{
    json_t *object = json_object(), *list = json_array();
    for (size_t i = 0; i < view->n_unready; i++) {
        json_t *member = json_object();
        lq_admin_set_node(member, "node", view->unready[i].node);
        lq_json_set_text(member, "reason", text_of(view->unready[i].blocker));
        (void)json_array_append_new(list, member);
    }
    lq_json_set_number(object, "active", view->replica.level);
    lq_json_set_number(object, "highest", LQ_LEVEL_MAX);
    lq_json_set(object, "not_ready", list);
    return object;
}

/* Returns an error that lists the members that are not known to support the new feature level. */
static struct lq_admin_response refuse(const struct lq_node_view *view)
{
    char text[LQ_MEMBERS_MAX * 72] = "";
    size_t len = 0;
    for (size_t i = 0; i < view->n_unready && len < sizeof text; i++) {
        len += (size_t)snprintf(text + len, sizeof text - len, "%snode %" PRIu32 " (%s)",
                                i == 0 ? "" : ", ", view->unready[i].node,
                                text_of(view->unready[i].blocker));
    }
    return lq_admin_error(LQ_STATUS_BAD_REQUEST, "invalid",
                          "not all members are ready for level %d: %s", LQ_LEVEL_MAX, text);
}

struct lq_admin_response lq_admin_raise(const struct lq_admin_request *request)
{
    struct lq_admin_response fault = lq_admin_no_body(request);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    result = request->user->raise(request->user->context);
    return result == LQ_CHANGE_INVALID ? refuse(request->user->view(request->user->context))
                                       : lq_admin_result(request, result);
}
