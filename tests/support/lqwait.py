"""Waits for a condition by polling it."""

import time

WAIT_SECONDS = 20.0  # loose: a slow machine with sanitizers
# Many conditions start a program, so the pause grows. It is a tenth of the time waited, which some callers measure.
SHORTEST_PAUSE_S, LONGEST_PAUSE_S = 0.005, 0.05


class TimedOut(AssertionError):
    pass


def poll(holds, seconds, every=None):
    """Calls holds() until it returns a true value or the time is up. Returns its last value. `every` fixes the pause."""
    began = time.monotonic()
    while not (value := holds()) and (waited := time.monotonic() - began) < seconds:
        time.sleep(every or max(SHORTEST_PAUSE_S, min(waited / 10, LONGEST_PAUSE_S, seconds - waited)))
    return value


def wait_until(what, holds, seconds=WAIT_SECONDS, every=None):
    """Like poll(), but fails if the time is up."""
    if not (value := poll(holds, seconds, every)):
        raise TimedOut(f"not within {seconds:g} s: {what}")
    return value
