"""An attempt with links, which ask for the later keys of a set in the same commit as the first.

Its frames share one owner and one claim. The attempt has its response only once they all have theirs, because the server
releases the grants that it cannot deliver: a client that kept a later key while it waited for an earlier one could deadlock.
"""

from __future__ import annotations

from collections.abc import Iterable

from .._wire import (F_SUPERSEDED, FAILED_OP, FAILED_REASON, OP_BUSY, OP_CLAIM, OP_FAILED, OP_GRANTED, OP_LINK, OP_TIMEOUT, ProtocolError,
                     Response)


class Chain:
    __slots__ = ("keys", "_responses")

    def __init__(self, keys: Iterable[bytes]) -> None:
        self.keys = tuple(keys)
        self._responses: dict[bytes, Response] = {}

    def add(self, response: Response) -> Response | None:
        """Returns the first key's response once all have arrived. After an interruption, a response may be added again."""
        op, key, responses = response.op, response.key, self._responses
        if op == OP_FAILED:
            fits = chr(response.numbers[FAILED_OP]) == (OP_CLAIM if key == self.keys[0] else OP_LINK)
        else:
            fits = op in (OP_GRANTED, OP_TIMEOUT, OP_BUSY)
        if not fits or key not in self.keys or responses.setdefault(key, response) != response:
            raise ProtocolError("a response that matches no request")
        if len(responses) < len(self.keys):
            return None
        if any(grant.key != key for grant, key in zip(self.grants(), self.keys)):
            raise ProtocolError("a grant that follows a refusal")
        return responses[self.keys[0]]

    def grants(self) -> list[Response]:
        """Returns the grants so far, in the order of their keys."""
        return [each for each in map(self._responses.get, self.keys) if each and each.op == OP_GRANTED]

    def may_hold_a_key(self) -> bool:
        """Returns whether the responses so far rule out that the attempt ends as a definite failure."""
        return any(each.op == OP_GRANTED or each.op == OP_FAILED and each.numbers[FAILED_REASON] == F_SUPERSEDED
                   for each in self._responses.values())
