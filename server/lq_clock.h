/* All reading of clocks in the server goes through here. */
#ifndef LQ_CLOCK_H
#define LQ_CLOCK_H

#include <stdint.h>

/* Milliseconds of the clock of leases (lq_lease_clock.h), rounded down: never goes back, runs at the
 * rate of the hardware, and goes on while the machine is suspended. libuv's timers do neither of
 * the last two: who waits for a time of this clock looks again when they fire, and once a second.
 */
uint64_t lq_clock_ms(void);

/* Microseconds of the same clock, for measuring how long something took. */
uint64_t lq_clock_us(void);

#ifdef LOQUET_PLANTED
/* From now on the hardware's clock runs faster by `ppm` millionths, and is ahead by so much; the
 * clocks that the system corrects run faster than it by `slew_ppm` millionths. */
void lq_clock_distort(long ppm, uint64_t offset_ms, long slew_ppm);
#endif

/* The hardware's clock and the one that the system corrects, in nanoseconds: to compare rates. */
struct lq_clock_rates {
    int64_t raw_ns, corrected_ns;
};
struct lq_clock_rates lq_clock_rates(void);

/* Microseconds of the wall clock since 1970; only for the first token of simple mode and for log
 * lines. */
uint64_t lq_clock_wall_us(void);

/* CPU time of the calling thread in microseconds. */
uint64_t lq_clock_cpu_us(void);

#endif
