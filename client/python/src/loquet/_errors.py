"""Why a call did not succeed. No error is a kind of another, so catching one never hides a second."""

from __future__ import annotations

from ._holder import Holder


class LoquetError(Exception):
    """The base of all errors of this package."""


class Held(LoquetError):
    """Not acquired: another holds the key. `holder` tells who, if the server said so in time."""

    def __init__(self, message: str, holder: Holder | None = None) -> None:
        super().__init__(message)
        self.holder = holder


class Busy(LoquetError):
    """Not acquired: the server is at one of its caps."""


class Unavailable(LoquetError):
    """Not done: no server could be reached, or none could decide."""


class Unknown(LoquetError):
    """It may have been done, but no answer came in time. After an acquire: do not work; trying again is fine."""


class Lost(LoquetError):
    """The lock is not held any more, or may not be."""


class Denied(LoquetError):
    """Not done: a right is missing, a certificate was refused, or only one side speaks TLS."""


class Invalid(LoquetError, ValueError):
    """Not done: an argument is wrong, or the servers can't do that."""


class Closed(LoquetError):
    """The client is closed."""

    def __init__(self, message: str = "the client is closed") -> None:
        super().__init__(message)
