/* Handlers for membership changes and leadership transfer. Each parses the body strictly and passes
 * the change to the node. If the node rejects the change, the handler derives the reason from the
 * current members. */
#include "lq_admin_impl.h"
#include "lq_admin_warnings.h"
#include "lq_config.h"

#include <inttypes.h>
#include <string.h>

/* ---- Parsing request bodies. */

enum field {
    FIELD_NODE = 1,
    FIELD_ADDRESS = 2,
};

struct body {
    uint32_t node; /* 0 if absent */
    char address[LQ_ADDRESS_MAX + 1];
};

/* The parsing functions return this empty response on success. */
static const struct lq_admin_response no_error = {.status = 0};

static struct lq_admin_response parse_node(const json_t *value, struct body *body)
{
    json_int_t node = json_integer_value(value);
    if (!json_is_integer(value) || node < 1 || node > UINT32_MAX) {
        return LQ_ADMIN_INVALID("node: expected an integer from 1 to %" PRIu32, UINT32_MAX);
    }
    body->node = (uint32_t)node;
    return no_error;
}

/* Returns whether `text` is a valid member address (see lq_members_add). Port 0 is rejected because
 * no peer could connect to it. */
static bool is_address(const char *text)
{
    struct lq_address address;
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~') {
            return false;
        }
    }
    return strlen(text) <= LQ_ADDRESS_MAX && lq_address_parse(text, &address) &&
           strspn(address.port, "0") != strlen(address.port);
}

static struct lq_admin_response parse_address(const json_t *value, struct body *body)
{
    const char *text = json_string_value(value);
    if (text == NULL || !is_address(text)) {
        return LQ_ADMIN_INVALID("address: expected the node's peer address as \"HOST:PORT\", with "
                                "an IPv6 address in brackets");
    }
    memcpy(body->address, text, strlen(text) + 1);
    return no_error;
}

static struct lq_admin_response parse_field(const char *name, const json_t *value, unsigned fields,
                                            struct body *body)
{
    if (strcmp(name, "node") == 0 && (fields & FIELD_NODE) != 0) {
        return parse_node(value, body);
    }
    if (strcmp(name, "address") == 0 && (fields & FIELD_ADDRESS) != 0) {
        return parse_address(value, body);
    }
    return LQ_ADMIN_INVALID("%s: unknown field", name);
}

static struct lq_admin_response parse_fields(json_t *object, unsigned fields, struct body *body)
{
    const char *name;
    json_t *value;
    json_object_foreach(object, name, value)
    {
        struct lq_admin_response fault = parse_field(name, value, fields, body);
        if (fault.status != 0) {
            return fault;
        }
    }
    return no_error;
}

/* Parses a request body. `fields` is the mask of allowed fields, and `needed` the mask of required
 * ones. An empty body counts as {}. */
static struct lq_admin_response read_body(const struct lq_admin_request *request, unsigned fields,
                                          unsigned needed, struct body *ret_body)
{
    struct lq_admin_response fault = no_error;
    json_t *object = lq_admin_body(request, &fault);
    *ret_body = (struct body){0};
    if (object == NULL) {
        return fault;
    }
    fault = parse_fields(object, fields, ret_body);
    json_decref(object);
    if (fault.status == 0 && (needed & FIELD_NODE) != 0 && ret_body->node == 0) {
        fault = LQ_ADMIN_INVALID("node: required field is missing");
    }
    if (fault.status == 0 && (needed & FIELD_ADDRESS) != 0 && ret_body->address[0] == '\0') {
        fault = LQ_ADMIN_INVALID("address: required field is missing");
    }
    return fault;
}

struct lq_admin_response lq_admin_no_body(const struct lq_admin_request *request)
{
    struct body body;
    return read_body(request, 0, 0, &body);
}

/* ---- Results. */

static struct lq_admin_response not_leader(const struct lq_node_view *view)
{
    uint32_t leader = view->replica.leader == view->node ? 0 : view->replica.leader;
    struct lq_admin_response response =
        leader == 0 ? lq_admin_error(LQ_STATUS_CONFLICT, "not_leader",
                                     "node %" PRIu32 " is not the leader, and no leader is known",
                                     view->node)
                    : lq_admin_error(LQ_STATUS_CONFLICT, "not_leader",
                                     "node %" PRIu32 " is not the leader: use node %" PRIu32
                                     "'s admin address",
                                     view->node, leader);
    lq_admin_set_node(response.json, "node", view->node);
    lq_admin_set_node(response.json, "leader", leader);
    return response;
}

/* A client that ignores `done` goes on to look for the leader. */
static struct lq_admin_response done_elsewhere(const struct lq_node_view *view)
{
    struct lq_admin_response response = not_leader(view);
    lq_json_set_bool(response.json, "done", true);
    return response;
}

static struct lq_admin_response busy(const struct lq_node_view *view)
{
    struct lq_admin_response response =
        lq_admin_error(LQ_STATUS_CONFLICT, "busy",
                       "another change is in progress, the node has not caught up yet, or too few "
                       "of the remaining voters are healthy: try again");
    lq_admin_set_node(response.json, "leader", view->replica.leader);
    return response;
}

