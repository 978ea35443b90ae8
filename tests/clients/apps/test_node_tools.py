"""The installed Node.js package under a test runner with fake timers, with tracing, and in a bundle."""

import json
import os

from tests.clients.apps.appcase import MODULES, AppCase, in_turn


class Jest(AppCase):
    def jest(self, file, config, **variables):
        (self.folder / "package.json").write_text("{}")
        config = {"transform": {}, "watchman": False, "cache": False, "testMatch": [f"<rootDir>/{file}"], **config}
        return self.start("node", MODULES / "jest/bin/jest.js", "--runInBand", "--config", json.dumps(config), **variables)

    def run_jobs(self, *configs):
        runs, pipes = [], []
        for number, config in enumerate(configs):
            keys = self.folder / f"keys{number}"
            os.mkfifo(keys)
            pipes.append(self.enterContext(open(os.open(keys, os.O_RDWR), "w")))  # O_RDWR does not wait for a reader.
            runs.append(self.jest("timers.test.js", config, KEYS=str(keys)))
        self.exercise(in_turn(*pipes), lambda: [(pipe.close(), self.finish(run)) for pipe, run in zip(pipes, runs)])

    def test_timers_faked_by_the_test(self):
        self.run_jobs({"testEnvironment": "jsdom"}, {})

    def test_timers_faked_before_the_client_is_loaded(self):
        self.run_jobs({"fakeTimers": {"enableGlobally": True}}, {"fakeTimers": {"enableGlobally": True}})

    def test_the_double(self):
        self.finish(self.jest("double.test.js", {}))
        self.check("5 passed, 5 total" in self.output(), "jest did not run all tests")


class Telemetry(AppCase):
    def test_opentelemetry(self):
        self.finish(self.start("node", "telemetry.mjs"))


class Esbuild(AppCase):
    def bundle(self, module_format, output):
        """Runs the bundle without any node_modules, as a serverless function would."""
        self.finish(self.start(MODULES / ".bin/esbuild", "bundled.mjs", "--bundle", "--minify", "--platform=node", "--target=node18",
                               f"--format={module_format}", f"--outfile={output}"))
        (self.folder / "node_modules").unlink()
        programs = [self.start("node", output) for _ in range(2)]
        self.exercise(in_turn(*(each.stdin for each in programs)), lambda: [self.finish(each) for each in programs])

    def test_commonjs(self):
        self.bundle("cjs", "out.cjs")

    def test_es_module(self):
        self.bundle("esm", "out.mjs")
