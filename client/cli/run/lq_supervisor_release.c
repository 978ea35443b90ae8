/* Releases the locks of `loquet run` in the supervisor process, all at the same time. */
#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <stdio.h>

/* Timeout for releasing a lock that was lost. It can be short because the response is not needed.
 * It only has to be long enough for the request to reach a live server. */
#define LOST_RELEASE_MS 200

/* Returns true if the lock was lost, and has not been renewed since. */
static bool is_lost(const struct lq_supervisor *supervisor, size_t index, uint64_t now_ms)
{
    const struct lq_supervisor_lock *lock = &supervisor->locks[index];
    bool was_lost = supervisor->report.lost && index == supervisor->report.subject;

    return lock->is_gone || (was_lost && lq_renewal_plan_is_lease_over(&lock->plan, now_ms));
}

/* Returns the deadline for the final release or renewal of a lock. */
static uint64_t last_by_ms(const struct lq_supervisor *supervisor, size_t index, uint64_t now_ms)
{
    const struct lq_run_report *report = &supervisor->report;
    uint64_t by_ms = now_ms + LQ_REQUEST_TIMEOUT_MS;
    uint64_t ends_ms = supervisor->locks[index].plan.ends_ms;

    if (is_lost(supervisor, index, now_ms)) {
        return now_ms + LOST_RELEASE_MS;
    }
    /* Use a short timeout if whoever sent a signal is waiting for loquet to exit, or if the finish has
     * already waited in vain. */
    if (report->end == LQ_RUN_INTERRUPTED || report->is_unrecorded) {
        return now_ms + LQ_CLEANUP_RELEASE_MS;
    }
    /* The outage that cost one lock is about to cost the others. */
    if (report->lost) {
        return lq_earlier(by_ms, lq_later(ends_ms, now_ms + LQ_CLEANUP_RELEASE_MS));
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

/* Finishes the run once no release is in flight. */
static void end_if_released(struct lq_supervisor *supervisor)
{
    for (size_t i = 0; i < supervisor->run->locks.n; i++) {
        if (supervisor->locks[i].release != NULL) {
            return;
        }
    }
    supervisor->state = LQ_SUPERVISOR_DONE;
}

/* Returns true if a renewal was sent once, and its response is not late yet. A connection keeps the
 * order, so a response to the next renewal shows that this one is over. */
static bool is_on_its_way(const struct lq_operation_outcome *renewal)
{
    return renewal->n_unanswered == 1 && renewal->why == LQ_WHY_NOTHING;
}

void lq_supervisor_release(struct lq_supervisor *supervisor)
{
    struct lq_run *run = supervisor->run;
    uint64_t now_ms = lq_time_now_ms();
    bool awaits_takeover =
        run->cli->takes_over && lq_run_exit_code(&supervisor->report) != LQ_EXIT_OK;
    uint32_t hold_ms = has_run(supervisor) && !supervisor->report.lost && !awaits_takeover
                           ? lq_min_hold_left_ms(&run->min_hold, now_ms)
                           : 0;
    struct loquet_why unused;

    supervisor->state = LQ_SUPERVISOR_RELEASING;
    supervisor->report.held_until_ms = hold_ms > 0 ? run->min_hold.until_ms : 0;
    lq_witness_dismiss(&supervisor->group.witness);
    lq_supervisor_stop_renewing(supervisor);
    for (size_t i = 0; i < run->locks.n; i++) {
        struct lq_request_params params = lq_blocking_params(
            hold_ms > 0 ? LQ_GOAL_RENEW : LQ_GOAL_RELEASE, &run->locks.items[i], 0);
        /* The minimum hold counts from the last grant, so the other leases may be too short. */
        bool is_on_time = i + 1 == run->locks.n && lq_min_hold_expires_on_time(&run->min_hold);
        if (hold_ms > 0 && is_on_time && !is_on_its_way(&supervisor->locks[i].interrupted)) {
            supervisor->report.may_outlast |= supervisor->locks[i].interrupted.n_unanswered > 0;
            supervisor->report.releases[i] = LOQUET_RENEWED;
            break;
        }
        params.lease_ms = hold_ms > 0 ? hold_ms : params.lease_ms;
        params.deadline_ms = params.reconnect_until_ms = last_by_ms(supervisor, i, now_ms);
        params.ends_ms = is_lost(supervisor, i, now_ms) ? 0 : supervisor->locks[i].plan.ends_ms;
        params.user = &supervisor->locks[i];
        supervisor->locks[i].release = lq_driver_submit(run->driver, &params, &unused);
        LQ_CHECK(supervisor->locks[i].release != NULL);
    }
    end_if_released(supervisor);
}

/* Returns true if a renewal may be executed after the `last` one. */
static bool may_be_overtaken(const struct lq_operation_outcome *renewal,
                             const struct lq_operation_outcome *last)
{
    bool is_ordered = is_on_its_way(renewal) && renewal->address == last->address;

    return last->n_unanswered > 0 || (renewal->n_unanswered > 0 && !is_ordered);
}

static void on_released(struct lq_supervisor *supervisor,
                        const struct lq_operation_outcome *outcome)
{
    struct lq_supervisor_lock *lock = outcome->user;
    size_t index = (size_t)(lock - supervisor->locks);
    struct lq_run_report *report = &supervisor->report;

    lock->release = NULL;
    report->may_outlast |= may_be_overtaken(&lock->interrupted, outcome);
    report->releases[index] = outcome->result;
    if (outcome->result == LOQUET_NOT_HELD) {
        lq_supervisor_mark_lost(
            supervisor, index,
            "on release, the server reported that this client no longer held it");
    } else if (outcome->why != LQ_WHY_NOTHING && report->why[0] == '\0') {
        struct loquet_why why;
        lq_server_set_explain(&supervisor->run->driver->cluster, outcome, &why);
        (void)snprintf(report->why, sizeof report->why, "%s", why.text);
        report->subject = index;
    }
    end_if_released(supervisor);
}

void lq_supervisor_take_releases(struct lq_supervisor *supervisor)
{
    struct lq_operation_outcome outcome;

    while (lq_driver_take(supervisor->run->driver, &outcome)) {
        on_released(supervisor, &outcome);
    }
}
