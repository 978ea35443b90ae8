"""Runs the recipes of docs/programs/web-apps.md and deploy/examples/web under the faults of webcase.py. Only their ports are changed."""

import os
import re
import shutil
import signal
import time
from pathlib import Path

from tests.clients.apps.appcase import BIN, HERE, INSTALLED, ROOT, TIMEOUT
from tests.clients.apps.test_python_transactions import write_bank
from tests.clients.apps.webcase import WAIT, WebCase
from tests.clients.fencing import recipes
from tests.support import lqmanual, lqprograms
from tests.support.lqprocess import run

PAGE = "docs/programs/web-apps.md"


def example(name):
    return (ROOT / "deploy/examples/web" / name).read_text()


class ExpressCase(WebCase):
    routes = ""

    def command_for(self, port):
        text = example("app.mjs").replace("app.use(", self.routes + "app.use(")
        (self.folder / f"app{port}.mjs").write_text(text.replace("8000", str(port)))
        return "node", f"app{port}.mjs"


class FastApiCase(WebCase):
    module = "app"

    def command_for(self, port):
        if port == self.ports[0]:
            for name in ("app.py", "webhook.py"):
                (self.folder / name).write_text(example(name))
        return BIN / "uvicorn", f"{self.module}:app", "--port", port


class DjangoCase(WebCase):
    workers = lqmanual.span(PAGE, "Django", "--workers 2").split()
    view = lqmanual.block(PAGE, "Django").text

    def command_for(self, port):
        if port == self.ports[0]:
            write_bank(self.folder, self.view)
        return BIN / "gunicorn", "--preload", *self.workers, "--bind", f"127.0.0.1:{port}", "django_bank"

    def kill_worker(self):
        for pid in run("pgrep", "--parent", self.replicas[0].pid).split():
            os.kill(int(pid), signal.SIGKILL)

    def tearDown(self):
        for master in self.replicas:
            master.terminate()
            master.wait(TIMEOUT)


class GoCase(WebCase):
    leaves_queue = True
    files = {}

    def command_for(self, port):
        module = shutil.copytree(HERE / "go", self.folder / f"go{port}")
        for name, text in {"main.go": example("main.go").replace("8000", str(port)), **self.files}.items():
            (module / name).write_text(text)
        self.assertEqual(run("gofmt", "-d", module), "")
        run("go", "mod", "edit", "-require=loquet@v0.0.0", f"-replace=loquet={ROOT}/client/go", cwd=module)
        run("env", "GOPROXY=off", f"GOMODCACHE={INSTALLED}/go/modules", "go", "build", "-buildvcs=false", cwd=module, timeout=200)
        return [module / "replica"]


class Deposits:
    def test_faults(self):
        self.check_faults()

    def test_a_held_key_and_a_stale_token_change_nothing(self):
        block = lqmanual.block(PAGE, "Try a handler", "$ curl")
        environment = {**self.environment, "PATH": f"{Path(lqprograms.find('LOQUET')).parent}:{os.environ['PATH']}"}
        printed = [run("sh", "-c", command.replace("8000", str(self.ports[0])), env=environment) for command in block.commands]
        self.assertEqual(printed, block.text.splitlines(keepends=True)[1::2])
        self.database.query(recipes.LATER_HOLDER)
        self.check_responses([self.send(7)], 500)
        self.check_work(7, 1)


class Express(Deposits, ExpressCase):
    leaves_queue = True


class FastApi(Deposits, FastApiCase):
    pass


class Django(Deposits, DjangoCase):
    pass


class Go(Deposits, GoCase):
    pass


class DjangoWithoutThreads(DjangoCase):
    workers = ["--workers", 2]

    def test_retries_that_occupy_every_worker_do_not_outwait_it(self):
        with self.working() as (number, _):
            self.kill_worker()
        calls = self.queue(number, 2, replicas=[1])
        began = time.monotonic()
        self.check_responses([self.send(next(self.numbers))])
        self.assertLess(time.monotonic() - began, WAIT)
        self.check_responses(calls)
        self.check_work(number, len(calls))


class TokenRefresh(GoCase):
    method, path, key, works_once = "GET", "/token/%d", b"oauth/%d", True
    files = {"refresh.go": example("token_refresh.go"), "oauth.go": (HERE / "programs/oauth.go").read_text()}
    schema = "CREATE TABLE tokens AS SELECT id, 'old' AS access, id::text AS refresh, now() AS expires FROM account"

    def test_faults(self):
        self.check_faults()


class CacheStampede(ExpressCase):
    method, path, key, works_once = "GET", "/reports/%d", b"reports/%d", True
    routes = example("cache_stampede.mjs")
    schema = "CREATE TABLE cache (key text PRIMARY KEY, value text)"

    def test_faults(self):
        self.check_responses([self.send(7)])
        self.check_faults()
        with self.send(7).getresponse() as response:  # A cached report needs no server.
            self.assertEqual(response.read(), b'"report 7"')


class Webhook(FastApiCase):
    path, key, works_once = "/webhook?number=%d", b"events/%d", True
    module = "webhook"
    schema = re.search("CREATE TABLE .*", example("webhook.py"))[0]

    def test_faults(self):
        self.check_faults()

    def test_a_failed_delivery_is_repeated(self):
        self.database.query("ALTER TABLE account ADD CONSTRAINT broken CHECK (false) NOT VALID")
        self.check_responses([self.send(7)], 500)
        self.database.query("ALTER TABLE account DROP CONSTRAINT broken")
        for replica in (0, 1):
            self.check_responses([self.send(7, replica)])
        self.check_work(7, 1)