static struct lq_admin_response result_of(const char *word, unsigned status)
{
    struct lq_admin_response response = lq_admin_success(status, word);
    response.is_change = true;
    return response;
}

struct lq_admin_response lq_admin_result(const struct lq_admin_request *request,
                                         enum lq_change_result result)
{
    switch (result) {
    case LQ_CHANGE_DONE:
        return result_of("done", LQ_STATUS_OK);
    case LQ_CHANGE_STARTED:
        return result_of("started", LQ_STATUS_ACCEPTED);
    case LQ_CHANGE_BUSY:
        return busy(request->user->view(request->user->context));
    case LQ_CHANGE_NOT_LEADER:
        return not_leader(request->user->view(request->user->context));
    case LQ_CHANGE_DONE_ELSEWHERE:
        return done_elsewhere(request->user->view(request->user->context));
    case LQ_CHANGE_INVALID:
        break;
    }
    return LQ_ADMIN_INVALID("this change cannot be made");
}

/* ---- Explaining LQ_CHANGE_INVALID. */

static const struct lq_members *members_of(const struct lq_admin_request *request)
{
    return request->user->view(request->user->context)->members;
}

static struct lq_admin_response explain_node(const struct lq_members *members, uint32_t node)
{
    const struct lq_member *member = lq_members_find(members, node);
    if (member == NULL) {
        return LQ_ADMIN_INVALID("node %" PRIu32 " is not a member", node);
    }
    return no_error;
}

/* Explains why the node in `body` cannot be added, or cannot replace `old_node` if that is not 0.
 */
static struct lq_admin_response explain_add(const struct lq_members *members, uint32_t old_node,
                                            const struct body *body)
{
    const struct lq_member *present = lq_members_find(members, body->node);
    if (present != NULL) {
        return LQ_ADMIN_INVALID("node %" PRIu32 " is already a member, with address %s", body->node,
                                present->address);
    }
    for (size_t i = 0; i < members->n; i++) {
        if (members->items[i].node != old_node &&
            strcmp(members->items[i].address, body->address) == 0) {
            return LQ_ADMIN_INVALID("%s is already the address of node %" PRIu32, body->address,
                                    members->items[i].node);
        }
    }
    if (lq_members_n_voters(members) == 1 && lq_members_is_voter(members, old_node) &&
        strcmp(lq_members_find(members, old_node)->address, body->address) == 0) {
        return LQ_ADMIN_INVALID(
            "node %" PRIu32 " is the last voter: its replacement needs another address", old_node);
    }
    if (members->n == LQ_MEMBERS_MAX) {
        return LQ_ADMIN_INVALID("the cluster already has the maximum of %d members",
                                LQ_MEMBERS_MAX);
    }
    return LQ_ADMIN_INVALID(
        "node %" PRIu32 " was a member before: choose an id that was never used in this cluster",
        body->node);
}

static struct lq_admin_response explain_update(const struct lq_members *members, uint32_t node,
                                               const char *address)
{
    struct lq_admin_response fault = explain_node(members, node);
    for (size_t i = 0; i < members->n && fault.status == 0; i++) {
        if (strcmp(members->items[i].address, address) == 0) {
            fault = LQ_ADMIN_INVALID("%s is already the address of node %" PRIu32, address,
                                     members->items[i].node);
        }
    }
    return fault.status != 0
               ? fault
               : LQ_ADMIN_INVALID("the cluster would lose its quorum: node %" PRIu32
                                  " does not respond at the new address, and too few other voters "
                                  "respond at theirs. Move the node first, or fix the others; see "
                                  "loquet status",
                                  node);
}

/* Explains why `node` cannot be demoted or removed. */
static struct lq_admin_response explain_removal(const struct lq_members *members, uint32_t node)
{
    struct lq_admin_response fault = explain_node(members, node);
    if (fault.status != 0) {
        return fault;
    }
    if (lq_members_n_voters(members) == 1) {
        return LQ_ADMIN_INVALID("node %" PRIu32 " is the last voter", node);
    }
    return LQ_ADMIN_INVALID("without node %" PRIu32
                            ", the only remaining voter would not be the leader: transfer "
                            "leadership to that voter first",
                            node);
}

static struct lq_admin_response explain_transfer(const struct lq_node_view *view, uint32_t node)
{
    enum lq_member_health health = lq_admin_member_health(view, node);
    if (node == 0) {
        return LQ_ADMIN_INVALID("no other voter can take over now; see loquet status");
    }
    if (!lq_members_is_voter(view->members, node)) {
        return LQ_ADMIN_INVALID("node %" PRIu32 " is not a voter", node);
    }
    return LQ_ADMIN_INVALID(
        "node %" PRIu32 " %s, so node %" PRIu32 " remains the leader; see loquet status", node,
        health == LQ_HEALTH_UNREACHABLE ? "is unreachable"
        : health == LQ_HEALTH_FULL_DISK ? "has a full disk"
        : health == LQ_HEALTH_HUNG_DISK ? "has a hung disk"
                                        : "has just failed to take over",
        view->node);
}

