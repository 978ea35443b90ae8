"""The fake server's records of scheduled jobs ("Runs" in docs/internals/protocol.md). It has no limit on them, and compares no clocks."""

from __future__ import annotations

from .. import _wire as wire

_NO_RECORD = wire.RunAnswer(0, 0, 0, 0, 0, 0, 0), 0, b""


class Runs:
    def __init__(self) -> None:
        self._records: dict[bytes, tuple[wire.RunAnswer, int, bytes]] = {}  # with the token and name of the latest attempt

    def forget(self, key: bytes) -> bool:
        return self._records.pop(key, None) is not None

    def apply(self, key: bytes, token: int, step: bytes, holder: bytes | None) -> tuple[bytes, bytes]:
        """Returns the name and answer of the response. `holder` is the name of the token's holder, if it holds the key."""
        kind, status, start, end, launched = wire.RUN_STEP.unpack(step)
        run, run_token, name = self._records.get(key, _NO_RECORD)
        is_this, verdict = start <= run.launched < end, wire.RUN_OK
        if kind == wire.STEP_FINISH:
            if not is_this or token != run_token:
                verdict = wire.RUN_NOT_HOLDER
            elif run.status == wire.NO_STATUS:
                run = run._replace(status=status)
        elif is_this and run.status == 0:
            verdict = wire.RUN_SUCCEEDED
        elif run.launched >= end:
            verdict = wire.RUN_LATER
        elif holder is None:
            verdict = wire.RUN_NOT_HOLDER
        elif is_this and kind == wire.STEP_BEGIN and token != run_token:
            verdict = wire.RUN_UNFINISHED
        elif token != run_token:
            run = run if is_this else run._replace(launched=launched, attempts=0)
            run, run_token, name = run._replace(attempts=run.attempts + 1, status=wire.NO_STATUS), token, holder
        if run.attempts:
            self._records[key] = run, run_token, name
        return name, wire.RUN_ANSWER.pack(*run._replace(verdict=verdict))
