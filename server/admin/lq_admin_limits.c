/* Reports how much of each limit and quota is in use, and by whom.
 *
 * The cost of these reports is bounded by the rankings (lq_identity_ranking.h) and by the number of
 * quota overrides. It does not depend on the size of the table. */
#include "lq_admin_reports.h"
#include "lq_identity_usage.h"
#include "lq_session_quota.h"
#include "lq_table_pools.h"
#include "lq_table_runs.h"

#define USERS_SHOWN 5

/* An identity and its use of locks or of connections. */
struct user {
    const uint8_t *name;
    size_t name_len;
    uint64_t used;
    uint32_t quota; /* or LQ_QUOTA_UNLIMITED */
};

struct usage {
    const struct lq_quota *quota;
    size_t n;
    struct user largest[LQ_RANKING_TOP_MAX];
    /* The user that is closest to its quota. If nobody with a quota uses anything, it has no name,
     * and the default quota. */
    struct user fullest;
};

/* ---- Measuring. */

static void consider(struct usage *usage, struct user user)
{
    const struct user *fullest = &usage->fullest;
    bool is_fuller =
        user.quota != LQ_QUOTA_UNLIMITED && user.used > 0 &&
        (fullest->used == 0 || user.used * fullest->quota > fullest->used * user.quota);
    if (is_fuller) {
        usage->fullest = user;
    }
}

static void add_largest(struct usage *usage, const uint8_t *name, size_t len, uint64_t used)
{
    struct user user = {name, len, used, lq_quota_of(usage->quota, name, len)};
    usage->largest[usage->n++] = user;
    consider(usage, user);
}

static void find_largest(const struct lq_node_view *view, enum lq_quota_kind kind,
                         struct usage *usage)
{
    /* Each override may hide the largest user that has the default quota. */
    size_t max = usage->quota->overrides_len > 0 ? LQ_RANKING_TOP_MAX : USERS_SHOWN;
    if (kind == LQ_QUOTA_LOCKS) {
        struct lq_identity_usage top[LQ_RANKING_TOP_MAX];
        for (size_t i = 0, n = lq_table_top_identities(view->locks, top, max); i < n; i++) {
            add_largest(usage, top[i].name, top[i].name_len, top[i].locks);
        }
    } else {
        const struct lq_ranked *top[LQ_RANKING_TOP_MAX];
        for (size_t i = 0, n = lq_hub_top_identities(view->sessions, top, max); i < n; i++) {
            add_largest(usage, top[i]->name, top[i]->name_len, top[i]->count);
        }
    }
}

static void measure(const struct lq_node_view *view, enum lq_quota_kind kind,
                    struct usage *ret_usage)
{
    bool is_locks = kind == LQ_QUOTA_LOCKS;
    const struct lq_quota *quota = is_locks ? &view->limits.lock_quota : &view->connection_quota;
    struct lq_reader overrides = lq_reader_of(quota->overrides, quota->overrides_len);
    *ret_usage = (struct usage){.quota = quota, .fullest.quota = quota->limit};
    find_largest(view, kind, ret_usage);
    /* An identity with a small quota of its own can be full without being among the largest. */
    while (overrides.left > 0) {
        struct user user = {.name_len = lq_read_u8(&overrides)};
        user.name = lq_read_bytes(&overrides, user.name_len);
        user.quota = lq_read_u32(&overrides);
        user.used = is_locks
                        ? lq_table_identity_locks(view->locks, user.name, user.name_len)
                        : lq_hub_identity_connections(view->sessions, user.name, user.name_len);
        consider(ret_usage, user);
    }
}

/* ---- Status. */

static json_t *limit_of(uint64_t used, uint64_t limit)
{
    json_t *object = json_object();
    lq_json_set_number(object, "used", used);
    lq_json_set_number(object, "limit", limit);
    return object;
}

