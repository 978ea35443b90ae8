"""Decides when a late idempotent request gets another attempt (the "hedge a late request" rule)."""

from __future__ import annotations

from .. import _limits as limits


def response_timeout(seconds: float) -> float:
    """Returns after how long a response is late, for a request that may take `seconds` in all."""
    timeout = (seconds if seconds < limits.REQUEST_TIMEOUT else limits.REQUEST_TIMEOUT) * limits.HEDGE_LATE_FRACTION
    return timeout if timeout > limits.RESPONSE_TIMEOUT_MIN else limits.RESPONSE_TIMEOUT_MIN  # min() and max() are slow.


def hedge_delay(addresses: int, response_time: float, age: float, left: float, *, has_overtime: bool) -> float:
    """Returns how long an attempt waits alone if its server is ready and responds to pings.

    `response_time` is that server's latest. When the attempt was sent, the oldest unanswered one had waited for `age`, and
    the request had `left` to go. A single address leads to another server only if it is a load balancer.
    """
    fraction = limits.HEDGE_RENEWAL_FRACTION if has_overtime else limits.HEDGE_SLOW_FRACTION
    slow = min(limits.HEDGE_SLOW_FACTOR * response_time, fraction * left)
    backoff = min(limits.HEDGE_BACKOFF_FACTOR * age, limits.HEDGE_BACKOFF_FRACTION * left)
    return max(0 if addresses > 1 else limits.REQUEST_TIMEOUT, slow, backoff)
