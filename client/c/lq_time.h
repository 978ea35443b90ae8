/* The client's clock, that of leases (lq_lease_clock.h), and alarms on it; and CLOCK_BOOTTIME, which is
 * what callers read. */
#ifndef LQ_TIME_H
#define LQ_TIME_H

#include "lq_client_limits.h"

#include <stdint.h>

/* The clock for all that the client decides. */
uint64_t lq_time_now_ms(void);
uint64_t lq_time_now_us(void);

/* CLOCK_BOOTTIME, which the system corrects. */
uint64_t lq_time_boottime_ms(void);

/* A time of CLOCK_BOOTTIME that is certainly not after `ends_ms`, a time of lq_time_now_ms, however
 * slow the system lets that clock run until then. 0 remains 0: there is none. */
uint64_t lq_time_as_boottime(uint64_t ends_ms);

/* Makes an alarm: a descriptor (closed on exec) that becomes readable when it rings. Returns -1
 * with errno set when there are no more descriptors. The caller closes it. */
int lq_alarm_open(void);

/* Sets the alarm for `due_ms`, a time of lq_time_now_ms; one that has passed is due at once,
 * LQ_NEVER switches it off. Alarms use CLOCK_BOOTTIME, as the timeout of poll(2) stands still while
 * the machine sleeps. That clock may run slow. So an alarm rings early, when a tenth of the time is
 * left. When it rings, look at the clock, and set it again if it is not time yet. */
void lq_alarm_set(int alarm_fd, uint64_t due_ms);

#endif
