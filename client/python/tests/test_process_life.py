"""Tests the client at interpreter exit, in finalizers, in process pools and under frozen clocks."""

import copy
import gc
import os
import pickle
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import loquet
from support import Case, until

ROWS = "def rows(key='k'):\n    with client.lock(key, lease=200):\n        yield from range(9)\n"
JOB = "class Job:\n    def __del__(self):\n        %s\njob = Job()\njob.client = client\n"


class Exit(Case):
    def test_whoever_comes_last_can_release(self):
        programs = {
            "generator": ROWS + "half_read = rows(key)\nnext(half_read)",
            "finalizer": JOB % "self.lock.release()" + "job.lock = client.lock(key, lease=200)",
            "first use in a finalizer": JOB % "self.client.lock(self.key).release()" + "job.key = key",
            "close in a finalizer": JOB % "self.client.close()" + "client.who(key)",
            "release after close": JOB % "self.lock.__exit__(None, SystemExit(), None)" + "job.lock = client.lock(key)\nclient.close()",
            "first use at exit": "atexit.register(lambda: client.lock(key).release())",
            "busy daemon threads": ROWS + "half_read = rows(key)\nnext(half_read)\n" + (
                "for _ in range(3):\n"  # The threads run no function of this module, which would keep the generator alive.
                "    threading.Thread(target=any, args=(map(client.who, itertools.repeat('x')),), daemon=True).start()\n"
                "time.sleep(0.05)"),
        }
        endpoint = self.endpoint.replace("127.0.0.1", "localhost")
        prelude = f"import atexit, itertools, threading, time, loquet\nclient = loquet.Client({endpoint!r})\n"
        started = {key: self.start(f"{prelude}key = {key!r}\n{code}") for key, code in programs.items()}
        for key, program in started.items():
            with self.subTest(key):
                self.finish(program)
                self.assertIsNone(self.other.who(key))


class Garbage(Case):
    def test_collected_generators_release_their_locks(self):
        class Export:
            def __init__(self, key):
                self.rows = self.read(key)

            def read(self, key):
                with client.lock(key, lease=200):
                    yield

        client = self.open()
        self.addCleanup(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(23, 1, 1)
        for number in range(100):
            next(Export(f"k{number}").rows)
        gc.collect()
        until(lambda: not any(self.other.who(f"k{number}") for number in range(100)))

    def test_closed_and_dropped_clients_leave_no_descriptor_or_thread(self):
        def resources():
            gc.collect()
            return [len(os.listdir(f"/proc/self/{kind}")) for kind in ("fd", "task")]

        before = resources()
        for _ in range(3):
            with loquet.Client(self.endpoint) as client:
                client.lock("k", wait=30).release()
                locks = [client.lock(key, lease=200) for key in "abcdefgh"]
            with ThreadPoolExecutor(4) as pool:
                list(pool.map(lambda lock: self.assertRaisesRegex(loquet.Lost, "closed", lock.release), locks))
            loquet.Client(self.endpoint).lock("k", wait=30).release()
        until(lambda: all(now <= then for now, then in zip(resources(), before)))


class Pickling(Case):
    def test_a_client_is_copied_as_its_configuration(self):
        for kind in (loquet.Client, loquet.AsyncClient):
            client = kind(self.endpoint, on_event=lambda event: None)
            with mock.patch.dict(os.environ, LOQUET_ENDPOINTS="elsewhere", LOQUET_TLS="1", LOQUET_TLS_CA="missing"):
                for each in (pickle.loads(pickle.dumps(client)), copy.deepcopy(client)):
                    self.assertEqual(repr(each), repr(client))
        with self.other.lock("used"), pickle.loads(pickle.dumps(self.other)) as client, client.lock("k"):
            self.assertEqual(client.who("k").name, "other")

    def test_errors_keep_their_fields(self):
        lock = self.other.lock("k")
        self.force_release("k", lock.token)
        with self.assertRaises(loquet.Lost) as caught:
            lock.renew()
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((type(error), str(error), error.key, error.certain), (loquet.Lost, str(caught.exception), "k", True))
        for error in (loquet.Closed(), loquet.TlsError("text")):
            self.assertEqual(repr(pickle.loads(pickle.dumps(error))), repr(error))

    def test_a_client_is_sent_to_a_process_pool(self):
        self.finish(self.start("""
            import concurrent.futures, multiprocessing, operator, loquet
            client = loquet.Client(name="parent")
            with client.lock("k"), concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
                assert pool.submit(operator.methodcaller("who", "k"), client).result().name == "parent"
                error = pool.submit(operator.methodcaller("lock", "k"), client).exception()
                assert (type(error), error.key) == (loquet.Held, "k")
        """))


class Environment(Case):
    def test_renewals_and_deadlines_ignore_a_frozen_clock(self):
        self.finish(self.start("""
            import asyncio, time, unittest, loquet
            time.monotonic = time.time = time.perf_counter = lambda: 1.5e9
            with loquet.Client() as client:
                lock = client.lock("k")
                unittest.TestCase().assertRaises(loquet.LoquetError, client.lock, "k", wait=0.2)
                lock.release()
            async def main():
                renewed = asyncio.Event()
                async with loquet.AsyncClient(on_event=lambda event: event.kind in ("renewed", "lost") and renewed.set()) as client:
                    lock = await client.lock("k", lease=4)
                    await renewed.wait()
            asyncio.run(main())
        """))

    def test_an_event_loop_that_cannot_watch_sockets(self):
        self.finish(self.start("""
            import asyncio, loquet
            def refuse(*arguments):
                raise NotImplementedError
            async def main():
                loop = asyncio.get_running_loop()
                loop.add_reader = loop.add_writer = refuse
                async with loquet.AsyncClient() as client, client.lock("k", wait=30):
                    pass
            asyncio.run(main())
        """))

    def test_the_blocking_client_runs_no_event_loop(self):
        with mock.patch("asyncio.BaseEventLoop.__init__", side_effect=AssertionError), self.open().lock("k") as lock:
            lock.renew()
