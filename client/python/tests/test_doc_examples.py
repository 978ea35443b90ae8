"""Tests the installed package and every example in docs/programs/python.md and in the folder examples."""

import importlib.metadata
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import loquet
from doc_examples import DOCUMENTED
from support import TIMEOUT, Case
from tests.support.lqmanual import ROOT, all_blocks, block

EXAMPLES = DOCUMENTED | {path.stem: path.read_text() for path in ROOT.glob("client/python/examples/*.py")}
EXAMPLES["unit_test"] += "test_held_and_lost()"
# The manual describes these features without code.
EXAMPLES["max_hold"] = """
import loquet

client = loquet.Client()
with client.lock("sync", max_hold=600):
    print("syncing")
"""
EXAMPLES["check_and_adopt"] = """
import loquet

client = loquet.Client()
with client.lock("printer") as lock:
    print(bool(client.check("printer", lock.token)))
print(bool(client.check("printer", lock.token)))
with client.adopt("handover", client.lock("handover", renew=False).token) as lock:
    print(lock.held)
"""
EXAMPLES["pool"] = """
import loquet

with loquet.Client().lock("devices", pool=["gpu0", "gpu1", "gpu2", "gpu3"], count=2, wait=60) as lock:
    print(*lock.items, *lock.slots)
"""
EXAMPLES["generator"] = """
import asyncio
import loquet
async def batches(client):
    async with client.lock("import") as lock:
        for batch in range(3):
            lock.check()
            yield batch
async def main():
    async with loquet.AsyncClient() as client:
        print(*[batch async for batch in batches(client)])
asyncio.run(main())
"""
# tests/clients/apps/test_schedulers*.py run these.
SCHEDULERS = [block("docs/programs/python.md", heading).text for heading in ("APScheduler", "An interval timer", "Celery")]
OUTPUTS = {"take_a_lock": r"working with token \d+", "exports": r"exporting orders with token \d+",
           "errors": r"'deploy' is held by .*", "asyncio": r"worked with token \d+\ncleaned up",
           "gpus": "training on gpu0,gpu1\nstill held", "try_lock": "cleaning up", "loss": r"(importing batch \d\n){3}",
           "max_hold": "syncing", "generator": "0 1 2", "unit_test": "", "check_and_adopt": "True\nFalse\nTrue", "pool": "gpu0 gpu1 0 1",
           "fake_server": "held: False", "several_keys": r"tokens: \{'accounts/a': \d+, 'accounts/b': \d+\}"}


def python_in(page):
    return [each.text for each in all_blocks(page) if each.language == "python"]


