/* Access control for the admin API, and the "security" and "caller" objects of the status. */
#include "lq_admin_impl.h"
#include "lq_admin_reports.h"

#include <stdio.h>
#include <string.h>

/* Maximum bytes of a name or key quoted in an error message. The log has the full text. */
#define QUOTE_MAX 120

/* Maximum number of the caller's permissions in the status. */
#define PERMISSIONS_SHOWN 100

bool lq_admin_allows(const struct lq_security *security, const char *names,
                     const struct lq_need *need)
{
    return names == NULL || security->trust->rights == NULL ||
           lq_acl_allow(security->trust->rights, names, need);
}

/* Returns how many bytes of `text` to quote, without splitting a UTF-8 character. */
static int quoted_len(const uint8_t *text, size_t len)
{
    size_t shown = len < QUOTE_MAX ? len : QUOTE_MAX;
    while (shown > 0 && shown < len && (text[shown] & 0xc0) == 0x80) {
        shown--;
    }
    return (int)shown;
}

static struct lq_admin_response deny(const struct lq_admin_request *request,
                                     const struct lq_need *need)
{
    const char *names = request->names;
    int name_len = quoted_len((const uint8_t *)names, strcspn(names, " "));
    int key_len = quoted_len(need->key, need->key_len);
    bool is_prefix = need->kind == LQ_NEED_PREFIX;
    lq_security_denied(request->user->security, request->address, names, need);
    if (need->kind == LQ_NEED_ANY_KEY) {
        return lq_admin_error(
            LQ_STATUS_FORBIDDEN, "right",
            "%.*s lacks the right 'see' on any key: no ACL rule matches this name", name_len,
            names);
    }
    return lq_admin_error(
        LQ_STATUS_FORBIDDEN, "right", "%.*s lacks the right '%s' on '%.*s%s%s'%s", name_len, names,
        lq_right_name(need->right), key_len, (const char *)need->key,
        (size_t)key_len < need->key_len ? "..." : "", is_prefix ? "*" : "",
        is_prefix && need->right == LQ_RIGHT_SEE ? ": request a prefix that it may read" : "");
}

/* Checks the request against the ACL. The `key` parameter is parsed with the same code as in the
 * route's handler, so the key that is checked is the key that is used. */
static struct lq_admin_response check_permission(const struct lq_admin_request *request,
                                                 enum lq_admin_access access)
{
    struct lq_admin_query query = {.request = request};
    uint8_t key[LQ_KEY_MAX] = {0};
    struct lq_need need = {.right = LQ_RIGHT_SEE, .kind = LQ_NEED_PREFIX, .key = key};
    switch (access) {
    case LQ_ACCESS_BACKUP:
        if (lq_admin_allows(request->user->security, request->names,
                            &(struct lq_need){.kind = LQ_NEED_BACKUP, .key = key})) {
            return query.fault;
        }
        need.right = LQ_RIGHT_ADMIN;
        break;
    case LQ_ACCESS_ADMIN_ALL:
        need.right = LQ_RIGHT_ADMIN;
        break;
    case LQ_ACCESS_SEE_ALL:
        break;
    case LQ_ACCESS_ADMIN_KEY:
    case LQ_ACCESS_SEE_KEY:
        need.right = access == LQ_ACCESS_SEE_KEY ? LQ_RIGHT_SEE : LQ_RIGHT_ADMIN;
        need.kind = LQ_NEED_KEY;
        need.key_len = lq_admin_query_key(&query, key);
        break;
    case LQ_ACCESS_ADMIN_PREFIX:
    case LQ_ACCESS_SEE_PREFIX:
        need.right = access == LQ_ACCESS_SEE_PREFIX ? LQ_RIGHT_SEE : LQ_RIGHT_ADMIN;
        need.key_len = lq_admin_query_text(&query, "prefix", key);
        break;
    case LQ_ACCESS_SEE_ANY_KEY:
    case LQ_ACCESS_OPEN:
        need.kind = LQ_NEED_ANY_KEY;
        break;
    }
    if (query.fault.status != 0 ||
        lq_admin_allows(request->user->security, request->names, &need)) {
        return query.fault;
    }
    return deny(request, &need);
}

