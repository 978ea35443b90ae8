"""Adapts pytest to the unittest suites. A test class can set these attributes:

    seconds = N     the time limit of each of its tests
    spread = True   each test gets its own setUpClass, and with -n the tests run side by side; otherwise they share a process
    first = True    its tests take long, so they start before the others
    alone = True    with -n, no other test runs at the same time

With LOQUET_ADDRESS=HOST:PORT[,HOST:PORT...], the tests that need a server of their own are deselected: see lqcase.py.
"""

import contextlib
import fcntl
import os
import re
import resource
import signal
import termios
import unittest

import pytest
from _pytest import runner

from tests.support import lqcase, lqleftovers, lqports, lqprograms, lqserver
from tests.support.lqseed import SEED

MAX_LOGS = 6
notes = []


def attribute(item, name):
    return getattr(item.cls, name, None)


# ---- Start and end


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config):
    if getattr(config.option, "numprocesses", None) and config.option.dist == "no":
        config.option.dist = "loadgroup"
    if hasattr(config, "workerinput"):
        config.option.loadgroup = True


def pytest_configure(config):
    lqleftovers.mark_descendants(is_worker=hasattr(config, "workerinput"))
    for variable in ("LOQUETD", "LOQUET"):  # for the scripts that tests run
        os.environ[variable] = lqprograms.path_of(variable)
    os.environ["LOQUET_CONFIG"] = os.devnull  # The user's settings may name a real cluster. With LQ_TLS, the TLS files are our own.
    for name in ("ENDPOINTS", "ADMIN", "NAME", "TLS", *(() if os.environ.get("LQ_TLS") else ("TLS_CA", "TLS_CERT", "TLS_KEY"))):
        os.environ.pop(f"LOQUET_{name}", None)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_IGN:  # by nohup or "&". Children would inherit that, but not a handler.
            signal.signal(number, lambda *unused: None)
    # Give up the controlling terminal, so that `loquet run` behaves the same way here as in CI. Ctrl-C still arrives.
    if os.getsid(0) != os.getpid():
        with contextlib.suppress(OSError), open("/dev/tty", "rb") as terminal:
            fcntl.ioctl(terminal, termios.TIOCNOTTY)


def pytest_unconfigure():
    lqleftovers.kill()


@pytest.fixture(scope="class", autouse=True)
def clean_process():
    """A class leaves nothing to the next one in its process."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    yield
    lqleftovers.kill()
    lqserver.started.clear()
    lqports.release_ports()
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


# ---- Selection and order


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    # pytest itself accepts `-k "right or misspeled"`.
    for word in sorted(set(re.findall(r"[^\s()]+", config.option.keyword)) - {"and", "or", "not"}):
        if not any(word.lower() in item.nodeid.lower() for item in items):
            config.hook.pytest_collectreport(report=pytest.CollectReport(f"-k {word}", "failed", f"no test matches '{word}'", []))
    if lqcase.ADDRESSES:
        config.hook.pytest_deselected(items=[item for item in items if lqcase.needs_own_server(item.cls, item.function)])
        items[:] = [item for item in items if not lqcase.needs_own_server(item.cls, item.function)]
    items.sort(key=lambda item: (bool(attribute(item, "alone")), not attribute(item, "first")))
    for item in items:
        if isinstance(attribute(item, "seconds"), (int, float)):
            item.add_marker(pytest.mark.timeout(item.cls.seconds))
        if not attribute(item, "spread"):
            item.add_marker(pytest.mark.xdist_group("alone" if attribute(item, "alone") else item.parent.nodeid))


class Turns:
    """Makes a test that runs alone wait for the other workers. The wait does not count toward its time limit."""

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item):
        shared_folder = os.open(os.path.dirname(item.config.option.basetemp), os.O_RDONLY)
        fcntl.flock(shared_folder, fcntl.LOCK_EX if attribute(item, "alone") else fcntl.LOCK_SH)
        yield
        fcntl.flock(shared_folder, fcntl.LOCK_UN)  # a forked child may have a copy
        os.close(shared_folder)


def pytest_sessionstart(session):
    if hasattr(session.config, "workerinput"):
        session.config.pluginmanager.register(Turns())


def pytest_runtest_protocol(item, nextitem):
    if attribute(item, "spread") and nextitem is not None and nextitem.parent is item.parent:
        return runner.pytest_runtest_protocol(item, nextitem=item.getparent(pytest.Module))  # tears the class down


# ---- Reports


@contextlib.contextmanager
def sub_test(case, msg="", **parameters):
    """The first subtest that fails ends its test, in every version of pytest, and is named in the report."""
    try:
        yield
    except Exception as error:
        error.add_note(f"in subtest {msg!r} {parameters or ''}")
        raise


unittest.TestCase.subTest = sub_test


@pytest.fixture(autouse=True)
def forget_servers():
    """A failure shows the logs of the servers that its test or its class has started."""
    of_class = len(lqserver.started)
    yield
    del lqserver.started[of_class:]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    item.user_properties += [("note", text) for text in lqcase.notes]
    lqcase.notes.clear()
    report = (yield).get_result()
    if not report.failed:
        return
    if call.excinfo and call.excinfo.errisinstance(lqprograms.NotBuilt):
        report.longrepr = item.session.shouldfail = str(call.excinfo.value)
        return
    text = "".join(server.story(30) for server in lqserver.started[-MAX_LOGS:]) + f"\nLQ_SEED={SEED}"
    if hasattr(report.longrepr, "addsection"):  # unlike report.sections, this also reaches the JUnit report
        report.longrepr.addsection("server logs and seed", text)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_logreport(report):
    if hasattr(report, "node"):  # from a worker, which has appended the test's group to its name
        report.nodeid = report.nodeid.partition("@")[0]
    if report.when == "teardown":
        notes.extend(text for name, text in report.user_properties if name == "note")


def pytest_terminal_summary(terminalreporter):
    for text in notes:
        terminalreporter.line(f"note: {text}")
