/* GET /v1/snapshot: downloads the cluster's state as a file (openapi.yaml).
 *
 * The request triggers an ordinary snapshot, which the node writes incrementally to its data
 * directory. The response is deferred until that file is finished. The file is then opened, so the
 * node may replace it without disturbing the download. An event loop iteration sends one block,
 * and never waits for the disk. */
#include "lq_admin_impl.h"
#include "lq_admin_reports.h"
#include "lq_check.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_snapshot_reader.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* The snapshot is sent in blocks of this size. Sending a block takes about 0.1 ms. The client has
 * LQ_ADMIN_TIMEOUT_MS to read each block. */
#define BLOCK_BYTES ((size_t)128 * 1024)

/* Maximum concurrent downloads; further requests wait. Each download can keep a deleted snapshot
 * file on disk. */
#define DOWNLOADS_MAX 4

struct lq_admin_download {
    uint64_t index; /* the snapshot must include at least this log index */
    /* who downloads it; `names` is empty without a certificate */
    char client[LQ_STREAM_ADDRESS], by[LQ_NAME_MAX + 1], names[LQ_CERTIFICATE_NAMES_SIZE];
    bool is_open;
    bool awaits_result; /* the client reports whether it has stored the file */
    uint64_t offset;    /* of the next block */
    struct lq_snapshot_reader file;
};

/* ---- Waiting for the snapshot. */

static struct lq_admin_response unavailable(const struct lq_node_view *view)
{
    return lq_admin_error(LQ_STATUS_SERVICE_UNAVAILABLE, "unavailable",
                          "this node is not ready, so its state may be stale: %s", view->not_ready);
}

struct lq_admin_response lq_admin_snapshot_timeout(void)
{
    return lq_admin_error(LQ_STATUS_SERVICE_UNAVAILABLE, "busy",
                          "the snapshot is not ready yet: it is large, other downloads are in "
                          "progress, or the disk is full. Try again");
}

static struct lq_admin_response await(struct lq_admin_job *job, const struct lq_node_view *view)
{
    const struct lq_admin_user *user = &job->admin->user;
    struct lq_admin_download *download = job->download;
    int error = EAGAIN;
    (void)view;
    if (job->admin->n_downloads < DOWNLOADS_MAX && job->admin->fd >= 0) {
        error = user->snapshot(user->context, download->index, &download->file);
    }
    if (error == EAGAIN) {
        return (struct lq_admin_response){0};
    }
    if (error != 0) {
        return lq_admin_error(LQ_STATUS_INTERNAL_SERVER_ERROR, "disk",
                              "this node cannot open its snapshot: %s", strerror(error));
    }
    download->is_open = true;
    job->admin->n_downloads++;
    lq_log(LQ_LOG_INFO, "hands out a snapshot", LQ_NUMBER("index", download->file.index),
           LQ_NUMBER("bytes", download->file.len), LQ_TEXT("client", download->client),
           LQ_TEXT("by", download->by),
           LQ_TEXT(download->names[0] == '\0' ? NULL : "name", download->names));
    return (struct lq_admin_response){.status = LQ_STATUS_OK};
}

struct lq_admin_response lq_admin_snapshot(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_job job = {.step = await};
    uint64_t index = lq_admin_query_number(&query, "index", 1, INT64_MAX);
    bool awaits_result = lq_admin_query_is(&query, "counts", "when_sent", "when_saved");
    if (!lq_admin_query_end(&query)) {
        return query.fault;
    }
    if (!request->view->is_ready) {
        return unavailable(request->view);
    }
    job.download = lq_calloc(1, sizeof *job.download);
    job.download->awaits_result = awaits_result;
    job.download->index = index != 0 ? index : request->view->replica.commit_index;
    (void)snprintf(job.download->client, sizeof job.download->client, "%s", request->address);
    (void)snprintf(job.download->by, sizeof job.download->by, "%s", request->by);
    (void)snprintf(job.download->names, sizeof job.download->names, "%s",
                   request->names == NULL ? "" : request->names);
    return lq_admin_defer(&job);
}

/* ---- Sending the snapshot. */

uint64_t lq_admin_snapshot_len(const struct lq_admin_job *job)
{
    LQ_CHECK(job->download != NULL && job->download->is_open);
    return job->download->file.len;
}

bool lq_admin_snapshot_has_more(const struct lq_admin_job *job)
{
    return job->download->offset < lq_admin_snapshot_len(job);
}

int lq_admin_snapshot_read(struct lq_admin_job *job, struct lq_buffer *out)
{
    struct lq_admin_download *download = job->download;
    size_t len = 0;
    int error = lq_snapshot_reader_read(&download->file, download->offset,
                                        lq_buffer_extend(out, BLOCK_BYTES), BLOCK_BYTES, &len);
    out->len -= BLOCK_BYTES - len;
    download->offset += len;
    if (error != 0 && error != EAGAIN) {
        lq_log(LQ_LOG_ERROR, "cannot read the snapshot that is handed out",
               LQ_NUMBER("index", download->file.index), LQ_TEXT("reason", strerror(error)));
    }
    if (!lq_admin_snapshot_has_more(job) && !download->awaits_result &&
        job->admin->user.backed_up != NULL) {
        job->admin->user.backed_up(job->admin->user.context, LQ_BACKUP_SAVED);
    }
    return error;
}

void lq_admin_snapshot_drop(struct lq_admin_job *job)
{
    if (job->download != NULL && job->download->is_open) {
        lq_snapshot_reader_close(&job->download->file);
        job->admin->n_downloads--;
    }
    lq_free(job->download);
}

/* ---- The results of backups. */

/* Records how backups end, and reports it. Only the program that stores a snapshot knows whether
 * that worked, so it sends the result after the download. */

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
           LQ_TEXT("by", request->by),
           LQ_TEXT(request->names == NULL ? NULL : "name", request->names));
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
