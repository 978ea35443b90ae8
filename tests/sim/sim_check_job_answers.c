/* Checks one answer against what the hosts have done. Above all, no host is told of a success unless
 * the host that was told to start that attempt has reported one. */
#include "sim_check_jobs.h"

#include "sim_reference_model.h"

/* ---- The reported record. */

/* Returns whether the token of `finish` was told to start this attempt, or any attempt for 0. */
static bool has_started(const struct sim_job_checks *checks, const struct sim_job_request *finish,
                        uint64_t launched_ms, uint32_t attempt)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *start = &checks->requests[i];
        if (start->token == finish->token && sim_job_is_begin(start) && sim_job_is_ok(start) &&
            start->answer.run.launched_ms == launched_ms &&
            (attempt == 0 || start->answer.run.attempts == attempt)) {
            return true;
        }
    }
    return false;
}

/* Returns whether a host has sent the status of `run`, for its attempt if it names one. */
static bool was_reported(const struct sim_job_checks *checks, uint32_t key,
                         const struct lq_run_summary *run)
{
    for (size_t i = checks->n_requests; i-- > 0;) {
        const struct sim_job_request *finish = &checks->requests[i];
        if (finish->step.kind == LQ_STEP_FINISH && sim_job_may_change(finish, key) &&
            finish->step.status == run->status && finish->step.from_ms <= run->launched_ms &&
            run->launched_ms < finish->step.to_ms &&
            has_started(checks, finish, run->launched_ms, run->attempts)) {
            return true;
        }
    }
    return false;
}

/* Returns whether a token other than `except` may have begun `run`, or taken it over. */
static bool was_begun(const struct sim_job_checks *checks, uint32_t key,
                      const struct lq_run_summary *run, uint64_t except)
{
    for (size_t i = checks->n_requests; i-- > 0;) {
        const struct sim_job_request *begin = &checks->requests[i];
        if (sim_job_is_begin(begin) && sim_job_may_change(begin, key) && begin->token != except &&
            (run->attempts == 1 ? begin->step.launched_ms == run->launched_ms
                                : begin->step.kind == LQ_STEP_TAKE_OVER &&
                                      lq_run_is_in_window(run, &begin->step))) {
            return true;
        }
    }
    return false;
}

static const char *record_error(const struct sim_job_checks *checks,
                                const struct sim_job_request *request)
{
    const struct lq_run_summary *run = &request->answer.run;
    const struct lq_run_summary success = {.launched_ms = run->success_ms};
    if (run->attempts == 0) {
        return NULL;
    }
    if (!was_begun(checks, request->key, run, 0)) {
        return "record: no exclusive holder has begun this attempt";
    }
    if (run->status != LQ_RUN_NO_STATUS && !was_reported(checks, request->key, run)) {
        return run->status == 0 ? "done: this attempt has not reported a success"
                                : "record: this attempt has not reported that status";
    }
    if (run->success_ms != 0 && !was_reported(checks, request->key, &success)) {
        return "done: no host has reported the last success";
    }
    return NULL;
}

/* ---- The verdict. */

static bool may_be_no_holder(const struct sim_job_request *request)
{
    return !request->is_exclusive || request->answered_us >= request->certain_until_us;
}

