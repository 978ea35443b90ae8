"""The claim of one acquisition, through which the client can end a grant that it never saw (docs/protocol.md, "Claims")."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .._wire import LEVEL_CLAIMS

if TYPE_CHECKING:
    from .connection import Connection


class Claim:
    """A connection creates it with the first attempt at feature level 4. `bits` is a secret, so there is no repr."""

    __slots__ = ("bits", "attempt", "connection", "unknown")

    def __init__(self, bits: bytes, connection: Connection) -> None:
        self.bits = bits
        self.attempt = 0  # the number of the last attempt that may have been sent
        self.connection = connection  # the connection of that attempt
        self.unknown = ""  # why the outcome of an attempt is unknown, if there is such an attempt

    def obstacle(self, connection: Connection) -> str | None:
        """Returns why the server of `connection` cannot supersede or abandon the unknown attempt, or None."""
        if connection.instance != self.connection.instance:
            return connection.describe("belongs to another cluster instance")
        return connection.describe("is below feature level 4") if connection.level < LEVEL_CLAIMS else None
