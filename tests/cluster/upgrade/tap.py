"""A proxy that records what clients send."""

import collections

from tests.support.lqproxy import Proxy


class Tap(Proxy):
    """`sent` has the bytes of each connection, by the client's address."""

    def __init__(self, target: tuple[str, int]) -> None:
        super().__init__(target)
        self.sent: dict[tuple[str, int], bytes] = collections.defaultdict(bytes)

    def change(self, client: tuple[str, int], direction: str, data: bytes) -> bytes:
        if direction == "up":
            self.sent[client] += data
        return data
