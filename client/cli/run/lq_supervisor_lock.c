/* Renews the locks of `loquet run` in the supervisor process, and handles their loss.
 *
 * Each lock has its own schedule, and a watch whose events cause a renewal at once (the "notice a
 * loss early" rule in docs/protocol.md). The command's deadline is that of the weakest lease. */
#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_error_text.h"
#include "lq_limits.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <signal.h>
#include <stdio.h>

/* ---- Starting. */

static void follow_weakest_lease(struct lq_supervisor *supervisor)
{
    const struct lq_renewal_plan *weakest = &supervisor->locks[supervisor->weakest].plan;

    for (size_t i = 0; i < supervisor->run->locks.n; i++) {
        if (supervisor->locks[i].plan.ends_ms < weakest->ends_ms) {
            weakest = &supervisor->locks[i].plan;
            supervisor->weakest = i;
        }
    }
    supervisor->plan.ends_ms = weakest->ends_ms;
    supervisor->plan.lease_term_ms = weakest->lease_term_ms;
    supervisor->plan.lease_kill_ms = weakest->lease_kill_ms;
}

static void hold_lock(struct lq_supervisor *supervisor, size_t index, uint64_t now_ms)
{
    const struct lq_run *run = supervisor->run;
    const struct lq_held_lock *held = &run->locks.items[index];
    struct lq_supervisor_lock *lock = &supervisor->locks[index];
    struct lq_request_params params = lq_blocking_params(LQ_GOAL_WATCH, held, 0);
    /* Any lock but the last may have been held since the program started. */
    bool is_older = index + 1 < run->locks.n;
    uint64_t age_ms = is_older ? lq_earlier(now_ms - run->cli->began_ms, LQ_HINT_AFTER_MS) : 0;

    lock->renewal.index = lock->release.index = index;
    lq_renewal_plan_init(&lock->plan, held->lease_ms, held->sent_ms, held->ends_ms);
    if (is_older && (run->cli->keep_ms > 0 || run->cli->no_renew)) {
        lock->plan.renew_ms = now_ms; /* both options count from the last grant */
    } else if (run->cli->no_renew) {
        lock->plan.renew_ms = LQ_NEVER;
    }
    params.limit = lq_cli_limit(run->cli);
    params.user = lock;
    lock->hint = lq_client_watch_hint(run->driver->cluster.core, &params, now_ms - age_ms);
}

void lq_supervisor_hold(struct lq_supervisor *supervisor)
{
    uint64_t now_ms = lq_time_now_ms();

    for (size_t i = 0; i < supervisor->run->locks.n; i++) {
        hold_lock(supervisor, i, now_ms);
    }
    supervisor->plan = supervisor->locks[0].plan;
    follow_weakest_lease(supervisor);
}

/* ---- Renewing. */

void lq_supervisor_submit(struct lq_supervisor *supervisor, struct lq_supervisor_request *request,
                          struct lq_request_params *params, uint64_t by_ms)
{
    struct loquet_why unused;

    params->deadline_ms = params->redial_until_ms = by_ms;
    params->user = request;
    request->operation = lq_driver_submit(supervisor->run->driver, params, &unused);
    LQ_CHECK(request->operation != NULL);
}

static void renew_lock(struct lq_supervisor *supervisor, size_t index, uint64_t now_ms)
{
    struct lq_run *run = supervisor->run;
    struct lq_supervisor_lock *lock = &supervisor->locks[index];
    struct lq_request_params params =
        lq_blocking_params(LQ_GOAL_RENEW, &run->locks.items[index], 0);

    lock->is_hinted = false;
    lock->is_check = run->cli->no_renew && now_ms < lock->plan.renew_ms;
    if (!lock->is_check) {
        params.lease_ms = lq_min_hold_lease_ms(&run->min_hold, params.lease_ms, now_ms);
    } else if (lock->plan.ends_ms >= now_ms + LQ_LEASE_MIN_MS) {
        /* With --no-renew, ask only for the time that the lock has left anyway. */
        params.lease_ms = (uint32_t)(lock->plan.ends_ms - now_ms);
    } else {
        return;
    }
    params.extends_only = true;
    lock->plan.renew_ms = LQ_NEVER;
    lock->renewal_error.text[0] = '\0';
    lq_supervisor_submit(supervisor, &lock->renewal, &params, lock->plan.lease_kill_ms);
}

void lq_supervisor_renew(struct lq_supervisor *supervisor)
{
    uint64_t now_ms = lq_time_now_ms();

    for (size_t i = 0; i < supervisor->run->locks.n && !supervisor->report.lost; i++) {
        const struct lq_supervisor_lock *lock = &supervisor->locks[i];
        if (lock->renewal.operation == NULL && (lock->is_hinted || now_ms >= lock->plan.renew_ms)) {
            renew_lock(supervisor, i, now_ms);
        }
    }
}

uint64_t lq_supervisor_renew_ms(const struct lq_supervisor *supervisor)
{
    uint64_t renew_ms = LQ_NEVER;

    for (size_t i = 0; i < supervisor->run->locks.n && !supervisor->report.lost; i++) {
        renew_ms = lq_earlier(renew_ms, supervisor->locks[i].plan.renew_ms);
    }
    return renew_ms;
}

