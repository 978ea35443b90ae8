/* The I/O side of quotas per identity: closing excess connections, and logging. */
#include "lq_clock.h"
#include "lq_log.h"
#include "lq_server_impl.h"
#include "lq_session_quota.h"

/* Excess connections may occupy one in this many of the server's connections. */
#define EXCESS_SHARE 8

/* An excess connection stays open for at most LQ_LINGER_MS, so that the server can read the first
 * frame and respond with the reason. If too many are open, a new one is closed at once. Otherwise
 * an identity that connects quickly enough could still occupy every connection. */
bool lq_server_keep_excess(struct lq_server *server, struct lq_client_conn *conn)
{
    if (server->n_excess_conns > server->max_conns / EXCESS_SHARE) {
        lq_client_conn_close(conn);
        return false;
    }
    conn->is_excess = true;
    server->n_excess_conns++;
    conn->linger_until_ms = lq_clock_ms() + LQ_LINGER_MS;
    lq_list_append(&server->lingering, &conn->in_lingering);
    return true;
}

static void log_refusal(void *notices, enum lq_notice_kind kind, const uint8_t *identity,
                        size_t len)
{
    const char *message = lq_log_rate_limit_admit(notices, kind);
    if (message != NULL) {
        lq_log(LQ_LOG_WARN, message, lq_log_bytes("identity", identity, len));
    }
}

void lq_server_log_quota(void *context, enum lq_quota_kind kind, const uint8_t *identity,
                         size_t len)
{
    log_refusal(context, kind == LQ_QUOTA_LOCKS ? LQ_NOTICE_LOCK_QUOTA : LQ_NOTICE_CONNECTION_QUOTA,
                identity, len);
}

void lq_server_log_watch_quota(void *context, const uint8_t *identity, size_t len)
{
    log_refusal(context, LQ_NOTICE_WATCH_QUOTA, identity, len);
}

void lq_server_log_full(const struct lq_server *server)
{
    const struct lq_ranked *top[LQ_RANKING_TOP_MAX];
    bool has_user = lq_hub_top_identities(server->hub, top, 1) > 0;
    struct lq_log_field end = {.key = NULL};
    lq_log(LQ_LOG_WARN, "all connections taken, further ones wait; see --max-connections",
           LQ_NUMBER("connections", server->n_conns),
           has_user ? lq_log_bytes("largest_identity", top[0]->name, top[0]->name_len) : end,
           LQ_NUMBER("largest_connections", has_user ? top[0]->count : 0));
}

/* The check waits until the node is ready, because the feature level is not known before. */
void lq_server_check_quota_level(struct lq_server *server)
{
    struct lq_quota quota;
    if (server->has_checked_quota_level || !server->backend->is_ready) {
        return;
    }
    server->has_checked_quota_level = true;
    quota = lq_config_quota(&server->config->lock_quota);
    if (lq_quota_is_set(&quota) && server->backend->level < LQ_LOCK_QUOTA_LEVEL) {
        lq_log(LQ_LOG_WARN,
               "--lock-quota is not enforced until the feature level is raised; see loquet status",
               LQ_NUMBER("feature_level", server->backend->level),
               LQ_NUMBER("required", LQ_LOCK_QUOTA_LEVEL));
    }
}