struct lq_admin_response lq_admin_check_access(const struct lq_admin_request *request,
                                               enum lq_admin_access access)
{
    struct lq_security *security = request->user->security;
    const char *why;
    if (security == NULL || access == LQ_ACCESS_OPEN) {
        return (struct lq_admin_response){0};
    }
    if (!request->is_encrypted && !lq_security_allows_plain(security)) {
        lq_security_refused(security, LQ_PORT_ADMIN, request->address, "",
                            "the client did not use TLS");
        return lq_admin_error(LQ_STATUS_FORBIDDEN, "tls",
                              "this server requires TLS, except for /livez and /readyz: use https");
    }
    if (request->is_encrypted && request->names == NULL && security->trust->clients.n > 0) {
        lq_security_refused(security, LQ_PORT_ADMIN, request->address, "",
                            "the client presented no certificate");
        return lq_admin_error(LQ_STATUS_FORBIDDEN, "certificate",
                              "a client certificate is required, but none was presented; for "
                              "browsers see docs/operate/access.md");
    }
    /* The connection closes only in the server's next iteration. */
    why = lq_revoked_subjects_check(request->view->revocations, LQ_PORT_ADMIN, request->identity);
    if (why != NULL) {
        return lq_admin_error(LQ_STATUS_FORBIDDEN, "certificate", "%s", why);
    }
    return check_permission(request, access);
}

json_t *lq_admin_security(const struct lq_node_view *view)
{
    const struct lq_security *security = view->security;
    const struct lq_trust_store *trust;
    json_t *object;
    if (security == NULL) {
        return json_null();
    }
    trust = security->trust;
    object = json_object();
    lq_json_set_bool(object, "authenticates", trust->clients.n > 0);
    lq_json_set_bool(object, "rights", trust->rights != NULL);
    lq_json_set_bool(object, "plain", lq_security_allows_plain(security));
    lq_json_set_number(object, "plain_connections", view->plain_connections);
    lq_json_set(object, "certificate_days", json_integer(lq_security_days(trust->expiry.ends_s)));
    lq_json_set(object, "ca_days",
                trust->clients.n == 0
                    ? json_null()
                    : json_integer(lq_security_days(lq_expiry_of_cas(trust).ends_s)));
    lq_admin_set_tls_files(object, security);
    if (security->reload_error.text[0] == '\0') {
        lq_json_set(object, "reload_error", json_null());
    } else {
        lq_json_set_text(object, "reload_error", security->reload_error.text);
    }
    return object;
}

static json_t *permission_of(const struct lq_acl_permission *permission)
{
    json_t *object = json_object();
    lq_json_set_text(object, "right", lq_right_name(permission->right));
    lq_json_set(object, permission->is_prefix ? "prefix" : "key",
                json_stringn((const char *)permission->key, permission->key_len));
    return object;
}

static void set_permissions(json_t *object, const struct lq_acl *acl, const char *names)
{
    struct lq_acl_permission permissions[PERMISSIONS_SHOWN + 1] = {
        {.right = LQ_RIGHT_ADMIN, .key = (const uint8_t *)"", .is_prefix = true}};
    size_t n = acl == NULL ? 1 : lq_acl_permissions(acl, names, permissions, PERMISSIONS_SHOWN + 1);
    json_t *list = json_array();
    for (size_t i = 0; i < n && i < PERMISSIONS_SHOWN; i++) {
        (void)json_array_append_new(list, permission_of(&permissions[i]));
    }
    lq_json_set(object, "permissions", list);
    lq_json_set_bool(object, "more", n > PERMISSIONS_SHOWN);
}

void lq_admin_set_caller(json_t *status, const struct lq_admin_request *request)
{
    const struct lq_identity *identity = request->identity;
    char name[LQ_CERTIFICATE_NAMES_SIZE];
    int64_t now_s;
    json_t *object;
    if (identity == NULL) {
        return;
    }
    now_s = lq_trust_store_now_s();
    object = json_object();
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(identity->names, " "), identity->names);
    lq_json_set_text(object, "name", name);
    lq_json_set(object, "left_s", json_integer(identity->expiry.ends_s - now_s));
    lq_json_set_bool(object, "expiring", now_s >= identity->expiry.warn_s);
    set_permissions(object, request->user->security->trust->rights, identity->names);
    lq_json_set(status, "caller", object);
}
