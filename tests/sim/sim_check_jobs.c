/* Checks the promise of scheduled jobs on every pair of starts, which are begins that were answered
 * with OK. A begin or a forget needs the key's exclusive lock, so the order of their tokens is the
 * order in which they took effect. A host that keeps its token moves on to later windows only.
 *
 * The later start must belong to a run whose window follows the earlier run, or take over a run that has
 * not succeeded, unless the record may have gone in between: by a forget, a restore, or the rule for
 * wrong clocks. */
#include "sim_check_jobs.h"

#include "lq_mem.h"
#include "sim_reference_model.h"

#include <inttypes.h>

void sim_job_checks_done(struct sim_job_checks *checks)
{
    lq_free(checks->requests);
    lq_free(checks->commands);
    sim_job_diaries_clear(checks);
}

void sim_job_fail(const struct sim_job_checks *checks, const struct sim_job_request *request,
                  const char *what)
{
    sim_fail(checks->sim, "%s (step %u on key %u, token %" PRIu64 ", window %" PRIu64 ", node %u)",
             what, request->step.kind, request->key, request->token, request->step.from_ms,
             request->node);
}

size_t sim_job_checks_sent(struct sim_job_checks *checks, const struct sim_job_request *request)
{
    struct sim_job_request *stored;
    checks->requests = lq_realloc(checks->requests, checks->n_requests + 1, sizeof *stored);
    stored = &checks->requests[checks->n_requests];
    *stored = *request;
    stored->fate = SIM_JOB_UNKNOWN;
    stored->sent_us = sim_now(checks->sim);
    stored->is_restored =
        checks->first_restored_node != 0 && request->node >= checks->first_restored_node;
    return checks->n_requests++;
}

/* ---- The ways in which a record may go. */

static bool may_be_lost(const struct sim_job_checks *checks, const struct sim_job_request *earlier,
                        const struct sim_job_request *later)
{
    return later->is_restored && !earlier->is_restored && earlier->answered_us >= checks->backup_us;
}

/* Returns whether `begin` may have replaced a record from after its window and its horizon, which
 * `from_token` or a later one had made. */
static bool may_go_back(const struct sim_job_checks *checks, const struct sim_job_request *begin,
                        uint64_t from_token)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *ahead = &checks->requests[i];
        if (sim_job_is_begin(ahead) && sim_job_may_change(ahead, begin->key) &&
            ahead->token >= from_token && ahead->token <= begin->token &&
            ahead->step.launched_ms >= begin->step.to_ms &&
            ahead->step.launched_ms > begin->wall_ms + SIM_RUN_HORIZON_MS) {
            return true;
        }
    }
    return false;
}

/* Returns the counter of a reason why the record of `earlier` may have gone before `later`, or NULL.
 */
static uint64_t *find_excuse(struct sim_job_checks *checks, const struct sim_job_request *earlier,
                             const struct sim_job_request *later)
{
    if (may_be_lost(checks, earlier, later)) {
        return &checks->counts.events[SIM_JOB_AFTER_LOSS];
    }
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *other = &checks->requests[i];
        if (!sim_job_may_change(other, later->key) || other->token < earlier->token ||
            other->token > later->token) {
            continue;
        }
        if (other->step.kind == LQ_STEP_FORGET) {
            return &checks->counts.events[SIM_JOB_AFTER_FORGET];
        }
        if (sim_job_is_begin(other) && may_go_back(checks, other, earlier->token)) {
            return &checks->counts.events[SIM_JOB_AFTER_CLOCK];
        }
    }
    return NULL;
}

/* ---- Pairs of starts. */

/* Returns an answered finish that `later` must have seen, for the attempt that `earlier` started. */
static const struct sim_job_request *find_finish(const struct sim_job_checks *checks,
                                                 const struct sim_job_request *earlier,
                                                 const struct sim_job_request *later)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *finish = &checks->requests[i];
        if (finish->step.kind == LQ_STEP_FINISH && sim_job_is_ok(finish) &&
            finish->token == earlier->token && finish->step.from_ms == earlier->step.from_ms &&
            finish->answered_us < later->sent_us && !may_be_lost(checks, finish, later)) {
            return finish;
        }
    }
    return NULL;
}

