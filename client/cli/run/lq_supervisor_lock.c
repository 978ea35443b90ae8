/* Renews and releases the lock of `loquet run` in the supervisor process, and handles its loss. */
#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_error_text.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <signal.h>
#include <stdio.h>

/* Timeout for releasing a lock that was lost. It can be short because the response is not needed.
 * It only has to be long enough for the request to reach a live server. */
#define LOST_RELEASE_MS 200

/* Records the failure reason. Only the first reason is kept, because it caused any later ones. */
static void set_why(struct lq_supervisor *supervisor, const char *why)
{
    if (supervisor->report.why[0] == '\0') {
        (void)snprintf(supervisor->report.why, sizeof supervisor->report.why, "%s", why);
    }
}

/* ---- Renewing. */

/* Submits a request for the held lock, with deadline `by_ms`. */
static struct lq_operation *begin(struct lq_supervisor *supervisor,
                                  struct lq_request_params *params, uint64_t by_ms)
{
    struct lq_operation *request;

    params->deadline_ms = params->redial_until_ms = by_ms;
    request = lq_driver_submit(supervisor->run->driver, params, &supervisor->renewal_error);
    LQ_CHECK(request != NULL);
    return request;
}

void lq_supervisor_renew(struct lq_supervisor *supervisor)
{
    struct lq_run *run = supervisor->run;
    struct lq_request_params params = lq_blocking_params(LQ_GOAL_RENEW, &run->held, 0);

    params.lease_ms = lq_min_hold_lease_ms(&run->min_hold, run->held.lease_ms, lq_time_now_ms());
    params.extends_only = true;
    supervisor->plan.renew_ms = LQ_NEVER;
    supervisor->renewal_error.text[0] = '\0';
    supervisor->renewal = begin(supervisor, &params, supervisor->plan.lease_kill_ms);
}

const char *lq_supervisor_renewal_error(struct lq_supervisor *supervisor)
{
    struct lq_operation_outcome outcome = {.result = LOQUET_CLOSED};

    if (supervisor->run->cli->no_renew) {
        return "its lease expired and was not renewed (--no-renew)";
    }
    if (!lq_error_text_stall(supervisor->stall_ms, supervisor->run->held.lease_ms,
                             supervisor->renewal_error.text,
                             sizeof supervisor->renewal_error.text) &&
        supervisor->renewal != NULL) {
        lq_core_last_error(supervisor->renewal, &outcome);
        lq_server_set_explain(&supervisor->run->driver->cluster, &outcome,
                              &supervisor->renewal_error);
    }
    return supervisor->renewal_error.text[0] != '\0' ? supervisor->renewal_error.text
                                                     : "no renewal was confirmed in time";
}

