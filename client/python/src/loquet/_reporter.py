"""Passes events to the `on_event` hook and to the `loquet` logger."""

from __future__ import annotations

import inspect
import itertools
import logging
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Optional

from ._clock import now
from ._errors import Invalid
from ._event import LEAKED, MAY_OUTLAST, NEVER_CONNECTED, NOT_RELEASED, Event
from ._holder import quoted

OnEvent = Optional["Callable[[Event], object]"]

logger = logging.getLogger("loquet")
in_hook = ContextVar("loquet.in_hook", default=False)
_BURST, _PERIOD = 10, 60.0  # Each message is logged at most _BURST times per _PERIOD seconds.


def check_callback(name: str, callback: object, argument: str) -> None:
    if callback is not None and (not callable(callback) or inspect.iscoroutinefunction(callback)):
        raise Invalid(f"{name} must be a synchronous function that takes the {argument}, not {callback!r:.80}")


class Reporter:
    def __init__(self, hook: OnEvent) -> None:
        check_callback("on_event", hook, "event")
        self.hook = hook
        self._periods: dict[str, tuple[float, Iterator[int]]] = {}  # for each message, the start of its period and its count
        self._was_disconnected = self._was_unreachable = self._lacked_thread = False

    def report(self, event: Event) -> None:
        if event.kind in (NEVER_CONNECTED, LEAKED, NOT_RELEASED, MAY_OUTLAST):
            self._report_to_log_only(event)
            return
        if event.kind == "disconnected":
            self._was_disconnected = True
            self._log(logging.INFO, "disconnected: %s", event.error)
        elif event.kind == "connected" and (self._was_disconnected or not self.hook):  # Only a hook gets the first one.
            self._log(logging.INFO, "reconnected to %s", event.server)
        elif event.kind == "renew_failed":
            self._log(logging.WARNING, "cannot renew %s: %s", quoted((event.key or "").encode()), event.error)
        elif event.kind == "campaign_failed":
            self._log(logging.WARNING, "the campaign for %s continues after an error: %s", quoted((event.key or "").encode()), event.error)
        elif event.kind == "lost":
            self._log(logging.ERROR, "%s", event.error)
        # The hook is not told about the locks that it acquires itself, which would recurse without end.
        if self.hook and not in_hook.get():
            try:
                in_hook.set(True)
                self.hook(event)
            except Exception as error:
                self.warn("the on_event hook failed for %s", event.kind, error=error)
            finally:
                in_hook.set(False)

    def _report_to_log_only(self, event: Event) -> None:
        key = quoted((event.key or "").encode())
        if event.kind == LEAKED:
            self.warn("lock %s was leaked: the application dropped it without releasing it, and it is still being renewed", key)
        elif event.kind == MAY_OUTLAST:
            self.warn("%s may stay held beyond keep_at_least: an unanswered renewal may still arrive and extend the lease. "
                      "Keep the client open until the hold ends, or use loquet force-release", key)
        elif event.kind == NOT_RELEASED:
            self._log(logging.WARNING, "the background release of %s has failed: %s", key, event.error)
        elif not self._was_unreachable:  # A client has a new core after a fork, and in each event loop.
            self._was_unreachable = True
            self.warn("the client has never connected to a ready server: %s", event.error)

    def warn(self, message: str, *arguments: object, error: BaseException | None = None) -> None:
        """Logs a mistake of the application. Unlike the other messages, it reaches stderr if logging is not configured."""
        if (suffix := self._admit(message)) is not None:
            logger.warning(message + suffix, *arguments, exc_info=error)

    def report_no_thread(self) -> None:
        if not self._lacked_thread:
            self._lacked_thread = True
            self.warn("a blocked event loop has cost a lock, because this process cannot start a thread to renew it: "
                      "allow threads (in a uWSGI master, with lazy-apps), or choose a longer lease")

    def report_defect(self, error: BaseException) -> None:
        self.warn("the client's background thread recovered from an unexpected error", error=error)

    def _log(self, level: int, message: str, *arguments: object) -> None:
        if logger.hasHandlers() and (suffix := self._admit(message)) is not None:
            logger.log(level, message + suffix, *arguments)

    def _admit(self, message: str) -> str | None:
        """Returns the text to append to a message, or None if the message must be suppressed."""
        fresh = now(), itertools.count(1)
        began, counter = self._periods.setdefault(message, fresh)
        if now() >= began + _PERIOD:
            began, counter = self._periods[message] = fresh
        if (count := next(counter)) == _BURST:
            return " (further messages of this kind are suppressed for up to a minute)"
        return "" if count < _BURST else None