/* ---- Handlers. */

/* A durable server gets no peers: it would create a second cluster after losing its disk. */
static struct lq_admin_response refuse_durable(const struct lq_node_view *view)
{
    return LQ_ADMIN_INVALID("a durable server runs alone. To grow it, make it node %" PRIu32
                            " of a cluster, as docs/operate/nodes.md describes",
                            view->node);
}

/* Parses the body of a request that adds a member, and checks that this node can have peers. */
static struct lq_admin_response read_new_member(const struct lq_admin_request *request,
                                                struct body *ret_body)
{
    const struct lq_node_view *view = request->user->view(request->user->context);
    unsigned all = FIELD_NODE | FIELD_ADDRESS;
    struct lq_admin_response fault = read_body(request, all, all, ret_body);
    if (fault.status != 0) {
        return fault;
    }
    if (view->is_durable) {
        return refuse_durable(view);
    }
    if (view->quarantine.existing_address != NULL) { /* a second voter would end the probes */
        return LQ_ADMIN_INVALID("%s", view->not_ready);
    }
    return lq_admin_lacks_address(view)
               ? LQ_ADMIN_INVALID(LQ_WARNING_NO_ADDRESS, view->node, view->peer_address)
               : no_error;
}

static enum lq_change_result change(const struct lq_admin_request *request,
                                    enum lq_change_kind kind, uint32_t node, const char *address)
{
    return request->user->change(request->user->context, kind, node, address);
}

struct lq_admin_response lq_admin_add(const struct lq_admin_request *request)
{
    struct body body;
    struct lq_admin_response fault = read_new_member(request, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    result = change(request, LQ_CHANGE_ADD, body.node, body.address);
    return result == LQ_CHANGE_INVALID ? explain_add(members_of(request), 0, &body)
                                       : lq_admin_result(request, result);
}

struct lq_admin_response lq_admin_promote(const struct lq_admin_request *request)
{
    struct body body;
    struct lq_admin_response fault = read_body(request, 0, 0, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    result = change(request, LQ_CHANGE_PROMOTE, request->node, NULL);
    if (result == LQ_CHANGE_INVALID) {
        fault = explain_node(members_of(request), request->node);
    }
    return fault.status != 0 ? fault : lq_admin_result(request, result);
}

static struct lq_admin_response remove_voter(const struct lq_admin_request *request,
                                             enum lq_change_kind kind)
{
    struct body body;
    struct lq_admin_response fault = read_body(request, 0, 0, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    result = change(request, kind, request->node, NULL);
    return result == LQ_CHANGE_INVALID ? explain_removal(members_of(request), request->node)
                                       : lq_admin_result(request, result);
}

struct lq_admin_response lq_admin_demote(const struct lq_admin_request *request)
{
    return remove_voter(request, LQ_CHANGE_DEMOTE);
}

struct lq_admin_response lq_admin_remove(const struct lq_admin_request *request)
{
    return remove_voter(request, LQ_CHANGE_REMOVE);
}

struct lq_admin_response lq_admin_replace(const struct lq_admin_request *request)
{
    struct body body;
    struct lq_admin_response fault = read_new_member(request, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    if (body.node == request->node) {
        return LQ_ADMIN_INVALID(
            "node: the replacement needs a different id that was never used in this cluster");
    }
    result = request->user->replace(request->user->context, request->node, body.node, body.address);
    if (result != LQ_CHANGE_INVALID) {
        return lq_admin_result(request, result);
    }
    if (lq_members_find(members_of(request), body.node) == NULL) {
        fault = explain_node(members_of(request), request->node);
    }
    return fault.status != 0 ? fault : explain_add(members_of(request), request->node, &body);
}

struct lq_admin_response lq_admin_update(const struct lq_admin_request *request)
{
    const struct lq_node_view *view = request->user->view(request->user->context);
    struct body body;
    struct lq_admin_response fault = read_body(request, FIELD_ADDRESS, FIELD_ADDRESS, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    if (view->is_durable) {
        return refuse_durable(view);
    }
    if (!lq_config_is_reachable(body.address)) {
        return LQ_ADMIN_INVALID("address: other nodes cannot dial a wildcard address");
    }
    result = change(request, LQ_CHANGE_UPDATE, request->node, body.address);
    return result == LQ_CHANGE_INVALID
               ? explain_update(members_of(request), request->node, body.address)
               : lq_admin_result(request, result);
}

struct lq_admin_response lq_admin_transfer(const struct lq_admin_request *request)
{
    struct body body;
    struct lq_admin_response fault = read_body(request, FIELD_NODE, 0, &body);
    enum lq_change_result result;
    if (fault.status != 0) {
        return fault;
    }
    result = change(request, LQ_CHANGE_TRANSFER, body.node, NULL);
    return result == LQ_CHANGE_INVALID
               ? explain_transfer(request->user->view(request->user->context), body.node)
               : lq_admin_result(request, result);
}
