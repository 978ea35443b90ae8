"""Checks that docs/reference/ has exactly what deploy/site/reference.py writes."""

import pathlib
import subprocess
import tempfile
import unittest

from tests.deploy.site.doc_blocks import ROOT


def pages_in(folder):
    return {path.name: path.read_text(encoding="utf-8") for path in folder.iterdir()}


class GeneratedPages(unittest.TestCase):
    def test_no_page_is_stale(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([ROOT / "deploy/site/reference.py", "--into", folder], check=True)
            fresh, checked_in = pages_in(pathlib.Path(folder)), pages_in(ROOT / "docs/reference")
        stale = sorted(name for name in fresh.keys() | checked_in.keys() if fresh.get(name) != checked_in.get(name))
        self.assertFalse(stale, "run deploy/site/reference.py, and commit docs/reference/")
