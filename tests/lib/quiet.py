"""Runs the unittests of a folder in this process. Quiet when green."""

import io
import unittest


class Result(unittest.TextTestResult):
    passed = 0

    def addSuccess(self, test):
        super().addSuccess(test)
        self.passed += 1


def discover(folder, names):
    loader = unittest.TestLoader()
    loader.testNamePatterns = ["*%s*" % name for name in names] or None
    return loader.discover(folder, top_level_dir=folder)


def run(folder, names):
    """All tests there, or those whose id contains one of the names. Prints what failed, and `N passed, N failed` last.
    Returns the exit status."""
    return run_suite(discover(folder, names))


def run_suite(suite):
    result = unittest.TextTestRunner(io.StringIO(), resultclass=Result).run(suite)
    bad = len(result.failures) + len(result.errors) + len(result.unexpectedSuccesses)
    for name, trace in result.failures + result.errors:
        print("FAILED %s\n%s" % (name, trace))
    for name in result.unexpectedSuccesses:
        print("FAILED %s: it was expected to fail" % name)
    for name, why in result.skipped:
        print("skipped %s: %s" % (name.id(), why))
    print("%d passed, %d failed" % (result.passed, bad))
    return 0 if result.testsRun and not bad else 1
