"""Runs measure.py on a tiny scale, with an etcd and a NATS that cannot start. LOQUETD, LOQUET and LQ_BENCH name the programs."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from tests.bench import lqbench, measure
from tests.support import lqprograms

TINY = ("--rounds", 1, "--time-factor", 0.1, "--size-factor", 0.005, "--client", "python",
        "--without", "zookeeper", "--etcd", "false", "--nats", "false")  # fmt: skip


def run(*options):
    command = [sys.executable, "-B", "-m", "tests.bench.measure", *map(str, options)]
    return subprocess.run(command, cwd=lqbench.ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240)


def own_baseline(root):
    """Lays out this build as if it were the previous release, and returns its server."""
    (root / "baseline/bin").mkdir(parents=True)
    (root / "baseline/source").symlink_to(lqbench.ROOT)
    for name in ("loquet", "loquetd"):
        (root / "baseline/bin" / name).symlink_to(os.path.abspath(lqprograms.find(name.upper())))
    return root / "baseline/bin/loquetd"


class Measure(unittest.TestCase):
    alone = True
    seconds = 400

    def test_every_section_of_the_page(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("docs/internals", "docs/operate", "data", "tests/bench"):
            (root / folder).mkdir(parents=True)
        pages, readme, out = set(measure.PAGES.values()) - {None}, root / "README.md", root / "out"
        for page in pages:
            names = (name for name in measure.PAGES if measure.PAGES[name] == page)
            (root / page).write_text("".join("<!-- measured: %s -->\nold\n<!-- end -->\n" % name for name in names))
        readme.write_text("<!-- measured: summary -->\nold\n<!-- end -->\n<!-- measured: libraries -->\n<!-- end -->\n")
        options = (*TINY, "--baseline", own_baseline(root), "--out", out, "--dir", root / "data", "--write-docs", root)

        done = run(*options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(done.stderr, "")
        self.assertEqual(os.listdir(root / "data"), [], "server data was left behind")
        text = "".join((root / page).read_text() for page in pages)
        self.assertNotIn("\nold\n", text + readme.read_text())
        self.assertRegex(readme.read_text(), r"\| 64 connections \| [\d,]+ \| failed \|  \| failed \|")
        self.assertRegex(readme.read_text(), r" 2 ms round trip between nodes \| [\d,]+ \| failed \|")
        self.assertRegex(text, r"\| 1 client, follower (\| [\d.]+ / failed ){3}\|\n")
        self.assertRegex(text, r"\| Python \| [\d,.]+ / [\d,.]+ \|  \| [\d,.]+ / [\d,.]+ \| \d+ \| 1 / 1 \|")
        self.assertRegex(readme.read_text(), r"\nMeasured with .*Loquet \d+\.\d+\.\d+ on \d+ cores of \w")
        self.assertRegex(done.stdout, r"(\| [\d.]+, (64 connections|pipelined)[, \w]* \| \d+\.\d\d \| too few rounds \| \d+\.\d\d \|\n){4}")
        self.assertRegex(text, r"\| Python \| \d+ / \d+ \| [\d.]+ / [\d.]+ \| [\d.]+ / [\d.]+ \|\n")
        self.assertRegex(text, r"\| Loquet (\| [\d,.]+ / [\d,.]+ ){2}\|\n\| etcd \| failed \| failed \|\n")
        self.assertRegex(text, r"\| 2 s, Loquet (\| [\d,.]+ ){3}\| \d+ \+ \d+ \|\n")
        self.assertRegex(done.stdout, r"\| Python, 64: lock with a wait (\| [\d.]+ / [\d.]+ ){2}\|")
        self.assertRegex(text, r"(\| `loquet (runs|show)[^|]* (\| [\d,.]+ ){3}\|\n){5}")

        before = {path.name: path.read_text() for path in out.iterdir()}
        self.assertEqual(run(*options, "--only", "standalone").stderr, "")
        self.assertEqual([name for name, text in before.items() if (out / name).read_text() != text], ["standalone.json"])

        self.assertEqual(run(*options, "--only", "release", "--without", "baseline").returncode, 0)

    def test_calls_in_every_language(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        done = run("--only", "calls", "--rounds", 1, "--time-factor", 0.01, "--size-factor", 0.005, "--baseline", own_baseline(root),
                   "--without", "twin", "--out", root / "out")  # fmt: skip
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        compared = r"\| [\d,.]+: \*\*[\d.]+×\*\* \([\d.–]+\) "
        for sides, ending, rows in ((2, r"\| [Rr]ed", 46), (2, r"\| ShedLock", 4), (1, r"\| [Rr]ed", 5), (0, r"(?:\|  ){3}\|", 8)):
            found = re.findall(r"\| (?:1|64) (?:\| [\d,.]+ ){2}(?:\| [\d.]+× )?(?:%s){%d}%s" % (compared, sides, ending), done.stdout)
            self.assertEqual(len(found), rows, done.stdout)
        self.assertEqual(len(re.findall(r"\d: [\w ]+ over \d", done.stdout)), 75, done.stdout)
        self.assertRegex(done.stdout, r"\| Node.js, 4000: lock at a fixed rate (\| [\d.]+ ){3}\|")
        self.assertEqual(len(re.findall(r"\d: [\w ]+ over durable Redis", done.stdout)), 8, done.stdout)

    def test_a_lock_without_a_value_meets_its_memory_goal(self):
        """This runs at full scale, because memory does not depend on the machine's load."""
        done = run("--only", "values", "--out", self.enterContext(tempfile.TemporaryDirectory()))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"\nmet +bytes per lock without a value")