/* ---- Losing a lock. */

const char *lq_supervisor_renewal_error(struct lq_supervisor *supervisor)
{
    struct lq_supervisor_lock *lock = &supervisor->locks[supervisor->weakest];
    struct loquet_why *error = &lock->renewal_error;
    struct lq_operation_outcome outcome = {.result = LOQUET_CLOSED};

    if (supervisor->run->cli->no_renew) {
        return "its lease expired and was not renewed (--no-renew)";
    }
    if (!lq_error_text_stall(supervisor->stall_ms, supervisor->run->cli->lease_ms, error->text,
                             sizeof error->text) &&
        lock->renewal.operation != NULL) {
        lq_core_last_error(lock->renewal.operation, &outcome);
        lq_server_set_explain(&supervisor->run->driver->cluster, &outcome, error);
    }
    return error->text[0] != '\0' ? error->text : "no renewal was confirmed in time";
}

void lq_supervisor_unwatch(struct lq_supervisor *supervisor)
{
    for (size_t i = 0; i < supervisor->run->locks.n; i++) {
        lq_client_watch_free(supervisor->run->driver->cluster.core, supervisor->locks[i].hint);
        supervisor->locks[i].hint = NULL;
    }
}

void lq_supervisor_mark_lost(struct lq_supervisor *supervisor, size_t index, const char *why)
{
    struct lq_run_report *report = &supervisor->report;

    if (!report->lost) {
        report->lost = true;
        report->subject = index;
        (void)snprintf(report->why, sizeof report->why, "%s", why);
        lq_supervisor_unwatch(supervisor);
    }
}

void lq_supervisor_continue_unlocked(struct lq_supervisor *supervisor)
{
    lq_renewal_plan_forget_lease(&supervisor->plan);
    supervisor->report.continued_unlocked = true;
    if (supervisor->run->cli->on_lost == LQ_CLI_SIGNAL) {
        lq_process_group_end(&supervisor->group, SIGTERM);
    }
    lq_supervisor_notify(supervisor, LQ_RUN_LOST, 0);
}

/* ---- Processing responses. */

static void handle_not_held(struct lq_supervisor *supervisor, size_t index)
{
    lq_supervisor_mark_lost(supervisor, index,
                            "the server reports that this client no longer holds it");
    if (supervisor->run->cli->on_lost == LQ_CLI_KILL) {
        lq_renewal_plan_end(&supervisor->plan, lq_time_now_ms(), 0, LQ_SUPERVISOR_URGENT_MS);
    } else {
        lq_supervisor_continue_unlocked(supervisor);
    }
}

static void handle_renewed(struct lq_supervisor *supervisor, struct lq_supervisor_lock *lock,
                           uint64_t sent_ms)
{
    const struct lq_run *run = supervisor->run;
    uint32_t certain_ms = lq_min_hold_certain_ms(&run->min_hold, run->cli->lease_ms, sent_ms);

    lq_renewal_plan_renewed(&lock->plan, run->cli->lease_ms, sent_ms,
                            sent_ms + lq_renewal_plan_safe_ms(certain_ms));
    if (run->cli->no_renew) {
        lock->plan.renew_ms = LQ_NEVER;
    }
    if (sent_ms >= supervisor->stall_end_ms) {
        supervisor->stall_ms = 0;
    }
    follow_weakest_lease(supervisor);
}

static void handle_renewal(struct lq_supervisor *supervisor, size_t index,
                           const struct lq_operation_outcome *outcome)
{
    struct lq_supervisor_lock *lock = &supervisor->locks[index];

    lq_server_set_explain(&supervisor->run->driver->cluster, outcome, &lock->renewal_error);
    if (outcome->result == LOQUET_NOT_HELD) {
        handle_not_held(supervisor, index);
    } else if (lock->is_check) {
        return;
    } else if (outcome->result == LOQUET_RENEWED) {
        handle_renewed(supervisor, lock, outcome->sent_ms);
    } else {
        lq_renewal_plan_retry(&lock->plan, supervisor->run->cli->lease_ms, lq_time_now_ms());
    }
}

void lq_supervisor_step(struct lq_supervisor *supervisor)
{
    struct lq_core *core = supervisor->run->driver->cluster.core;
    struct lq_operation_outcome outcome;
    struct lq_client_watch *hint;

    lq_driver_step(supervisor->run->driver);
    while (lq_driver_take(supervisor->run->driver, &outcome)) {
        struct lq_supervisor_request *request = outcome.user;
        request->operation = NULL;
        supervisor->report.has_stray |= outcome.n_stray > 0;
        if (request == &supervisor->locks[request->index].release) {
            lq_supervisor_released(supervisor, request->index, &outcome);
        } else if (supervisor->state == LQ_SUPERVISOR_RUNNING &&
                   !supervisor->report.continued_unlocked) {
            handle_renewal(supervisor, request->index, &outcome);
        } /* otherwise ignore the late response: a lost lock stays lost */
    }
    while ((hint = lq_core_take_news(core)) != NULL) {
        struct lq_supervisor_lock *lock = hint->user;
        lock->is_hinted |= lq_client_watch_read(core, hint, NULL) == LQ_NEWS_EVENT;
    }
}
