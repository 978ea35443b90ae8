/* Logs what the quotas per identity refuse. */
#include "lq_log.h"
#include "lq_server_impl.h"
#include "lq_session_quota.h"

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
