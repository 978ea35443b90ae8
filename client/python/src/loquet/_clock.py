"""The clock for leases and deadlines (docs/internals/decisions/0021-lease-clock.md).

It avoids looking up `time.monotonic`, which freezegun and similar tools replace.
"""

import functools
import sys
import time

if sys.platform == "linux":
    TRUSTED_FRACTION = 0.98  # the fraction of a lease that can be relied on, given this clock's error
    _slept = _checked_at = float("-inf")
    _rewound = 0.0  # how far the clock went back when this process was restored from a snapshot, as on another machine

    def now() -> float:
        """Returns seconds from the raw hardware clock, which NTP cannot slow, plus the time that the machine was suspended."""
        global _slept, _checked_at, _rewound
        earlier = _checked_at  # Read first, so that another thread cannot make it later than `hardware`.
        hardware = time.clock_gettime(time.CLOCK_MONOTONIC_RAW)
        if hardware + _rewound < earlier:
            _rewound = earlier - hardware
        raw = hardware + _rewound
        if raw - earlier > 0.001:
            # Read the clocks in this order, so that a delay between the reads can only underestimate the time
            # suspended.
            slept = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
            if slept > _slept:
                _slept = slept
            _checked_at = raw
        return raw + _slept

elif sys.platform == "darwin":
    TRUSTED_FRACTION = 0.9

    def now() -> float:
        # On macOS this clock includes suspend, unlike time.monotonic().
        return time.clock_gettime(time.CLOCK_MONOTONIC)

else:
    TRUSTED_FRACTION = 0.9
    now = functools.partial(time.monotonic)  # The wrapper hides the function from tools that search modules for it.


def wall_clock_ms() -> int:
    """Returns the Unix time, by which runs of a scheduled job are told apart. Unlike `now`, a test may freeze it."""
    return int(time.time() * 1000)


def timer_delay(seconds: float) -> float:
    """Returns how long to set a timer for when `seconds` remain.

    The delay is shorter than `seconds`, so that the caller rechecks the clock: timers may run 10% slow, and they stop
    while the machine is suspended.
    """
    return 1.0 if seconds > 1.1 else max(seconds * 0.9, 0.001)
