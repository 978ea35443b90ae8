/* The server reads all clocks through these functions. */
#ifndef LQ_CLOCK_H
#define LQ_CLOCK_H

#include <stdint.h>

/* Returns the lease clock (lq_lease_clock.h) in milliseconds, rounded down. It is monotonic, runs
 * at the hardware rate, and keeps running during system suspend. libuv timers follow NTP
 * adjustments and stop during suspend, so code that waits for a deadline must recheck this clock
 * when its timer fires, and at least once a second. */
uint64_t lq_clock_ms(void);

/* Returns the same clock as lq_clock_ms in microseconds, for measuring durations. */
uint64_t lq_clock_us(void);

/* Readings of the raw hardware clock and the NTP-adjusted clock, for comparing their rates. */
struct lq_clock_rates {
    int64_t raw_ns, corrected_ns;
};
struct lq_clock_rates lq_clock_rates(void);

/* Returns the wall clock in microseconds since 1970. It is used for initial tokens, certificate
 * validity and display, never for leases. */
uint64_t lq_clock_wall_us(void);

/* Returns the wall clock as an HTTP date (RFC 9110, 5.6.7), valid until the thread's next call. */
const char *lq_clock_http_date(void);

/* Returns the CPU time of the calling thread in microseconds, or 0 if a sandbox denies that. */
uint64_t lq_clock_cpu_us(void);

#endif
