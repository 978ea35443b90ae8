/* Jobs are admin requests with a deferred response. The connection waits until the job has
 * produced the response. There are two groups of jobs:
 * - Jobs that read the lock table or the history. Each event loop iteration advances only the
 *   oldest of them. This keeps event loop iterations short, however many requests are waiting.
 * - Jobs that wait for the cluster. Each iteration polls all of them.
 * A bulk release alternates between the two groups.
 *
 * If a job times out or the server stops, the client gets an error response that depends on the
 * kind of job. */
#include "lq_admin_grants.h"
#include "lq_clock.h"
#include "lq_mem.h"

#include <string.h>

struct lq_admin_response lq_admin_defer(const struct lq_admin_job *job)
{
    struct lq_admin_job *copy = lq_malloc(sizeof *copy);
    *copy = *job;
    return (struct lq_admin_response){.job = copy};
}

static void stop(struct lq_admin_job *job)
{
    if (job->conn != NULL) {
        job->conn = NULL;
        lq_list_remove(&job->in_jobs);
        job->admin->n_jobs--;
    }
}

void lq_admin_job_free(struct lq_admin_job *job)
{
    if (job != NULL) {
        stop(job);
        lq_buffer_done(&job->search.found);
        lq_operator_request_drop(job->force);
        lq_admin_scan_free(job->scan);
        lq_admin_snapshot_drop(job);
        lq_free(job);
    }
}

static struct lq_admin_response busy(void)
{
    return lq_admin_error(
        LQ_STATUS_SERVICE_UNAVAILABLE, "busy",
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

static bool has_same_identity(const char *names, const char *other)
{
    size_t len = names == NULL ? 0 : strcspn(names, " ");
    return len > 0 && other != NULL && strcspn(other, " ") == len && memcmp(names, other, len) == 0;
}

/* A client with a certificate gets at most 3/4 of the slots that other clients leave free. */
bool lq_admin_has_room(const struct lq_admin_conn *conn)
{
    const struct lq_admin *admin = conn->admin;
    size_t n_own = 0;
    for (struct lq_list *at = admin->jobs.next; at != &admin->jobs; at = at->next) {
        n_own += has_same_identity(conn->names,
                                   LQ_CONTAINER(at, struct lq_admin_job, in_jobs)->conn->names);
    }
    return admin->fd >= 0 && (admin->n_jobs + n_own / 3) * LQ_ADMIN_CONNS_MAX <
                                 LQ_ADMIN_JOBS_MAX * admin->user.conns_max;
}

void lq_admin_job_begin(struct lq_admin_conn *conn, struct lq_admin_job *job)
{
    struct lq_admin *admin = conn->admin;
    conn->job = job;
    if (!lq_admin_has_room(conn)) {
        lq_admin_http_respond(conn, give_up(job));
        return;
    }
    conn->phase = LQ_ADMIN_DEFERRED;
    job->admin = admin;
    job->conn = conn;
    job->query.number = ++admin->last_job;
    job->started_ms = lq_clock_ms();
    lq_list_append(&admin->jobs, &job->in_jobs);
    admin->n_jobs++;
}

static void finish(struct lq_admin_job *job, struct lq_admin_response response)
{
    struct lq_admin_conn *conn = job->conn;
    stop(job);
    lq_admin_http_respond(conn, response);
    lq_admin_conn_flush(conn);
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
            finish(job, response);
        } else if (lq_clock_ms() >= job->started_ms + LQ_ADMIN_JOB_MS || admin->fd < 0) {
            finish(job, give_up(job));
        }
    }
}
