/* Handlers that list, add and lift revocations (lq_revocation.h). */
#include "lq_admin_impl.h"
#include "lq_holder_name.h"
#include "lq_secret.h"

#include <string.h>

static json_t *json_of(const struct lq_revocation *revocation)
{
    json_t *object = json_object();
    lq_json_set_text(object, "subject", revocation->subject);
    lq_json_set_text(object, "by", revocation->by);
    lq_json_set_text(object, "reason", revocation->reason);
    lq_json_set_number(object, "at_ms", revocation->at_ms);
    lq_json_set_bool(object, "covers_peers", revocation->covers_peers);
    return object;
}

struct lq_admin_response lq_admin_revocations(const struct lq_admin_request *request)
{
    const struct lq_revocations *set = request->view->revocations;
    struct lq_admin_query query = {.request = request};
    struct lq_admin_response response;
    json_t *list;
    if (!lq_admin_query_end(&query)) {
        return query.fault;
    }
    response = lq_admin_response_as_of(request->view, lq_admin_now(request->view));
    list = json_array();
    for (size_t i = 0; set != NULL && i < set->n; i++) {
        (void)json_array_append_new(list, json_of(&set->items[i]));
    }
    lq_json_set(response.json, "revocations", list);
    return response;
}

/* ---- Changes. */

static void parse_field(struct lq_admin_query *query, const char *name, const char *text,
                        struct lq_revocation *revocation)
{
    bool is_reason = strcmp(name, "reason") == 0;
    if (!is_reason && strcmp(name, "subject") != 0) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("%s: unknown field", name));
    } else if (text == NULL) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("%s: expected a string", name));
    } else if (is_reason) {
        uint8_t *reason = (uint8_t *)revocation->reason;
        size_t len = lq_name_sanitize_reason((const uint8_t *)text, strlen(text), reason);
        reason[lq_secret_redact(revocation->reason, len)] = '\0';
    } else if (lq_subject_error(text) != NULL) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("subject: %s", lq_subject_error(text)));
    } else {
        memcpy(revocation->subject, text, strlen(text) + 1);
    }
}

static bool parse(struct lq_admin_query *query, struct lq_revocation *revocation)
{
    const struct lq_admin_request *request = query->request;
    const char *requester = request->names != NULL ? request->names : request->address, *name;
    uint8_t *by = (uint8_t *)revocation->by;
    json_t *body = lq_admin_body(request, &query->fault), *value;
    if (body == NULL) {
        return false;
    }
    json_object_foreach(body, name, value)
    {
        parse_field(query, name, json_string_value(value), revocation);
    }
    if (json_object_get(body, "subject") == NULL) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("subject: required field is missing"));
    }
    json_decref(body);
    by[lq_name_make((const uint8_t *)requester, strcspn(requester, " "),
                    (const uint8_t *)request->by, strlen(request->by), by)] = '\0';
    revocation->at_ms = request->view->wall_ms;
    return lq_admin_query_end(query);
}

/* Any subject can be revoked, so these fields are the only signs of a misspelled one. */
static void set_matches(json_t *response, const struct lq_security *security, const char *subject)
{
    const struct lq_need any = {
        .right = LQ_RIGHT_SEE, .kind = LQ_NEED_ANY_KEY, .key = (const uint8_t *)""};
    if (strncmp(subject, LQ_SUBJECT_DIGEST_PREFIX, strlen(LQ_SUBJECT_DIGEST_PREFIX)) != 0) {
        lq_json_set_bool(response, "has_permissions", lq_admin_allows(security, subject, &any));
    }
    lq_json_set_bool(response, "is_known", lq_subject_is_known(security->trust, subject));
}

/* Returns whether only an earlier revocation suggests that `subject` is a token. It could then also
 * be a name that was given to --token. A follower may be outdated, so it leaves that decision to
 * the leader. If a current token matches, stores its digest, which takes precedence. */
static bool may_be_name(const struct lq_admin_request *request, const char *subject,
                        char ret_digest[LQ_SUBJECT_DIGEST_SIZE])
{
    const struct lq_node_view *view = request->view;
    bool is_current =
        lq_subject_is_token(request->user->security->trust, NULL, subject, ret_digest);
    bool is_revoked_as_name =
        lq_revocations_find(view->revocations, subject, strlen(subject)) != NULL;
    bool decides = view->node == 0 || view->replica.role == LQ_REPLICA_LEADER;
    return decides && !is_current && !is_revoked_as_name;
}

/* Subjects are listed and logged, so a bearer token is revoked by its digest. Lifting takes the subject
 * literally: a client repeats its request until it is done, and would otherwise lift first an entry
 * that is stored under the token itself, and then its digest. */
static struct lq_admin_response change(const struct lq_admin_request *request,
                                       enum lq_revocation_action action)
{
    const struct lq_security *security = request->user->security;
    struct lq_admin_query query = {.request = request};
    struct lq_revocation_change wanted = {.action = action};
    char *subject = wanted.revocation.subject;
    const struct lq_revocation *found;
    struct lq_admin_response response;
    enum lq_change_result result;
    char why[LQ_ADMIN_WHY_SIZE] = "", digest[LQ_SUBJECT_DIGEST_SIZE];
    bool is_token;
    if (!parse(&query, &wanted.revocation)) {
        return query.fault;
    }
    if (security == NULL || security->trust->clients.n == 0) {
        return LQ_ADMIN_INVALID("this server has no ca, so it does not know who its clients are: "
                                "see docs/operate/access.md");
    }
    is_token = lq_subject_is_token(security->trust, request->view->revocations, subject, digest);
    if (action == LQ_REVOCATION_ADD && is_token) {
        if (may_be_name(request, subject, digest)) {
            return LQ_ADMIN_INVALID("if this is a bearer token, it is already revoked as %s. If it "
                                    "is a name, first lift that entry with loquet unrevoke --token "
                                    "NAME, or by its digest",
                                    digest);
        }
        memcpy(subject, digest, sizeof digest);
    } else if (action == LQ_REVOCATION_ADD && lq_has_most_of_bearer_token(subject)) {
        return LQ_ADMIN_INVALID("subject: this is a miscopied bearer token: give its sha256:HEX");
    }
    if (action == LQ_REVOCATION_ADD && lq_identity_has_subject(request->identity, subject)) {
        return LQ_ADMIN_INVALID("this would lock out the certificate that makes the request: use "
                                "that of another administrator");
    }
    result = request->user->change_revocation(request->user->context, &wanted, why);
    if (result == LQ_CHANGE_INVALID) {
        return LQ_ADMIN_INVALID("%s", why);
    }
    response = lq_admin_result(request, result);
    response.has_secret = is_token;
    subject = is_token ? digest : subject;
    found = lq_revocations_find(request->view->revocations, subject, strlen(subject));
    if (result == LQ_CHANGE_DONE && found != NULL) {
        lq_json_set(response.json, "revocation", json_of(found));
        set_matches(response.json, security, subject);
    }
    return response;
}

struct lq_admin_response lq_admin_revoke(const struct lq_admin_request *request)
{
    return change(request, LQ_REVOCATION_ADD);
}

struct lq_admin_response lq_admin_lift(const struct lq_admin_request *request)
{
    return change(request, LQ_REVOCATION_LIFT);
}
