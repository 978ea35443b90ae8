#include "lq_blocking_request.h"
#include "lq_check.h"
#include "lq_supervisor_impl.h"
#include "lq_time.h"

#include <signal.h>
#include <stdio.h>

/* How long the release of a lost lock may take. It needs no confirmation, and a live server has
 * received it by then. */
#define LOST_RELEASE_MS 200

/* Copies the reason, once: the first one is the cause of the others. */
static void set_why(struct lq_supervisor *keeper, const char *why)
{
    if (keeper->report.why[0] == '\0') {
        (void)snprintf(keeper->report.why, sizeof keeper->report.why, "%s", why);
    }
}

/* ---- Renewing. */

/* Begins a request under the lock, given up at `by_ms`. */
static struct lq_operation *begin(struct lq_supervisor *keeper, struct lq_order *order,
                                  uint64_t by_ms)
{
    struct lq_operation *request;

    order->deadline_ms = order->redial_until_ms = by_ms;
    request = lq_driver_submit(keeper->run->driver, order, &keeper->trouble);
    LQ_CHECK(request != NULL);
    return request;
}

void lq_supervisor_renew(struct lq_supervisor *keeper)
{
    struct lq_run *run = keeper->run;
    struct lq_order order = lq_wait_order(LQ_GOAL_RENEW, &run->held, 0);

    order.lease_ms = lq_min_hold_lease_ms(&run->stay, run->held.lease_ms, lq_time_now_ms());
    order.extends_only = true;
    keeper->plan.renew_ms = LQ_NEVER;
    keeper->trouble.text[0] = '\0';
    keeper->renewal = begin(keeper, &order, keeper->plan.lease_kill_ms);
}

const char *lq_supervisor_trouble(struct lq_supervisor *keeper)
{
    struct lq_operation_outcome outcome = {.result = LOQUET_CLOSED};

    if (keeper->run->cli->no_renew) {
        return "its lease is over, and was not renewed (--no-renew)";
    }
    if (keeper->renewal != NULL) {
        lq_core_trouble(keeper->renewal, &outcome);
        lq_cluster_explain(&keeper->run->driver->cluster, &outcome, &keeper->trouble);
    }
    return keeper->trouble.text[0] != '\0' ? keeper->trouble.text
                                           : "no renewal was answered in time";
}

void lq_supervisor_lose(struct lq_supervisor *keeper, const char *why)
{
    keeper->report.lost = true;
    set_why(keeper, why);
}

void lq_supervisor_spare(struct lq_supervisor *keeper)
{
    lq_renewal_plan_forget_lease(&keeper->plan);
    keeper->report.spared = true;
    if (keeper->run->cli->on_lost == LQ_CLI_SIGNAL) {
        lq_process_group_end(&keeper->group, SIGTERM);
    }
    lq_supervisor_tell(keeper, LQ_RUN_LOST, 0);
}

static void take_renewal(struct lq_supervisor *keeper, const struct lq_operation_outcome *outcome)
{
    uint32_t lease_ms = keeper->run->held.lease_ms;
    uint64_t now_ms = lq_time_now_ms();

    lq_cluster_explain(&keeper->run->driver->cluster, outcome, &keeper->trouble);
    if (outcome->result == LOQUET_RENEWED) {
        uint32_t certain_ms =
            lq_min_hold_certain_ms(&keeper->run->stay, lease_ms, outcome->sent_ms);
        lq_renewal_plan_renewed(&keeper->plan, lease_ms, outcome->sent_ms,
                                outcome->sent_ms + lq_renewal_plan_span_ms(certain_ms));
    } else if (outcome->result == LOQUET_NOT_HELD) {
        lq_supervisor_lose(keeper, "the server does not know it as held by us any more");
        if (keeper->run->cli->on_lost != LQ_CLI_KILL) {
            lq_supervisor_spare(keeper);
            return;
        }
        lq_renewal_plan_end(&keeper->plan, now_ms, 0, LQ_SUPERVISOR_URGENT_MS);
    } else {
        lq_renewal_plan_retry(&keeper->plan, lease_ms, now_ms);
    }
}

