/* The client's clocks and alarm timers. The client measures leases with the lease clock
 * (lq_lease_clock.h), and reports times to callers in CLOCK_BOOTTIME. */
#ifndef LQ_TIME_H
#define LQ_TIME_H

#include "lq_client_limits.h"

#include <stdint.h>

/* These functions return the current time of the lease clock (lq_lease_clock.h). The client bases
 * all timing decisions on this clock. */
uint64_t lq_time_now_ms(void);
uint64_t lq_time_now_us(void);

/* Returns the current CLOCK_BOOTTIME. NTP may speed this clock up or slow it down. */
uint64_t lq_time_boottime_ms(void);

/* Converts `ends_ms` from the lease clock (lq_lease_clock.h) to CLOCK_BOOTTIME. The conversion errs
 * on the early side: CLOCK_BOOTTIME reaches the result no later than the lease clock reaches
 * `ends_ms`. This holds even if NTP slows CLOCK_BOOTTIME by the maximum amount. An input of 0 means
 * "no time" and is returned unchanged. */
uint64_t lq_time_as_boottime(uint64_t ends_ms);

/* Creates an alarm, a close-on-exec timerfd that becomes readable when it fires. Returns -1 and
 * sets errno on failure. The caller closes the descriptor. */
int lq_alarm_open(void);

/* Sets the alarm for `due_ms` on the lease clock (lq_lease_clock.h). A time in the past fires
 * immediately, and LQ_NEVER disarms the alarm.
 *
 * Alarms use CLOCK_BOOTTIME, because a poll(2) timeout does not advance while the machine is
 * suspended. CLOCK_BOOTTIME may run slow, so the alarm is set to fire after nine tenths of the
 * delay. When it fires, the caller must check the time and set the alarm again if `due_ms` has not
 * been reached. */
void lq_alarm_set(int alarm_fd, uint64_t due_ms);

#endif