/* Returns whether a step whose window follows the run of `earlier` may have begun that of `later`. Windows
 * overlap without due times, or between zones, so that of a take-over can contain both runs. */
static bool joins_later_run(const struct sim_job_checks *checks,
                            const struct sim_job_request *earlier,
                            const struct sim_job_request *later)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *first = &checks->requests[i];
        if (first->step.launched_ms == later->answer.run.launched_ms &&
            first->step.from_ms > earlier->answer.run.launched_ms && sim_job_is_begin(first) &&
            sim_job_may_change(first, later->key) && first->token >= earlier->token &&
            first->token <= later->token) {
            return true;
        }
    }
    return false;
}

/* Returns what is wrong with the two starts if the record was kept in between, or NULL. */
static const char *pair_error(const struct sim_job_checks *checks,
                              const struct sim_job_request *earlier,
                              const struct sim_job_request *later)
{
    const struct sim_job_request *finish;
    if (later->step.from_ms > earlier->answer.run.launched_ms) {
        return NULL;
    }
    if (later->step.to_ms <= earlier->answer.run.launched_ms) {
        return "once: a run starts after that of a later window";
    }
    if (joins_later_run(checks, earlier, later)) {
        return NULL;
    }
    finish = find_finish(checks, earlier, later);
    if (later->token == earlier->token) {
        return finish != NULL ? "once: an attempt starts again after its finish" : NULL;
    }
    if (later->answer.run.attempts <= earlier->answer.run.attempts) {
        return "once: a window has the same attempt twice";
    }
    if (later->step.kind != LQ_STEP_TAKE_OVER) {
        return "once: a run is repeated without a take-over";
    }
    if (later->answer.run.launched_ms != earlier->answer.run.launched_ms) {
        return "once: a take-over has changed the launch time";
    }
    return finish != NULL && finish->step.status == 0 ? "once: a success is repeated" : NULL;
}

static void check_pair(struct sim_job_checks *checks, const struct sim_job_request *earlier,
                       const struct sim_job_request *later)
{
    const char *error = pair_error(checks, earlier, later);
    uint64_t *excuse = error == NULL ? NULL : find_excuse(checks, earlier, later);
    if (excuse != NULL) {
        *excuse += lq_run_is_in_window(&earlier->answer.run, &later->step) &&
                   later->answer.run.attempts == 1;
    } else if (error != NULL) {
        sim_job_fail(checks, later, error);
    }
}

static void check_start(struct sim_job_checks *checks, const struct sim_job_request *start)
{
    checks->counts.events[SIM_JOB_TAKEN_OVER] += start->answer.run.attempts > 1;
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *other = &checks->requests[i];
        if (other->key != start->key || !sim_job_is_begin(other) || !sim_job_is_ok(other)) {
            continue;
        }
        if (other->token < start->token ||
            (other->token == start->token && other->answered_us < start->sent_us)) {
            check_pair(checks, other, start);
        } else if (other->token > start->token) { /* its answer has overtaken this one */
            check_pair(checks, start, other);
        }
    }
}

void sim_job_checks_answered(struct sim_job_checks *checks, size_t index,
                             const struct lq_run_answer *answer)
{
    struct sim_job_request *request = &checks->requests[index];
    request->fate = SIM_JOB_ANSWERED;
    request->answered_us = sim_now(checks->sim);
    request->answer = *answer;
    checks->counts.verdicts[request->step.kind][answer->verdict]++;
    if (sim_job_is_begin(request) && sim_job_is_ok(request) && request->is_exclusive) {
        check_start(checks, request);
    }
    sim_job_check_answer(checks, request);
    sim_job_check_command_of(checks, request);
}