/* ---- The end. */

/* How long the last request under the lock may take. */
static uint64_t last_by_ms(const struct lq_supervisor *keeper, uint64_t now_ms)
{
    uint64_t by_ms = now_ms + LQ_TRANSPORT_MS, ends_ms = keeper->plan.ends_ms;

    if (keeper->report.lost) {
        return now_ms + LOST_RELEASE_MS;
    }
    if (keeper->report.end == LQ_RUN_INTERRUPTED) { /* the signal's sender waits */
        return now_ms + LQ_UNDO_MS;
    }
    if (ends_ms < by_ms) { /* after the end of the lease a release is of little use */
        return ends_ms > now_ms + LQ_UNDO_MS ? ends_ms : now_ms + LQ_UNDO_MS;
    }
    return by_ms;
}

/* Whether the command did anything. If not, the job can still be done by another host. */
static bool has_run(const struct lq_supervisor *keeper)
{
    enum lq_run_end end = keeper->report.end;
    return keeper->group.id != 0 && (end == LQ_RUN_EXITED || end == LQ_RUN_KILLED);
}

/* A renewal that is still under way stays unanswered for good. */
static void end(struct lq_supervisor *keeper)
{
    struct lq_operation_outcome open = {.n_stray = 0};

    if (keeper->renewal != NULL) {
        lq_core_trouble(keeper->renewal, &open);
    }
    keeper->report.has_stray |= open.n_stray > 0;
    keeper->state = LQ_SUPERVISOR_OVER;
}

void lq_supervisor_release(struct lq_supervisor *keeper)
{
    struct lq_run *run = keeper->run;
    uint64_t now_ms = lq_time_now_ms();
    uint32_t stays_ms =
        has_run(keeper) && !keeper->report.lost ? lq_min_hold_left_ms(&run->stay, now_ms) : 0;
    struct lq_order order =
        lq_wait_order(stays_ms > 0 ? LQ_GOAL_RENEW : LQ_GOAL_RELEASE, &run->held, 0);

    keeper->state = LQ_SUPERVISOR_RELEASING;
    if (stays_ms > 0) {
        keeper->report.stays_until_ms = run->stay.until_ms;
        keeper->report.release = LOQUET_RENEWED;
        if (lq_min_hold_ends_alone(&run->stay)) {
            end(keeper);
            return;
        }
        order.lease_ms = stays_ms;
    }
    order.user = keeper; /* see lq_supervisor_step */
    (void)begin(keeper, &order, last_by_ms(keeper, now_ms));
}

static void take_release(struct lq_supervisor *keeper, const struct lq_operation_outcome *outcome)
{
    bool not_held = outcome->result == LOQUET_NOT_HELD;

    keeper->report.release = outcome->result;
    end(keeper);
    if (not_held && outcome->repeated && keeper->report.stays_until_ms == 0) {
        keeper->report.release = LOQUET_RELEASED; /* by the first try, whose answer was lost */
    } else if (not_held) {
        lq_supervisor_lose(keeper,
                           "when it was to be released, the server did not know it as held by us");
    } else if (outcome->why != LQ_WHY_NOTHING) {
        struct loquet_why why;
        lq_cluster_explain(&keeper->run->driver->cluster, outcome, &why);
        set_why(keeper, why.text);
    }
}

/* ---- */

void lq_supervisor_step(struct lq_supervisor *keeper)
{
    struct lq_operation_outcome outcome;

    lq_driver_step(keeper->run->driver);
    while (lq_driver_take(keeper->run->driver, &outcome)) {
        keeper->report.has_stray |= outcome.n_stray > 0;
        if (outcome.user == keeper) {
            take_release(keeper, &outcome);
            continue;
        }
        keeper->renewal = NULL;
        if (keeper->state == LQ_SUPERVISOR_KEEPING && !keeper->report.spared) {
            take_renewal(keeper, &outcome);
        } /* else the answer came too late: a lock that was lost stays lost */
    }
}
