"""Waits for a condition by polling it."""

import time

WAIT_SECONDS = 20.0  # loose: a slow machine with sanitizers


class TimedOut(AssertionError):
    pass


def poll(holds, seconds, every=0.005):
    """Calls holds() until it returns a true value or the time is up. Returns its last value."""
    deadline = time.monotonic() + seconds
    while not (value := holds()) and time.monotonic() < deadline:
        time.sleep(every)
    return value


def wait_until(what, holds, seconds=WAIT_SECONDS, every=0.005):
    """Like poll(), but fails if the time is up."""
    if not (value := poll(holds, seconds, every)):
        raise TimedOut(f"not within {seconds:g} s: {what}")
    return value
