"""What a client reports to its `on_event` hook."""

from __future__ import annotations

from dataclasses import dataclass, field

from ._errors import LoquetError

# The kinds of events that are only logged. A hook never gets them.
NEVER_CONNECTED, LEAKED, NOT_RELEASED, MAY_OUTLAST = "never_connected", "leaked", "not_released", "may_outlast"


@dataclass(frozen=True)
class Event:
    """Something that happened in a client. Fields that do not apply are None.

    `kind` is connected, disconnected, acquired, acquire_failed, campaign_failed (one attempt), renewed, renew_failed, lost
    or released. `duration` is the seconds that the acquire or renewal took, or for released how long the lock was held.
    released has an `error` if the release failed. Background events run in an empty `contextvars` context.
    """

    kind: str
    key: str | None = None
    token: int | None = field(default=None, repr=False)  #: left out of repr(), because a token authorizes a release
    server: str | None = None  #: HOST:PORT
    duration: float | None = None
    error: LoquetError | None = None