class Page(Case):
    def test_package(self):
        self.assertIn(f"project(loquet VERSION {importlib.metadata.version('loquet')} ", (ROOT / "CMakeLists.txt").read_text())
        self.assertIsNone(importlib.metadata.requires("loquet"))
        self.assertTrue(Path(loquet.__file__).with_name("py.typed").exists())

    def test_install(self):
        """Runs the documented install command offline, with the system's setuptools.

        For pip, PIP_NO_BUILD_ISOLATION=0 disables build isolation.
        """
        command = block("docs/programs/python.md", "Install", "pip install ./").text
        shutil.copytree(ROOT / "client/python", self.folder / "client/python")
        offline = {"PATH": os.defpath, "PIP_NO_INDEX": "1", "PIP_NO_BUILD_ISOLATION": "0", "PIP_NO_CACHE_DIR": "1", "PIP_TARGET": "to"}
        done = subprocess.run(command, shell=True, cwd=self.folder, env=offline, capture_output=True, text=True)
        self.assertTrue((self.folder / "to/loquet/py.typed").exists(), done.stderr)

    def test_short_examples(self):
        self.assertEqual(set(EXAMPLES), {*OUTPUTS, "worker", "leader", "follower", "test_exports"})
        self.assertCountEqual(python_in("docs/programs/python.md"), [*DOCUMENTED.values(), *SCHEDULERS])
        self.assertEqual(python_in("client/python/README.md"), [EXAMPLES["take_a_lock"]])
        for title, output in OUTPUTS.items():
            with self.subTest(title):
                self.assertRegex(self.finish(self.start(EXAMPLES[title])), f"^{output}$")

    def test_a_decorated_function_runs_on_each_tests_fake_server(self):
        (self.folder / "exports.py").write_text(EXAMPLES["exports"])
        program = self.start(EXAMPLES["test_exports"] + "test_export_waits_for_its_table()\n" * 2)
        self.assertEqual(self.finish(program), "exporting orders with token 3\n" * 2)

    def test_workers_do_each_job_once(self):
        (self.folder / "jobs").mkdir()
        for number in range(60):
            (self.folder / f"jobs/{number}.todo").write_text("text")
        self.other.lock("jobs/0")
        workers = [self.start(EXAMPLES["worker"]) for _ in range(3)]
        self.assertCountEqual("".join(map(self.finish, workers)).splitlines(), [f"did {number}" for number in range(1, 60)])

    def test_canceling_a_wait(self):
        for title, key in {"take_a_lock": "orders", "asyncio": "orders", "gpus": "gpus", "several_keys": "accounts/a",
                           "leader": "scheduler"}.items():
            with self.subTest(title), self.other.lock(key):
                program = self.start(EXAMPLES[title])
                self.await_waiters(key, 1)
                program.send_signal(signal.SIGTERM if title == "leader" else signal.SIGINT)
                self.assertEqual(program.communicate(timeout=TIMEOUT)[0], b"")
                self.await_waiters(key, 0)

    def test_ctrl_c_releases_after_the_work_has_stopped(self):
        for title, sleep in {"take_a_lock": "lock.lost.wait", "asyncio": "await asyncio.sleep"}.items():
            work = rf"\1try: print('working'); {sleep}(60)\n\1finally: print('stopping'); input()"
            program = self.start(re.sub(r'( +)print\("work.*', work, EXAMPLES[title]))
            self.assertEqual(self.line(program), "working")
            program.send_signal(signal.SIGINT)
            self.assertEqual(self.line(program), "stopping")
            self.assertIsNone(self.other.try_lock("orders"))
            program.communicate(b"\n", TIMEOUT)
            self.other.lock("orders").release()

    def test_a_stopped_worker_leaves_its_job_to_another(self):
        """Only Ctrl-C leaves the block. After SIGTERM, the lease must expire."""
        job = self.folder / "jobs/slow.todo"
        job.parent.mkdir()
        job.touch()
        for number in (signal.SIGINT, signal.SIGTERM):
            worker = self.start(EXAMPLES["worker"].replace("result = ", "print('working'); lock.lost.wait(60); result = "))
            self.assertEqual(self.line(worker), "working")
            worker.send_signal(number)
            self.assertEqual(worker.wait(TIMEOUT), -number)
            self.assertEqual(list(job.parent.iterdir()), [job])
            self.assertEqual(self.other.who("jobs/slow") is None, number == signal.SIGINT)

    def test_election(self):
        follower = self.start(EXAMPLES["follower"])
        self.assertEqual(self.line(follower), "no leader")
        first = self.start(EXAMPLES["leader"])
        token = int(self.line(first).split()[-1])
        self.assertEqual(self.line(follower), "the leader is at 'app-1.example:8080'")
        second = self.start(EXAMPLES["leader"])
        self.await_waiters("scheduler", 1)
        first.terminate()
        self.finish(first)
        self.assertEqual(self.other.who("scheduler").waiters, 0)
        next_token = int(self.line(second).split()[-1])
        self.assertGreater(next_token, token)
        self.force_release("scheduler", next_token)
        self.assertEqual(self.line(second), "no longer leading")
        self.assertGreater(int(self.line(second).split()[-1]), next_token)
