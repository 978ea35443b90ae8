"""A TCP proxy between a client and a real server. It can reset or stall connections, immediately or at a given byte offset."""

import asyncio
import contextlib
from time import monotonic as now

from scripted_server import reset


class Proxy:
    """Use with `async with`. `passed` counts the bytes of all connections, "up" to the server and "down" from it."""

    def __init__(self, target):
        self.target, self.transports, self.tasks = target, set(), set()
        self.passed = {"up": 0, "down": 0}
        # Faults to inject: direction -> (count, act). act(proxy) is called once, when exactly `count` bytes have been
        # forwarded in that direction and more arrive.
        self.traps = {}
        self.stalled_until = 0

    async def __aenter__(self):
        self.listener = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self.address = self.listener.sockets[0].getsockname()
        return self

    async def __aexit__(self, *unused):
        self.listener.close()
        self.cut()
        await asyncio.gather(*self.tasks)

    def cut(self):
        for transport in self.transports:
            reset(transport)

    def stall(self, seconds):
        """Delays all traffic for `seconds`. Data in flight is still delivered, even if its sender has disconnected by then."""
        self.stalled_until = now() + seconds

    async def _accept(self, reader, writer):
        self.tasks.add(asyncio.current_task())
        ends = {writer.transport}
        with contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection(*self.target)
            ends.add(far_writer.transport)
            self.transports |= ends
            await asyncio.gather(self._carry("up", reader, far_writer), self._carry("down", far_reader, writer))
        writer.close()
        self.transports -= ends
        self.tasks.remove(asyncio.current_task())

    async def _carry(self, direction, reader, writer):
        with contextlib.suppress(OSError), contextlib.closing(writer):
            while data := await reader.read(1 << 16):
                if direction in self.traps and (before := self.traps[direction][0] - self.passed[direction]) < len(data):
                    _, act = self.traps.pop(direction)
                    await self._pass(direction, data[:before], writer)
                    data = data[before:]
                    act(self)
                await self._pass(direction, data, writer)

    async def _pass(self, direction, data, writer):
        while now() < self.stalled_until:
            await asyncio.sleep(self.stalled_until - now())
        if not writer.is_closing():
            self.passed[direction] += len(data)
            writer.write(data)
