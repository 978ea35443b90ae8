/* GET /v1/snapshot: the state of the cluster as a file (docs/backup.md).
 *
 * It is a snapshot like those that the node takes anyway, in slices and into its data directory; the
 * request only makes one due. A job waits for it, and opens it: from then on the node may replace the
 * file. It is sent a block in a run, and never waits for the disk. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_snapshot_reader.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Takes a tenth of a millisecond. A client has LQ_ADMIN_TIMEOUT_MS for each. */
#define BLOCK_BYTES ((size_t)128 * 1024)

/* Each may keep a file on the disk that the node has removed. One more waits. */
#define DOWNLOADS_MAX 4

struct lq_admin_download {
    uint64_t index; /* the least that the snapshot has to include */
    char client[LQ_STREAM_ADDRESS];
    bool is_open;
    struct lq_snapshot_reader file;
};

/* ---- Waiting for it. */

static struct lq_admin_answer unavailable(const struct lq_node_view *view)
{
    return lq_admin_error(MHD_HTTP_SERVICE_UNAVAILABLE, "unavailable",
                          "this node is not ready, so its state may be old: %s", view->not_ready);
}

struct lq_admin_answer lq_admin_snapshot_timeout(void)
{
    return lq_admin_error(MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
                          "there is no such snapshot yet: it is large, others are being sent, or "
                          "the disk has no room for it. Ask again");
}

static struct lq_admin_answer await(struct lq_admin_job *job, const struct lq_node_view *view)
{
    const struct lq_admin_user *user = &job->admin->user;
    struct lq_admin_download *download = job->download;
    int error = EAGAIN;
    (void)view;
    if (job->admin->n_downloads < DOWNLOADS_MAX && job->admin->fd >= 0) {
        error = user->snapshot(user->context, download->index, &download->file);
    }
    if (error == EAGAIN) {
        return (struct lq_admin_answer){0};
    }
    if (error != 0) {
        return lq_admin_error(MHD_HTTP_INTERNAL_SERVER_ERROR, "disk",
                              "this node can't open its snapshot: %s", strerror(error));
    }
    download->is_open = true;
    job->admin->n_downloads++;
    lq_log(LQ_LOG_INFO, "hands out a snapshot", LQ_NUMBER("index", download->file.index),
           LQ_NUMBER("bytes", download->file.len), LQ_TEXT("client", download->client));
    return (struct lq_admin_answer){.status = MHD_HTTP_OK};
}

struct lq_admin_answer lq_admin_snapshot(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_job job = {.step = await};
    uint64_t index = lq_admin_query_number(&query, "index", 1, INT64_MAX);
    if (!lq_admin_query_end(&query)) {
        return query.fault;
    }
    if (!request->view->is_ready) {
        return unavailable(request->view);
    }
    job.download = lq_calloc(1, sizeof *job.download);
    job.download->index = index != 0 ? index : request->view->replica.commit_index;
    (void)snprintf(job.download->client, sizeof job.download->client, "%s", request->address);
    return lq_admin_defer(&job);
}

/* ---- Sending it. */

/* After 0, libmicrohttpd asks again in its next run. */
static ssize_t on_block(void *context, uint64_t offset, char *bytes, size_t cap)
{
    struct lq_admin_job *job = context;
    size_t len = 0;
    int error = lq_snapshot_reader_read(&job->download->file, offset, bytes, cap, &len);
    if (error == EAGAIN) {
        return 0;
    }
    if (error != 0) {
        lq_log(LQ_LOG_ERROR, "cannot read the snapshot that is handed out",
               LQ_NUMBER("index", job->download->file.index), LQ_TEXT("reason", strerror(error)));
        return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    lq_admin_http_progress(job->admin, job->connection);
    return (ssize_t)len;
}

enum MHD_Result lq_admin_snapshot_reply(struct lq_admin_job *job)
{
    struct MHD_Response *response;
    LQ_CHECK(job->download != NULL && job->download->is_open);
    response = MHD_create_response_from_callback(job->download->file.len, BLOCK_BYTES, on_block,
                                                 job, NULL);
    return lq_admin_http_respond(job->connection, MHD_HTTP_OK, response,
                                 "application/octet-stream");
}

void lq_admin_snapshot_drop(struct lq_admin_job *job)
{
    if (job->download != NULL && job->download->is_open) {
        lq_snapshot_reader_close(&job->download->file);
        job->admin->n_downloads--;
    }
    lq_free(job->download);
}
