/* Jobs are admin requests with a deferred response. The connection is suspended until the job has
 * produced the response. There are two groups of jobs:
 * - Jobs that read the lock table or the history. Each call of lq_admin_run advances only the
 *   oldest of them. This keeps event loop iterations short, however many requests are waiting.
 * - Jobs that wait for the cluster. Each call of lq_admin_run polls all of them.
 * A bulk release alternates between the two groups.
 *
 * If a job times out or the server stops, the client gets an error response that depends on the
 * kind of job. */
#include "lq_admin_grants.h"
#include "lq_clock.h"
#include "lq_mem.h"

struct lq_admin_response lq_admin_defer(const struct lq_admin_job *job)
{
    struct lq_admin_job *copy = lq_malloc(sizeof *copy);
    *copy = *job;
    return (struct lq_admin_response){.job = copy};
}

void lq_admin_job_free(struct lq_admin_job *job)
{
    if (job != NULL) {
        json_decref(job->response.json);
        lq_buffer_done(&job->search.found);
        lq_force_release_drop(job->force);
        lq_admin_scan_free(job->scan);
        lq_admin_snapshot_drop(job);
        lq_free(job);
    }
}

static struct lq_admin_response busy(void)
{
    return lq_admin_error(
        MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
        "too many admin requests are in progress, or the server is stopping: try again");
}

static struct lq_admin_response give_up(const struct lq_admin_job *job)
{
    if (job->give_up != NULL) {
        return job->give_up(job);
    }
    if (job->download != NULL) {
        return lq_admin_snapshot_timeout();
    }
    return job->force != NULL ? lq_admin_force_unknown() : busy();
}

bool lq_admin_job_begin(struct lq_admin *admin, struct lq_admin_job *job,
                        struct MHD_Connection *connection)
{
    if (!lq_admin_has_room(admin)) {
        job->response = give_up(job);
        return false;
    }
    job->admin = admin;
    job->connection = connection;
    job->query.number = ++admin->last_job;
    job->started_ms = lq_clock_ms();
    lq_list_append(&admin->jobs, &job->in_jobs);
    admin->n_jobs++;
    lq_admin_http_suspend(admin, connection);
    return true;
}

static void finish(struct lq_admin *admin, struct lq_admin_job *job,
                   struct lq_admin_response response)
{
    job->response = response;
    lq_list_remove(&job->in_jobs);
    admin->n_jobs--;
    lq_admin_http_resume(admin, job->connection);
}

void lq_admin_jobs_step(struct lq_admin *admin)
{
    const struct lq_node_view *view;
    bool has_read = false;
    if (lq_list_is_empty(&admin->jobs)) {
        return;
    }
    view = admin->user.view(admin->user.context);
    for (struct lq_list *at = admin->jobs.next, *next; at != &admin->jobs; at = next) {
        struct lq_admin_job *job = LQ_CONTAINER(at, struct lq_admin_job, in_jobs);
        struct lq_admin_response response = {0};
        bool reads = job->force == NULL && job->download == NULL && !job->is_waiting;
        next = at->next;
        if (!reads || !has_read) {
            has_read = has_read || reads;
            response = job->step(job, view);
        }
        if (response.status != 0) {
            finish(admin, job, response);
        } else if (lq_clock_ms() >= job->started_ms + LQ_ADMIN_JOB_MS || admin->fd < 0) {
            finish(admin, job, give_up(job));
        }
    }
}
