"""`loquet run` jobs that must keep their locks through a fault."""

import contextlib
import subprocess
import time
import unittest
import uuid
from collections.abc import Iterable, Iterator

from tests.support import lqcluster, lqprograms, lqserver

LEASE_S = 30  # the default


@contextlib.contextmanager
def running_jobs(case: unittest.TestCase, nodes: Iterable[lqcluster.Node], count: int = 3, gap_s: float = 0) -> Iterator[None]:
    """Runs default jobs for the duration of the block. They start `gap_s` apart, and so renew at different moments."""
    endpoints = ",".join("%s:%d" % node.client for node in nodes)
    command = [lqprograms.path_of("LOQUET"), "--config=/dev/null", "--endpoints", endpoints, "run", "--wait", "10"]
    with contextlib.ExitStack() as stack:
        jobs = []
        for number in range(count):
            time.sleep(gap_s if number else 0)
            job = stack.enter_context(subprocess.Popen(
                [*command, f"job-{uuid.uuid4()}", "--", "sh", "-c", "echo started; exec cat"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=lqserver.environment()))
            stack.callback(job.kill)
            assert job.stdout
            case.assertEqual(job.stdout.readline(), "started\n")
            jobs.append(job)
        yield
        for job in jobs:
            errors = job.communicate(timeout=LEASE_S)[1]
            case.assertEqual(job.returncode, 0, errors)