void lq_supervisor_mark_lost(struct lq_supervisor *supervisor, const char *why)
{
    supervisor->report.lost = true;
    set_why(supervisor, why);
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

static void handle_renewal(struct lq_supervisor *supervisor,
                           const struct lq_operation_outcome *outcome)
{
    uint32_t lease_ms = supervisor->run->held.lease_ms;
    uint64_t now_ms = lq_time_now_ms();

    lq_server_set_explain(&supervisor->run->driver->cluster, outcome, &supervisor->renewal_error);
    if (outcome->result == LOQUET_RENEWED) {
        uint32_t certain_ms =
            lq_min_hold_certain_ms(&supervisor->run->min_hold, lease_ms, outcome->sent_ms);
        lq_renewal_plan_renewed(&supervisor->plan, lease_ms, outcome->sent_ms,
                                outcome->sent_ms + lq_renewal_plan_safe_ms(certain_ms));
        if (outcome->sent_ms >= supervisor->stall_end_ms) {
            supervisor->stall_ms = 0;
        }
    } else if (outcome->result == LOQUET_NOT_HELD) {
        lq_supervisor_mark_lost(supervisor,
                                "the server reports that this client no longer holds it");
        if (supervisor->run->cli->on_lost != LQ_CLI_KILL) {
            lq_supervisor_continue_unlocked(supervisor);
            return;
        }
        lq_renewal_plan_end(&supervisor->plan, now_ms, 0, LQ_SUPERVISOR_URGENT_MS);
    } else {
        lq_renewal_plan_retry(&supervisor->plan, lease_ms, now_ms);
    }
}

/* ---- Releasing. */

/* Returns the deadline for the final release or renewal. */
static uint64_t last_by_ms(const struct lq_supervisor *supervisor, uint64_t now_ms)
{
    uint64_t by_ms = now_ms + LQ_REQUEST_TIMEOUT_MS, ends_ms = supervisor->plan.ends_ms;

    if (supervisor->report.lost) {
        return now_ms + LOST_RELEASE_MS;
    }
    /* Use a short timeout, because whoever sent the signal is waiting for loquet to exit. */
    if (supervisor->report.end == LQ_RUN_INTERRUPTED) {
        return now_ms + LQ_CLEANUP_RELEASE_MS;
    }
    if (ends_ms < by_ms) { /* a release is of little use after the lease expires */
        return ends_ms > now_ms + LQ_CLEANUP_RELEASE_MS ? ends_ms : now_ms + LQ_CLEANUP_RELEASE_MS;
    }
    return by_ms;
}

/* Returns true if the user's command actually ran. If it did not, the lock should be released at
 * once, so that another host can do the job. */
static bool has_run(const struct lq_supervisor *supervisor)
{
    enum lq_run_end end = supervisor->report.end;
    return supervisor->group.id != 0 && (end == LQ_RUN_EXITED || end == LQ_RUN_KILLED);
}

/* Finishes the run. If a renewal is still in flight, its response will never be read, but a server
 * may still execute it. Records that possibility in `supervisor->report.has_stray`. */
static void end(struct lq_supervisor *supervisor)
{
    struct lq_operation_outcome open = {.n_stray = 0};

    if (supervisor->renewal != NULL) {
        lq_core_last_error(supervisor->renewal, &open);
    }
    supervisor->report.has_stray |= open.n_stray > 0;
    supervisor->state = LQ_SUPERVISOR_DONE;
}

void lq_supervisor_release(struct lq_supervisor *supervisor)
{
    struct lq_run *run = supervisor->run;
    uint64_t now_ms = lq_time_now_ms();
    uint32_t hold_ms = has_run(supervisor) && !supervisor->report.lost
                           ? lq_min_hold_left_ms(&run->min_hold, now_ms)
                           : 0;
    struct lq_request_params params =
        lq_blocking_params(hold_ms > 0 ? LQ_GOAL_RENEW : LQ_GOAL_RELEASE, &run->held, 0);

    supervisor->state = LQ_SUPERVISOR_RELEASING;
    if (hold_ms > 0) {
        supervisor->report.held_until_ms = run->min_hold.until_ms;
        supervisor->report.release = LOQUET_RENEWED;
        if (lq_min_hold_expires_on_time(&run->min_hold)) {
            end(supervisor);
            return;
        }
        params.lease_ms = hold_ms;
    }
    /* lets lq_supervisor_step recognize the outcome of this final request */
    params.user = supervisor;
    (void)begin(supervisor, &params, last_by_ms(supervisor, now_ms));
}

static void handle_release(struct lq_supervisor *supervisor,
                           const struct lq_operation_outcome *outcome)
{
    bool not_held = outcome->result == LOQUET_NOT_HELD;

    supervisor->report.release = outcome->result;
    end(supervisor);
    if (not_held && outcome->repeated && supervisor->report.held_until_ms == 0) {
        /* The first attempt released the lock, but its response was lost. */
        supervisor->report.release = LOQUET_RELEASED;
    } else if (not_held) {
        lq_supervisor_mark_lost(
            supervisor, "on release, the server reported that this client no longer held it");
    } else if (outcome->why != LQ_WHY_NOTHING) {
        struct loquet_why why;
        lq_server_set_explain(&supervisor->run->driver->cluster, outcome, &why);
        set_why(supervisor, why.text);
    }
}

/* ---- Processing responses. */

void lq_supervisor_step(struct lq_supervisor *supervisor)
{
    struct lq_operation_outcome outcome;

    lq_driver_step(supervisor->run->driver);
    while (lq_driver_take(supervisor->run->driver, &outcome)) {
        supervisor->report.has_stray |= outcome.n_stray > 0;
        if (outcome.user == supervisor) {
            handle_release(supervisor, &outcome);
            continue;
        }
        supervisor->renewal = NULL;
        if (supervisor->state == LQ_SUPERVISOR_RUNNING && !supervisor->report.continued_unlocked) {
            handle_renewal(supervisor, &outcome);
        } /* otherwise ignore the late response: a lost lock stays lost */
    }
}
