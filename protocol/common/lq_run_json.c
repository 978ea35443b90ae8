#include "lq_run_json.h"

void lq_run_json_set(json_t *object, const struct lq_run_summary *run)
{
    lq_json_set_number(object, "launched_ms", run->launched_ms);
    lq_json_set_number(object, "attempts", run->attempts);
    lq_json_set_number(object, "success_ms", run->success_ms == 0 ? UINT64_MAX : run->success_ms);
    if (run->status != LQ_RUN_NO_STATUS) {
        lq_json_set_number(object, "exit", run->status);
        lq_json_set_number(object, "duration_ms", run->duration_ms);
    }
}
