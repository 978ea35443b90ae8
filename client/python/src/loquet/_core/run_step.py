"""Sends one step of a scheduled run. Every step is safe to resend."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from .. import _limits as limits
from .._errors import Closed
from .._wire import OP_RUN, RUN_ANSWER, STEP_FINISH, RunAnswer
from .idempotent_request import IdempotentRequest
from .lease import Lease
from .scheduler import Operation, Steps

if TYPE_CHECKING:
    from .core import Core

_REPEAT_PAUSE = 1.0


class RunStep(Operation):
    answer: RunAnswer
    holder: str  # the name of the latest attempt's holder
    instance: int
    _lease: Lease | None = None
    _repeats: Callable[[RunAnswer], bool] | None = None

    def __init__(self, core: Core, key: bytes, token: int, step: bytes, seconds: float) -> None:
        self.scheduler, self._core, self._key, self._token, self._step, self._seconds = core.scheduler, core, key, token, step, seconds
        self.delays_close = step[0] == STEP_FINISH
        self.aborts_on_close = not self.delays_close

    def while_held(self, lease: Lease) -> RunStep:
        """Makes the step fail once the lease is lost."""
        self._lease = lease
        return self

    def repeat_while(self, repeats: Callable[[RunAnswer], bool]) -> RunStep:
        """Sends the step again every second, until it gets an answer for which `repeats` is false."""
        self._repeats = repeats
        return self

    def steps(self) -> Steps:
        sending = self._send()
        try:
            for when in sending:
                if self._lease and self._lease.loss:
                    raise self._lease.error(self._lease.loss)
                yield min(when, self.scheduler.now + limits.SWEEP_INTERVAL) if self._lease else when
        finally:
            sending.close()

    def _send(self) -> Steps:
        while True:
            call = IdempotentRequest(self._core.router, OP_RUN, next(self._core.owners), self._key)
            call.token, call.step = self._token, self._step
            response = yield from call.run(self, self._seconds)
            self.answer, self.holder = RunAnswer(*RUN_ANSWER.unpack_from(response.value)), response.name
            _, self.instance, _, _ = response.numbers
            if not (self._repeats and self._repeats(self.answer)):
                return
            until = self.scheduler.now + _REPEAT_PAUSE
            while self.scheduler.now < until:
                yield until

    def abandon(self) -> None:
        self.stop(Closed())
