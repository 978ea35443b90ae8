"""Finds out whether cancelling a task would interrupt the body of an `async with` block.

That is normally so. But if the block is in an async generator, the task runs the consumer's code while the generator is
suspended at a `yield`. Cancelling the task then would end the consumer silently.
"""

from __future__ import annotations

import asyncio
import gc
import inspect
from types import FrameType

_ENTERING = ("__aenter__", "enter_async_context")


def enclosing_generator(frame: FrameType | None) -> FrameType | None:
    """Returns the frame of the async generator that contains the block that `frame` is entering, if there is one.

    Generators that implement a context manager do not count, because they receive the exceptions of its block.
    """
    while frame:
        is_generator = frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR
        is_context_manager = is_generator and frame.f_back and frame.f_back.f_code.co_name == "__aenter__"
        if not (frame.f_code.co_name in _ENTERING or is_context_manager):
            return frame if is_generator else None
        frame = frame.f_back
    return None


def is_awaiting(task: asyncio.Task[object], generator: FrameType) -> bool:
    """Returns whether `task` is suspended at an `await` inside the generator."""
    awaited: object = task.get_coro()
    while awaited is not None:
        if inspect.isasyncgen(awaited):
            if awaited.ag_frame is generator:
                return True
            awaited = awaited.ag_await
        elif inspect.iscoroutine(awaited):
            awaited = awaited.cr_await
        elif inspect.isgenerator(awaited):
            awaited = awaited.gi_yieldfrom
        else:  # The interpreter's wrappers, such as the result of __anext__(), do not expose what they wrap.
            awaited = next(filter(_is_link, gc.get_referents(awaited)), None)
    return False


def _is_link(candidate: object) -> bool:
    return inspect.isasyncgen(candidate) or inspect.iscoroutine(candidate) or type(candidate).__name__ == "async_generator_asend"
