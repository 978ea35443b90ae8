"""A TCP proxy in front of a real server, which stands for the network. It can reset or stall connections, immediately or at a
given byte offset. A subclass can refuse connections and change data.

`async with Proxy(target)` runs it on the current event loop, and `with Proxy(target)` in a thread of its own.
"""

import asyncio
import contextlib
import socket
import struct
import threading
from time import monotonic as now


def reset(transport):
    if not transport.is_closing():
        transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        transport.abort()


class Proxy:
    """`passed` counts the bytes of all connections, "up" to the server and "down" from it. `target` may be changed."""

    passes_half_close = False  # otherwise the end of one direction ends the connection

    def __init__(self, target, address=("127.0.0.1", 0)):
        self.target, self.address, self.transports, self.tasks = target, address, set(), set()
        self.passed = {"up": 0, "down": 0}
        # Faults to inject: direction -> (count, act). act(proxy) is called once, when exactly `count` bytes have been
        # forwarded in that direction and more arrive.
        self.traps = {}
        self.stalled_until = 0
        self.thread = None

    async def __aenter__(self):
        self.listener = await asyncio.start_server(self._accept, *self.address, backlog=512)
        self.address = self.listener.sockets[0].getsockname()
        self.endpoint = "%s:%d" % self.address
        return self

    async def __aexit__(self, *unused):
        self.listener.close()
        self.cut()
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks)

    def __enter__(self):
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        return self._in_thread(self.__aenter__())

    def __exit__(self, *unused):
        self._in_thread(self.__aexit__())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def _in_thread(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def cut(self):
        """Resets all connections."""
        if self.thread not in (None, threading.current_thread()):
            self.loop.call_soon_threadsafe(self.cut)
            return self._in_thread(asyncio.sleep(0))  # returns after the cut
        for transport in self.transports:
            reset(transport)

    def stall(self, seconds):
        """Delays all traffic for `seconds`. Data in flight is still delivered, even if its sender has disconnected by then."""
        self.stalled_until = now() + seconds

    def admits(self, client):
        """Returns whether to forward the connection from this address."""
        return True

    def change(self, client, direction, data):
        """Returns what to forward in place of `data`. An OSError closes the connection."""
        return data

    async def _accept(self, reader, writer):
        self.tasks.add(asyncio.current_task())
        client, ends = writer.get_extra_info("peername"), {writer.transport}
        with contextlib.suppress(OSError, asyncio.CancelledError):
            if self.admits(client):
                far_reader, far_writer = await asyncio.open_connection(*self.target)
                ends.add(far_writer.transport)
                self.transports |= ends
                await asyncio.gather(self._carry(client, "up", reader, far_writer), self._carry(client, "down", far_reader, writer))
        for transport in ends:
            transport.close()
        self.transports -= ends
        self.tasks.remove(asyncio.current_task())

    async def _carry(self, client, direction, reader, writer):
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                data = self.change(client, direction, data)
                if direction in self.traps and (before := self.traps[direction][0] - self.passed[direction]) < len(data):
                    _, act = self.traps.pop(direction)
                    await self._pass(direction, data[:before], writer)
                    data = data[before:]
                    act(self)
                await self._pass(direction, data, writer)
            await self._pass(direction, b"", writer)  # a stall also delays the end
            if self.passes_half_close:
                return writer.write_eof()
        writer.close()

    async def _pass(self, direction, data, writer):
        while now() < self.stalled_until:
            await asyncio.sleep(self.stalled_until - now())
        if not writer.is_closing():
            self.passed[direction] += len(data)
            writer.write(data)
