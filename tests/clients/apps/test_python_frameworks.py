"""The installed Python package inside real application servers."""

import os
import shutil
import signal
from pathlib import Path

from tests.clients.apps.appcase import BIN, LEASE_MS, PYTHON, AppCase, in_turn

DELAY = "--hook-post-app", "exec:sleep 0.3"  # makes uWSGI hold the GIL between loading the application and forking


class Uwsgi(AppCase):
    """By default, uWSGI forks without running Python's at-fork hooks, and without holding the GIL.

    A worker hangs if another thread holds or awaits the GIL at that moment.
    """

    def launch(self, module, *options, **variables):
        fd = self.listen()
        return self.start(BIN / "uwsgi", "--processes", 3, "--need-app", "--die-on-term", "--virtualenv", BIN.parent,
                          "--http-socket", f"fd://{fd}", "--module", module, *options, pass_fds=[fd], **variables)

    def serve(self, *options):
        master = self.launch("wsgi_app", "--master", *options)
        self.exercise(self.get, lambda: self.finish(master, signal.SIGTERM))

    def load(self, lease, *options):
        """Starts uwsgi_loading.py, and returns the master once its workers run. The host name needs a lookup thread."""
        master = self.launch("uwsgi_loading", *options, KEPT_LEASE=str(lease), LOQUET_ENDPOINTS="localhost:%d" % self.server.address[1])
        self.until("the application is loaded", lambda: self.events("loaded"))
        self.until("all workers run", lambda: len(self.events("forked")) == 3)
        return master

    def respawn(self):
        forked = self.events("forked")
        os.kill(forked[-1]["pid"], signal.SIGKILL)
        self.until("a new worker runs", lambda: len(self.events("forked")) > len(forked))

    def test_master_without_a_lock_has_no_thread(self):
        master = self.load(0, "--master", *DELAY)
        self.assertEqual(self.events("loaded")[0]["threads"], {})
        self.respawn()
        self.assertEqual(os.listdir(f"/proc/{master.pid}/task"), [str(master.pid)])
        self.finish(master, signal.SIGTERM)
        self.assertNotIn("fork-hooks", self.output())

    def test_master_with_a_lock_sleeps_until_the_renewal(self):
        master = self.load(200, "--master", *DELAY)
        [(thread, switches)] = self.events("loaded")[0]["threads"].items()
        self.respawn()
        self.assertIn(switches, Path(f"/proc/{master.pid}/task/{thread}/status").read_text(), "the thread has run since the last call")
        self.finish(master, signal.SIGTERM)

    def check_renewal(self):
        self.until("the lease has passed", lambda: not (seen := self.observer.look(b"kept")).holders or seen.held > LEASE_MS + 200)
        self.check(self.observer.release(b"kept", self.events("loaded")[0]["token"]).op == "R", "the lock was not renewed")
        self.until("the loss is reported", lambda: self.events("lost"))

    def test_master_renews_and_warns_once(self):
        master = self.load(LEASE_MS / 1000, "--master")
        self.check_renewal()
        self.until("the master's threads exit", lambda: len(os.listdir(f"/proc/{master.pid}/task")) == 1)
        self.assertEqual(self.output().count("set the uWSGI option py-call-uwsgi-fork-hooks"), 1)
        self.finish(master, signal.SIGTERM)

    def test_first_worker_keeps_the_lock_without_a_master(self):
        first = self.load(LEASE_MS / 1000)
        self.check_renewal()
        self.assertNotIn("fork-hooks", self.output())
        self.assertEqual([each["pid"] for each in self.events("forked") if each["held"]], [first.pid])

    def test_prefork(self):
        self.serve()

    def test_prefork_with_threads(self):
        self.serve("--threads", 4)

    def test_prefork_with_fork_hooks(self):
        """The delay holds the GIL, so the background thread is certainly waiting for it when uWSGI is about to fork."""
        self.serve("--threads", 4, "--py-call-uwsgi-fork-hooks", *DELAY)

    def test_lazy_apps(self):
        self.serve("--lazy-apps")

    def test_lazy_apps_with_threads(self):
        self.serve("--lazy-apps", "--threads", 4)


class Gunicorn(AppCase):
    def serve(self, *options):
        fd = self.listen()
        master = self.start(BIN / "gunicorn", "--workers", 2, "--bind", f"fd://{fd}", "--timeout", 100, *options, pass_fds=[fd])
        self.exercise(self.get, lambda: self.finish(master, signal.SIGTERM))

    def test_preload_sync(self):
        self.serve("--preload", "wsgi_app")

    def test_preload_gthread(self):
        self.serve("--preload", "--worker-class", "gthread", "--threads", 4, "wsgi_app")

    def test_preload_gevent(self):
        """The client is imported and used before the worker patches the standard library."""
        self.serve("--preload", "--worker-class", "gevent", "wsgi_app")

    def test_gevent_with_django_queries(self):
        self.serve("--worker-class", "gevent", "django_app")