static json_t *user_of(const struct user *user, bool may_see_names)
{
    json_t *object =
        limit_of(user->used, user->quota == LQ_QUOTA_UNLIMITED ? LQ_NEVER : user->quota);
    lq_admin_set_bytes(object, "identity", user->name, may_see_names ? user->name_len : 0);
    return object;
}

static json_t *largest_of(const struct usage *usage)
{
    json_t *list = json_array();
    for (size_t i = 0; i < usage->n && i < USERS_SHOWN; i++) {
        (void)json_array_append_new(list, user_of(&usage->largest[i], true));
    }
    return list;
}

void lq_admin_set_limits(json_t *status, const struct lq_admin_request *request)
{
    static const char *const quotas[LQ_QUOTA_KINDS] = {"lock_quota", "connection_quota"};
    static const char *const kinds[LQ_QUOTA_KINDS] = {"locks", "connections"};
    const struct lq_node_view *view = request->view;
    struct lq_need see_all = {LQ_RIGHT_SEE, LQ_NEED_PREFIX, (const uint8_t *)"", 0};
    bool may_see_names = lq_admin_allows(request->user->security, request->names, &see_all);
    struct lq_list_usage lists = lq_table_list_usage(view->locks);
    json_t *limits = json_object(), *largest = may_see_names ? json_object() : json_null();
    lq_json_set(limits, "max_keys", limit_of(view->table.keys, view->limits.keys));
    lq_json_set(limits, "max_waiters", limit_of(view->table.waiters, view->limits.waiters));
    lq_json_set(limits, "max_state_bytes",
                limit_of(view->table.state_bytes, view->limits.state_bytes));
    lq_json_set(limits, "max_connections", limit_of(view->connections, view->max_connections));
    lq_json_set(limits, "reservations",
                limit_of(lq_table_count_reservations(view->locks), LQ_RESERVATIONS_MAX));
    lq_json_set(limits, "pool_lists", limit_of(lists.n, LQ_LISTS_MAX));
    lq_json_set(limits, "pool_list_bytes", limit_of(lists.bytes, LQ_LISTS_BYTES_MAX));
    lq_json_set(limits, "run_records", limit_of(lq_table_count_runs(view->locks), LQ_RUNS_MAX));
    for (enum lq_quota_kind kind = 0; kind < LQ_QUOTA_KINDS; kind++) {
        struct usage usage;
        measure(view, kind, &usage);
        lq_json_set(limits, quotas[kind],
                    lq_quota_is_set(usage.quota) ? user_of(&usage.fullest, may_see_names)
                                                 : json_null());
        if (may_see_names) {
            lq_json_set(largest, kinds[kind], largest_of(&usage));
        }
    }
    lq_json_set(status, "limits", limits);
    lq_json_set(status, "largest_users", largest);
}

/* ---- Metrics. */

static void expose_kind(struct lq_prometheus_text *out, const struct usage *usage,
                        const char *largest_name, const char *largest_help, const char *ratio_name)
{
    const struct user *fullest = &usage->fullest;
    lq_expose_gauge(out, largest_name, usage->n == 0 ? 0 : usage->largest[0].used, largest_help);
    lq_expose(out, "gauge", ratio_name,
              "Highest fraction of its quota that any identity uses; 0 without a quota.");
    lq_expose_fraction(out, fullest->used == 0 ? 0 : 1000000 * fullest->used / fullest->quota);
}

void lq_admin_expose_usage(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    struct usage usage;
    measure(view, LQ_QUOTA_LOCKS, &usage);
    expose_kind(out, &usage, "loquet_largest_identity_locks",
                "Holders plus waiters of the identity that has the most, cluster-wide.",
                "loquet_lock_quota_used_ratio");
    measure(view, LQ_QUOTA_CONNECTIONS, &usage);
    expose_kind(out, &usage, "loquet_largest_identity_connections",
                "Connections to this server of the identity that has the most.",
                "loquet_connection_quota_used_ratio");
}
