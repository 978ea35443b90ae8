"""Checks that every command block in the documentation has a test, and that untested commands refer to programs and
options that exist."""

import functools
import importlib
import inspect
import re
import sys
import unittest

from tests.deploy.site import doc_blocks
from tests.deploy.site.doc_blocks import ROOT
from tests.deploy.site.lqshell import LOQUET, LOQUETD, run

# Pages whose commands are extracted and run by another test suite.
ELSEWHERE = {
    "deploy/prometheus/README.md": "tests/deploy/packages/manual.py",
    "docs/access.md": "tests/server/security/test_manual_examples.py",
    "docs/backup.md": "tests/clients/cli/test_snapshot.py",
    "docs/fencing.md": "tests/clients/fencing/test_fencing.py",
    "docs/go.md": "client/go/doc_examples_test.go",
    "docs/http-api.md": "tests/server/http/test_http_manual.py",
    "docs/install.md": "tests/deploy/packages/manual.py",
    "docs/java.md": "client/java/check.sh",
    "docs/jobs.md": "tests/clients/cli/test_job_recipes.py",
    "docs/node.md": "client/node/test/package.test.js",
    "docs/pools.md": "tests/clients/cli/test_pool_recipes.py",
    "docs/python.md": "client/python/tests/test_doc_examples.py",
    "docs/reference/commands.md": "tests/clients/cli/test_help.py",
    "docs/tls.md": "tests/server/security/test_manual_examples.py",
}
# Sections whose commands tests/clients/apps/test_install.py and tests/deploy/platforms/test_reduced_builds.py run.
INSTALL_SECTIONS = {("docs/client-library.md", "Install"), ("docs/building.md", "Build only the command line")}
# Sections whose commands tests/deploy/packages runs.
DEBIAN_SECTIONS = {("docs/disaster-recovery.md", name) for name in ("Restore a backup", "Recover from a surviving disk", "Start over")}
DEBIAN_SECTIONS |= {("docs/CHANGELOG.md", "Remove bootstrap"), ("docs/maintenance.md", "Rolling upgrade")}
DEBIAN_SECTIONS |= {("docs/disaster-recovery.md", "A single node")}
DEBIAN_SECTIONS |= {("docs/certificates.md", "Renew certificates"), ("docs/revocation.md", "Offboard a client")}
# The commands on these pages take hours, and some of them run this test.
NOT_RUN = ("docs/benchmarks.md", "tests/bench/RESULTS.md", "docs/testing.md", "tests/support/judge/README.md", "tests/sim/README.md")
OPTION = re.compile(r"(?<![\w-])--[a-z][\w-]*")


def covered():
    places = INSTALL_SECTIONS | DEBIAN_SECTIONS
    for path in (path for folder in ("site", "containers", "helm") for path in ROOT.glob(f"tests/deploy/{folder}/test_*.py")):
        for _, case in inspect.getmembers(importlib.import_module(f"tests.deploy.{path.parent.name}.{path.stem}"), inspect.isclass):
            places.update(place for member in vars(case).values() for place in getattr(member, "covers", ()))
    return places


def uncovered(blocks):
    places = covered()
    own = [block for block in blocks if block.has_commands and block.page not in (*ELSEWHERE, *NOT_RUN)]
    return [str(block) for block in own if (block.page, block.heading) not in places]


@functools.cache
def help_of(*words):
    return run(*words, "--help")


def source_of(word):
    """Returns the source file of the test program or script that `word` names, or None if it names neither."""
    if word.endswith("loquet_sim"):
        return ROOT / "tests/sim/CMakeLists.txt"
    if unit := re.fullmatch(r"build/\w+/tests/unit/(\w+)", word):  # its source is in a subfolder of tests/unit
        return next(ROOT.glob(f"tests/unit/*/{unit[1]}.c"), ROOT / word)
    if built := re.fullmatch(r"build/\w+/(tests/\S+)", word):
        return ROOT / (built[1] + ".c")
    if word.startswith("tests."):
        return ROOT / (word.replace(".", "/") + ".py")
    return ROOT / word if re.fullmatch(r"(\./)?(tests|deploy|client)/\S+", word) else None


class Coverage(unittest.TestCase):
    def test_every_block_of_commands_has_a_test(self):
        blocks = [block for page in doc_blocks.pages() for block in doc_blocks.blocks(page)]
        self.assertFalse(uncovered(blocks), "no test runs these: see deploy/site/README.md")

    def test_a_new_block_is_noticed(self):
        for text in ("    loquet ping", "```sh\nx = 1\n```", "1. Then\n\n       frob it", "    # why\n    A=1 make", "    $ ls\n    a"):
            self.assertEqual(len(uncovered(doc_blocks.blocks_of("README.md", f"# New\n\n{text}\n"))), 1, text)

    def test_no_test_covers_a_removed_block(self):
        self.assertFalse([place for place in covered() if not doc_blocks.commands_under(*place)])

    def test_the_tests_elsewhere_read_their_pages(self):
        for page, test in ELSEWHERE.items():
            self.assertTrue(page.removeprefix("docs/") in (ROOT / test).read_text(), f"{test} does not name {page}")

    def test_commands_within_sentences_have_their_options(self):
        for page in doc_blocks.pages():
            for span in doc_blocks.spans(page):
                if match := re.match(r"loquetd |loquet (?!completion)([a-z][a-z-]+)", span):
                    with self.subTest(page=page, command=span):
                        known = OPTION.findall(help_of(LOQUET, match[1]) if match[1] else help_of(LOQUETD))
                        self.assertFalse(set(OPTION.findall(span.partition(" -- ")[0])) - set(known))

    def test_what_is_not_run_names_programs_and_options_that_exist(self):
        blocks = [block for page in NOT_RUN for block in doc_blocks.blocks(page) if block.has_commands]
        for command in (command for block in blocks for command in block.commands):
            words = re.sub(r'  .*|"[^"]*"', "", command).split()
            if "cmake" not in words and (source := next(filter(None, map(source_of, words)), None)):
                with self.subTest(command):
                    self.assertTrue(source.exists())
                    if source.is_dir():  # an argument of pytest
                        continue
                    text = "".join(path.read_text() for path in source.parent.iterdir() if path.suffix in (".c", ".py", ".sh"))
                    text += help_of(sys.executable, source) if "import argparse" in source.read_text() else ""
                    self.assertFalse([name for name in OPTION.findall(" ".join(words)) if not re.search(rf'(--|"){name[2:]}\b', text)])