class Eventlet(AppCase):
    def test_wsgi_server(self):
        fd = self.listen()
        servers = [self.start(PYTHON, "eventlet_server.py", fd, pass_fds=[fd]) for _ in range(2)]
        self.exercise(self.get, lambda: [self.finish(each, signal.SIGTERM) for each in servers])


class GreenSocketsWithNativeThreads(AppCase):
    def test_gevent(self):
        self.finish(self.start(PYTHON, "native_threads.py", "gevent"))

    def test_eventlet(self):
        self.finish(self.start(PYTHON, "native_threads.py", "eventlet"))


class GreenElection(AppCase):
    def test_gevent(self):
        self.finish(self.start(PYTHON, "green_election.py", "gevent"))

    def test_eventlet(self):
        self.finish(self.start(PYTHON, "green_election.py", "eventlet"))


class FastApi(AppCase):
    def serve(self, endpoint):
        fd = self.listen()
        master = self.start(BIN / "uvicorn", "--workers", 2, "--fd", fd, "--timeout-worker-healthcheck", 100, "fastapi_app:app",
                            pass_fds=[fd])
        self.exercise(lambda key: self.get(f"{endpoint}/{key}"), lambda: self.finish(master, signal.SIGTERM))

    def test_async_endpoint(self):
        self.serve("async")

    def test_blocking_endpoint(self):
        self.serve("blocking")


class Celery(AppCase):
    def launch(self, module, *options):
        """Returns the worker and the producer."""
        broker = self.folder / "redis"
        self.start(shutil.which("redis-server"), "--port", 0, "--unixsocket", broker, "--save", "")
        self.until("the broker listens", broker.exists)
        self.environment.update(BROKER=f"redis+socket://{broker}", C_FORCE_ROOT="1")
        worker = self.start(BIN / "celery", "--app", module, "worker", "--pool", "prefork", *options,
                            "--without-gossip", "--without-mingle", "--without-heartbeat")
        return worker, self.start(PYTHON, f"{module}.py")

    def test_prefork(self):
        """Workers are replaced after three jobs, so the parent also forks while its client is in use."""
        worker, producer = self.launch("celery_app", "--concurrency", 3, "--max-tasks-per-child", 3)
        self.exercise(in_turn(producer.stdin), lambda: [self.finish(producer), self.finish(worker, signal.SIGTERM)])

    def hit_soft_limit(self, producer, task):
        """Returns the key that the task held when it reached its limit. A busy machine may need a longer limit to get that far."""
        for limit in (1.5, 4.5, 13.5):
            key = f"{task}/{limit}"
            print(task, key, limit, file=producer.stdin, flush=True)
            self.until(f"{key} ends", lambda: self.events("limit", "lost", key=key))
            if [each["event"] for each in self.events("enter", "limit", "lost", key=key)] == ["enter", "limit"]:
                return key.encode()
        self.check(False, f"{task} never reached its limit under the lock")

    def test_soft_time_limit_with_asyncio(self):
        """Follows the advice of docs/programs/python.md. Without it, the stopped loop must keep its lock, since it may run again."""
        worker, producer = self.launch("celery_asyncio", "--concurrency", 1)
        kept, bounded, fresh = [self.hit_soft_limit(producer, task) for task in ("kept_loop", "kept_loop_with_max_hold", "asyncio_run")]
        renewed_after = self.observer.look(kept).held + LEASE_MS + 200
        self.until("asyncio.run has released its key", lambda: not self.observer.look(fresh).holders)
        self.until("max_hold has freed its key", lambda: not self.observer.look(bounded).holders)
        self.until("a lease has passed", lambda: not (seen := self.observer.look(kept)).holders or seen.held > renewed_after)
        self.check(self.observer.look(kept).holders == 1, "the stopped loop did not keep its lock")
        self.finish(producer)
        self.finish(worker, signal.SIGTERM)


class Freezegun(AppCase):
    def freeze(self, client):
        programs = [self.start(PYTHON, "frozen_time.py", client) for _ in range(2)]
        self.exercise(in_turn(*(each.stdin for each in programs)), lambda: [self.finish(each) for each in programs])

    def test_blocking_client(self):
        self.freeze("blocking")

    def test_asyncio_client(self):
        self.freeze("asyncio")


class Telemetry(AppCase):
    def test_blocking_client(self):
        self.finish(self.start(PYTHON, "telemetry.py", "blocking"))

    def test_asyncio_client(self):
        self.finish(self.start(PYTHON, "telemetry.py", "asyncio"))
