#include "lq_admin_backups.h"

#include "lq_log.h"

static struct lq_admin_response record(const struct lq_admin_request *request,
                                       enum lq_backup_result result)
{
    struct lq_admin_response response = {.status = LQ_STATUS_OK, .json = json_object()};
    if (request->user->backed_up != NULL) {
        request->user->backed_up(request->user->context, result);
    }
    lq_json_set_text(response.json, "result", "done");
    return response;
}

struct lq_admin_response lq_admin_backup_saved(const struct lq_admin_request *request)
{
    return record(request, LQ_BACKUP_SAVED);
}

struct lq_admin_response lq_admin_backup_failed(const struct lq_admin_request *request)
{
    lq_log(LQ_LOG_WARN, "a backup failed", LQ_TEXT("client", request->address),
           LQ_TEXT("by", request->by));
    return record(request, LQ_BACKUP_FAILED);
}

static void set_age(json_t *status, const char *name, uint64_t wall_ms, uint64_t now_wall_ms)
{
    lq_admin_set_since(status, name, wall_ms == 0 ? LQ_NEVER : wall_ms, now_wall_ms);
}

void lq_admin_set_backups(json_t *status, const struct lq_node_view *view)
{
    set_age(status, "backup_ago_ms", view->backups.saved_wall_ms, view->wall_ms);
    set_age(status, "backup_failed_ago_ms", view->backups.failed_wall_ms, view->wall_ms);
}

void lq_admin_expose_backups(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    const struct lq_backups *backups = &view->backups;
    lq_expose_gauge(
        out, "loquet_backup_time_seconds", backups->saved_wall_ms / 1000,
        "Time of the latest backup, in seconds since the Unix epoch; 0 if none is known.");
    lq_expose_gauge(out, "loquet_backup_failed", backups->failed_wall_ms > backups->saved_wall_ms,
                    "1 if the latest attempt to save a backup failed.");
    lq_expose_counter(out, "loquet_backup_failures_total", backups->n_failures,
                      "Failed backups that were reported to this node.");
}
