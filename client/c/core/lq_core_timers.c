/* Runs the timers of all parts of the core, and tells the driver when to call again. */
#include "lq_background_release.h"
#include "lq_core_impl.h"
#include "lq_lease.h"
#include "lq_router.h"

static void tick_requests(struct lq_core *core, uint64_t now_ms)
{
    while (lq_heap_first_ms(&core->operations) <= now_ms) {
        lq_operation_tick(
            core, LQ_CONTAINER(lq_heap_first(&core->operations), struct lq_operation, timer),
            now_ms);
    }
}

void lq_core_tick(struct lq_core *core, uint64_t now_ms)
{
    core->now_ms = now_ms;
    tick_requests(core, now_ms);
    while (lq_heap_first_ms(&core->connections) <= now_ms) {
        lq_router_tick(core,
                       LQ_CONTAINER(lq_heap_first(&core->connections), struct lq_connection, timer),
                       now_ms);
    }
    tick_requests(core, now_ms); /* a failed early check makes releases due */
    lq_lease_tick(core, now_ms);
    lq_background_release_tick(core);
    lq_first_contact_tick(core, now_ms);
    lq_client_watch_pass_slots(core); /* a lowered limit expires without a timer */
    while (lq_heap_first_ms(&core->paused_watches) <= now_ms) {
        lq_client_watch_tick(
            core, LQ_CONTAINER(lq_heap_first(&core->paused_watches), struct lq_client_watch, timer),
            now_ms);
    }
}

uint64_t lq_core_timer_ms(const struct lq_core *core)
{
    const uint64_t timers[] = {
        lq_heap_first_ms(&core->operations),  lq_heap_first_ms(&core->paused_watches),
        lq_heap_first_ms(&core->connections), lq_lease_due_ms(core),
        lq_background_release_due_ms(core),   core->first_contact.due_ms};
    uint64_t first_ms = LQ_NEVER;

    for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
        first_ms = lq_earlier(first_ms, timers[i]);
    }
    return first_ms;
}

uint64_t lq_core_due_ms(const struct lq_core *core)
{
    bool must_close = core->is_shut && lq_core_is_idle(core) && !lq_list_is_empty(&core->open);
    bool has_result = !lq_list_is_empty(&core->done) || !lq_list_is_empty(&core->lost) ||
                      !lq_list_is_empty(&core->lost_members) || !lq_list_is_empty(&core->news);

    if (must_close || has_result || core->has_unsupported || core->wants_instance_check ||
        !lq_list_is_empty(&core->ready) || !lq_list_is_empty(&core->closed)) {
        return 0;
    }
    return lq_earlier(lq_core_timer_ms(core), lq_router_dial_ms(core));
}
