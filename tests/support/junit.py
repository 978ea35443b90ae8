"""Writes a JUnit report for a test program that pytest does not run. tests/run.sh reads it from $LQ_REPORTS."""

import collections
import os
import re
import tempfile
from xml.etree import ElementTree

NOT_IN_XML = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd]")


class Report:
    """Collects outcomes, and prints at once each that is not a plain pass."""

    def __init__(self, name):
        self.suite = ElementTree.Element("testsuite", name=name)
        self.counts = collections.Counter()

    def add(self, name, faults=()):
        """Records a test, which has failed if `faults` has any lines."""
        if faults:
            self._add(name, "FAILED", "failure", "\n    ".join(map(str, faults)))
        else:
            self._add(name, "passed")

    def skip(self, name, reason):
        self._add(name, "skipped", "skipped", reason)

    def retry(self, name, reason):
        """Records a test that passed only on a later attempt."""
        self._add(name, "retried", "flakyFailure", reason)

    def _add(self, name, word, tag=None, text=""):
        self.counts[word.lower()] += 1
        case = ElementTree.SubElement(self.suite, "testcase", name=NOT_IN_XML.sub("?", str(name)))
        if tag:
            print(f"{word} {name}: {text}", flush=True)
            text = NOT_IN_XML.sub("?", str(text))
            ElementTree.SubElement(case, tag, message=text.partition("\n")[0]).text = text

    def close(self):
        """Writes the report, prints the totals and returns the exit status."""
        if folder := os.environ.get("LQ_REPORTS"):
            with tempfile.NamedTemporaryFile(dir=folder, prefix=self.suite.get("name") + "-", suffix=".xml", delete=False) as file:
                ElementTree.ElementTree(self.suite).write(file, encoding="utf-8")
        others = "".join(f", {self.counts[word]} {word}" for word in ("skipped", "retried") if self.counts[word])
        print(f"{self.counts['passed']} passed, {self.counts['failed']} failed{others}")
        return 0 if self.counts["passed"] and not self.counts["failed"] else 1
