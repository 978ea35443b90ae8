#include "lq_eviction_log.h"

#include "lq_clock.h"
#include "lq_log.h"

#define LOG_INTERVAL_MS 10000

void lq_eviction_log_record(struct lq_eviction_log *log, const char *address)
{
    uint64_t now_ms = lq_clock_ms();
    log->count++;
    if (now_ms >= log->next_log_ms) {
        log->next_log_ms = now_ms + LOG_INTERVAL_MS;
        lq_log(LQ_LOG_WARN, "evicted an unauthenticated connection to make room",
               LQ_TEXT("port", log->port), LQ_TEXT("address", address),
               LQ_NUMBER("total", log->count));
    }
}
