"""The installed Python package inside real application servers."""

import shutil
import signal

from appcase import BIN, PYTHON, AppCase, in_turn


class Uwsgi(AppCase):
    """By default, uWSGI forks without running Python's at-fork hooks, and without holding the GIL.

    A worker hangs if another thread had the GIL at that moment. The tests without hooks therefore pause until the client's
    background thread has finished the work that follows a call (0.25 s), and fork before its next heartbeat (1 s later).
    """

    def serve(self, *options, pause=0):
        fd = self.listen()
        master = self.start(BIN / "uwsgi", "--master", "--processes", 3, "--need-app", "--die-on-term", "--virtualenv", BIN.parent,
                            "--http-socket", f"fd://{fd}", "--module", "wsgi_app", *options, pass_fds=[fd],
                            PAUSE_AFTER_LOADING=str(pause))
        self.exercise(self.get, lambda: self.finish(master, signal.SIGTERM))

    def test_prefork(self):
        self.serve(pause=0.5)

    def test_prefork_with_threads(self):
        self.serve("--threads", 4, pause=0.5)

    def test_prefork_with_fork_hooks(self):
        """The delay holds the GIL, so the background thread is certainly waiting for it when uWSGI is about to fork."""
        self.serve("--threads", 4, "--py-call-uwsgi-fork-hooks", "--hook-post-app", "exec:sleep 0.3")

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
    def test_prefork(self):
        """Workers are replaced after three jobs, so the parent also forks while its client is in use."""
        broker = self.folder / "redis"
        self.start(shutil.which("redis-server"), "--port", 0, "--unixsocket", broker, "--save", "")
        self.until("the broker listens", broker.exists)
        self.environment.update(BROKER=f"redis+socket://{broker}", C_FORCE_ROOT="1")
        worker = self.start(BIN / "celery", "--app", "celery_app", "worker", "--pool", "prefork", "--concurrency", 3,
                            "--max-tasks-per-child", 3, "--without-gossip", "--without-mingle", "--without-heartbeat")
        producer = self.start(PYTHON, "celery_app.py")
        self.exercise(in_turn(producer.stdin), lambda: [self.finish(producer), self.finish(worker, signal.SIGTERM)])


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
