"""The clock of leases and deadlines (docs/decisions/0021-lease-clock.md)."""

import sys
import time

if sys.platform == "linux":
    TRUSTED_FRACTION = 0.98  # the share of a lease that is certain by this clock
    _slept = _checked_at = float("-inf")

    def now() -> float:
        """Seconds at the hardware's rate, which no time service slows, plus those that the machine slept."""
        global _slept, _checked_at
        raw = time.clock_gettime(time.CLOCK_MONOTONIC_RAW)
        if raw - _checked_at > 0.001:
            slept = time.clock_gettime(time.CLOCK_BOOTTIME) - time.monotonic()  # in this order a pause makes it too small
            if slept > _slept:
                _slept = slept
            _checked_at = raw
        return raw + _slept

elif sys.platform == "darwin":
    TRUSTED_FRACTION = 0.9

    def now() -> float:
        return time.clock_gettime(time.CLOCK_MONOTONIC)  # unlike time.monotonic(), it counts sleep there

else:
    TRUSTED_FRACTION = 0.9
    now = time.monotonic


def timer_delay(seconds: float) -> float:
    """What to ask of a timer before looking at the clock again: timers may be a tenth slow, and stand still while the machine sleeps."""
    return 1.0 if seconds > 1.1 else max(seconds * 0.9, 0.001)
