"""Tests the client at interpreter exit, in finalizers, in process pools and under frozen clocks."""

import asyncio
import copy
import gc
import os
import pickle
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import loquet
from loquet._client import _recent_pins
from loquet._limits import IDLE_COPIES_MAX
from support import Case, until

ROWS = "def rows(key='k'):\n    with client.lock(key, lease=200):\n        yield from range(9)\n"
JOB = "class Job:\n    def __del__(self):\n        %s\njob = Job()\njob.client = client\n"
WORKERS = """
import multiprocessing, os, signal, sys, time, loquet
client = loquet.Client()
def interrupt(*_):
    print("interrupted", flush=True)
    time.sleep(0.3)  # The grant arrives meanwhile.
    sys.exit()
def work(key):
    multiprocessing.set_start_method("spawn", force=True)  # It says nothing about this process.
    signal.signal(signal.SIGUSR1, interrupt)
    print(os.getpid(), flush=True)
    client.lock(key, wait=60, lease=200)
if __name__ == "__main__":
    worker = multiprocessing.get_context(sys.argv[1]).Process(target=work, args=sys.argv[1:])
    worker.start()
    worker.join()
"""


def descriptors():
    return len(os.listdir("/proc/self/fd"))


class Exit(Case):
    def test_whoever_comes_last_can_release(self):
        programs = {
            "generator": ROWS + "half_read = rows(key)\nnext(half_read)",
            "finalizer": JOB % "self.lock.release()" + "job.lock = client.lock(key, lease=200)",
            "first use in a finalizer": JOB % "self.client.lock(self.key).release()" + "job.key = key",
            "close in a finalizer": JOB % "self.client.close()" + "client.who(key)",
            "release after close": JOB % "self.lock.__exit__(None, SystemExit(), None)" + "job.lock = client.lock(key)\nclient.close()",
            "first use at exit": "atexit.register(lambda: client.lock(key).release())",
            "a daemon thread that never left its call": JOB % "self.driver._leaving[0, self.gate] = None; self.lock.release()" + (
                "job.lock, job.driver, job.gate = client.lock(key, lease=200), client._running(key)[0], threading.Lock()"),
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

    def test_a_failure_in_the_exit_hook_cuts_off_no_thread(self):
        faults = {
            "half imported": "sys.modules['multiprocessing'] = types.ModuleType('multiprocessing')",
            "failed drain": "multiprocessing.parent_process, loquet._io.blocking._drain = object, lambda: os.close(-1)",
        }
        for name, fault in faults.items():
            with self.subTest(name):
                self.assertEqual(self.finish(self.start(f"""
                    import multiprocessing, os, sys, threading, types, loquet._io.blocking
                    {fault}
                    def job():
                        threading.main_thread().join()
                        print("done")
                    threading.Thread(target=job).start()
                """)), "done\n")

    def test_an_interrupted_worker_returns_a_grant_that_it_has_not_seen(self):
        path = os.path.join(self.folder, "workers.py")
        with open(path, "w") as file:
            file.write(WORKERS)
        for method in ("fork", "spawn", "forkserver"):
            with self.subTest(method):
                held = self.other.lock(method)
                program = self.start(f"import os, sys; os.execv(sys.executable, [sys.executable, '-u', {path!r}, {method!r}])")
                worker = int(self.line(program))
                until(lambda: self.other.status(method).waiters == 1)
                os.kill(worker, signal.SIGUSR1)
                self.assertEqual(self.line(program), "interrupted")
                held.release()
                self.finish(program)
                self.assertIsNone(self.other.who(method))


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

    def test_idle_copies_give_up_their_descriptors(self):
        before, copies = descriptors(), [copy.copy(self.other) for _ in range(4 * IDLE_COPIES_MAX)]
        lock, observer = copies[0].lock("held"), copies[1].election("held").observe()
        next(observer)
        kept = []
        for each in copies:
            try:
                with each.lock("k") as released:
                    each.lock("held")
            except loquet.Held as error:
                kept += error, released
        until(lambda: descriptors() <= before + 5 * (IDLE_COPIES_MAX + 2))
        copies[2].close()
        lock.release()
        self.assertIsNone(next(observer).leader)
        copies[3].lock("k").release()

    def test_idle_asyncio_copies_give_up_their_connections(self):
        async def main():
            before, copies = descriptors(), [copy.copy(loquet.AsyncClient(self.endpoint)) for _ in range(4 * IDLE_COPIES_MAX)]
            async with copies[0].lock("held"):
                for each in copies + copies[1:2]:
                    async with each.lock("k") as released:
                        kept.append([released, await asyncio.gather(each.lock("held"), return_exceptions=True)])
                self.assertLess(descriptors(), before + 2 * IDLE_COPIES_MAX)
            for each in copies:
                await each.aclose()

        kept = []
        asyncio.run(main())

    def test_the_traceback_of_an_interrupted_acquire_keeps_no_copy_connected(self):
        def interrupt(client):
            driver = client._running("held")[0]
            try:
                with mock.patch.object(type(driver), "call", side_effect=KeyboardInterrupt):
                    client.lock("held")
            except KeyboardInterrupt as error:
                return driver, error

        async def cancel(client):
            driver = client._running()[0]
            asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            try:
                await client.lock("held", wait=30)
            except asyncio.CancelledError as error:
                return driver, error

        with self.other.lock("held"):
            kept = [interrupt(copy.copy(self.other)), asyncio.run(cancel(copy.copy(loquet.AsyncClient(self.endpoint))))]
        _recent_pins.clear()  # as when newer copies have taken their places
        self.assertEqual([driver.pin() for driver, _ in kept], [None, None])

    def test_copies_in_lasting_use_stop_reconnecting(self):
        copies = [copy.copy(self.other) for _ in range(IDLE_COPIES_MAX + 1)]
        rounds = [[each._running("k")[0] for each in copies] for _ in range(3)]
        self.assertEqual(rounds[-1], rounds[-2])

    def test_a_copy_chooses_its_endpoints_only_if_nothing_had_set_them(self):
        with tempfile.NamedTemporaryFile("w") as config, mock.patch.dict(os.environ, LOQUET_ENDPOINTS=""):
            print('endpoints = "team.invalid";', file=config, flush=True)
            clients = [copy.copy(loquet.Client()), loquet.Client("127.0.0.1")]
            os.environ["LOQUET_CONFIG"] = config.name
            clients.append(loquet.Client())
        with mock.patch.dict(os.environ, LOQUET_ENDPOINTS="worker.invalid"):
            self.assertEqual([repr(copy.copy(each)) for each in clients],
                             [f"<loquet.Client {host}:7311>" for host in ("worker.invalid", "127.0.0.1", "team.invalid")])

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