static bool is_right_for_begin(const struct sim_job_checks *checks,
                               const struct sim_job_request *request)
{
    const struct lq_run_summary *run = &request->answer.run;
    uint64_t horizon_ms = request->answer.wall_ms + SIM_RUN_HORIZON_MS;
    uint8_t verdict = request->answer.verdict;
    bool is_this_run = lq_run_is_in_window(run, &request->step);
    if (request->step.launched_ms > request->answer.wall_ms + SIM_RUN_SKEW_MS) {
        return verdict == LQ_VERDICT_CLOCKS_DIFFER;
    }
    if (is_this_run && run->status == 0) {
        return verdict == LQ_VERDICT_SUCCEEDED;
    }
    if (run->launched_ms >= request->step.to_ms && run->launched_ms <= horizon_ms) {
        return verdict == LQ_VERDICT_LATER_RUN;
    }
    if (verdict == LQ_VERDICT_CLOCKS_DIFFER) { /* sim_check_job_past.c knows the record's zone */
        return request->step.is_long && run->attempts > 0 &&
               run->launched_ms < request->step.from_ms;
    }
    if (verdict == LQ_VERDICT_NOT_HOLDER || !request->is_exclusive) {
        return verdict == LQ_VERDICT_NOT_HOLDER && may_be_no_holder(request);
    }
    if (verdict == LQ_VERDICT_UNFINISHED) {
        return is_this_run && (run->status != LQ_RUN_NO_STATUS ||
                               (request->step.kind == LQ_STEP_BEGIN &&
                                was_begun(checks, request->key, run, request->token)));
    }
    if (verdict == LQ_VERDICT_FULL) {
        return run->attempts == 0 && checks->may_be_full;
    }
    return verdict == LQ_VERDICT_OK && is_this_run && run->status == LQ_RUN_NO_STATUS;
}

/* Returns whether the record may no longer be that of the attempt that `finish` ends. */
static bool may_have_moved_on(const struct sim_job_checks *checks,
                              const struct sim_job_request *finish)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *other = &checks->requests[i];
        if (sim_job_may_change(other, finish->key) && other->step.kind != LQ_STEP_FINISH &&
            (other->token > finish->token ||
             (other->token == finish->token && other->step.from_ms != finish->step.from_ms))) {
            return true;
        }
    }
    return finish->is_restored;
}

/* Returns whether all copies of `finish` were told of the same duration. */
static bool is_like_its_copies(const struct sim_job_checks *checks,
                               const struct sim_job_request *finish)
{
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *copy = &checks->requests[i];
        if (copy->step.kind == LQ_STEP_FINISH && sim_job_is_ok(copy) &&
            copy->token == finish->token && copy->step.from_ms == finish->step.from_ms &&
            copy->is_restored == finish->is_restored &&
            copy->answer.run.duration_ms != finish->answer.run.duration_ms) {
            return false;
        }
    }
    return true;
}

static bool is_right_for_finish(const struct sim_job_checks *checks,
                                const struct sim_job_request *request)
{
    const struct lq_run_summary *run = &request->answer.run;
    if (request->answer.verdict == LQ_VERDICT_NOT_HOLDER) {
        return may_have_moved_on(checks, request);
    }
    return sim_job_is_ok(request) && lq_run_is_in_window(run, &request->step) &&
           run->status == request->step.status && is_like_its_copies(checks, request) &&
           has_started(checks, request, run->launched_ms, run->attempts);
}

static bool is_right_for_forget(const struct sim_job_request *request)
{
    if (request->answer.verdict == LQ_VERDICT_NOT_HOLDER) {
        return may_be_no_holder(request);
    }
    return (sim_job_is_ok(request) || request->answer.verdict == LQ_VERDICT_NO_RECORD) &&
           request->is_exclusive && request->answer.run.attempts == 0;
}

static const char *verdict_error(const struct sim_job_checks *checks,
                                 const struct sim_job_request *request)
{
    uint64_t waited_ms = (request->answered_us - request->sent_us) / SIM_MS + 1;
    if (request->is_restored && request->answered_us < checks->quarantined_until_us) {
        return "verdict: a step is answered during the quarantine";
    }
    if (request->answer.wall_ms < request->wall_ms ||
        request->answer.wall_ms > request->wall_ms + waited_ms) {
        return "verdict: the clock is not that of the node";
    }
    if (sim_job_is_begin(request)) {
        return is_right_for_begin(checks, request) ? NULL : "verdict: wrong answer to a begin";
    }
    if (request->step.kind == LQ_STEP_FINISH) {
        return is_right_for_finish(checks, request) ? NULL : "verdict: wrong answer to a finish";
    }
    return is_right_for_forget(request) ? NULL : "verdict: wrong answer to a forget";
}

void sim_job_check_answer(struct sim_job_checks *checks, const struct sim_job_request *request)
{
    const char *error = record_error(checks, request);
    error = error != NULL ? error : verdict_error(checks, request);
    if (error != NULL) {
        sim_job_fail(checks, request, error);
    }
}
