/* Reads the server's clocks. */
#include "lq_clock.h"

#include "lq_check.h"
#include "lq_lease_clock.h"

#include <time.h>

static int64_t read_ns(clockid_t clock)
{
    struct timespec now;
    LQ_CHECK(clock_gettime(clock, &now) == 0);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static int64_t read_system(void *context, enum lq_lease_clock_source clock)
{
    static const clockid_t ids[] = {
        [LQ_LEASE_CLOCK_RAW] = CLOCK_MONOTONIC_RAW,
        [LQ_LEASE_CLOCK_MONOTONIC] = CLOCK_MONOTONIC,
        [LQ_LEASE_CLOCK_BOOTTIME] = CLOCK_BOOTTIME,
    };
    (void)context;
    return read_ns(ids[clock]);
}

uint64_t lq_clock_us(void)
{
    static struct lq_lease_clock lease_clock = LQ_LEASE_CLOCK_INIT;
    return lq_lease_clock_us(&lease_clock, read_system, NULL);
}

uint64_t lq_clock_ms(void)
{
    return lq_clock_us() / 1000;
}

struct lq_clock_rates lq_clock_rates(void)
{
    return (struct lq_clock_rates){.raw_ns = read_system(NULL, LQ_LEASE_CLOCK_RAW),
                                   .corrected_ns = read_system(NULL, LQ_LEASE_CLOCK_MONOTONIC)};
}

uint64_t lq_clock_wall_us(void)
{
    return (uint64_t)read_ns(CLOCK_REALTIME) / 1000;
}

uint64_t lq_clock_cpu_us(void)
{
    struct timespec used = {0};

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used); /* only statistics depend on it */
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

const char *lq_clock_http_date(void)
{
    static _Thread_local char text[sizeof "Mon, 01 Jan 2000 00:00:00 GMT"];
    static _Thread_local time_t text_s;
    time_t now_s = (time_t)(lq_clock_wall_us() / 1000000);
    struct tm now;
    if (now_s != text_s && (gmtime_r(&now_s, &now) == NULL ||
                            strftime(text, sizeof text, "%a, %d %b %Y %T GMT", &now) == 0)) {
        text[0] = '\0';
    }
    text_s = now_s;
    return text;
}
