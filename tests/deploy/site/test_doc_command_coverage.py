"""Checks that every command block in the documentation has a test, and that untested commands refer to programs and
options that exist."""

import functools
import importlib
import inspect
import re
import sys
import unittest

from markdown_it import MarkdownIt

from tests.deploy.site.lqshell import LOQUET, LOQUETD, run
from tests.static import manual_lookups
from tests.support import lqmanual
from tests.support.lqmanual import ROOT

# Pages whose tests run every block.
ELSEWHERE = {
    "docs/programs/go.md": "client/go/doc_examples_test.go",
    "docs/programs/java.md": "client/java/check.sh",
    "docs/programs/node.md": "client/node/test/package.test.js",
    "docs/reference/commands.md": "tests/clients/cli/test_help.py",
}
# The tests in these folders of tests/deploy mark their sections with @covers. Any other test runs the sections that it looks up.
MARKING = ("site", "containers", "helm")
# The commands on these pages take hours, and some of them run this test.
NOT_RUN = ("docs/internals/benchmarks.md", "tests/bench/RESULTS.md", "docs/internals/testing.md",
           "tests/support/judge/README.md", "tests/sim/README.md")
OPTION = re.compile(r"(?<![\w-])--[a-z][\w-]*")


@functools.cache
def covered():
    places, marking = set(), tuple(f"tests/deploy/{folder}/" for folder in MARKING)
    for place, function, (page, *words) in manual_lookups.lookups():
        if not place.startswith(marking) and function not in (lqmanual.span, lqmanual.rows):
            places.update((page, heading) for heading in (words[:1] if function is lqmanual.block else words))
    for path in (path for folder in MARKING for path in ROOT.glob(f"tests/deploy/{folder}/test_*.py")):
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
        blocks = [block for page in lqmanual.pages() for block in lqmanual.all_blocks(page)]
        self.assertFalse(uncovered(blocks), "no test runs these: see deploy/site/README.md")

    def test_a_new_block_is_noticed(self):
        for text in ("    loquet ping", "```sh\nx = 1\n```", "1. Then\n\n       frob it", "    # why\n    A=1 make", "    $ ls\n    a"):
            self.assertEqual(len(uncovered(lqmanual.parse("README.md", f"# New\n\n{text}\n")[-1].blocks)), 1, text)

    def test_the_blocks_are_those_that_the_site_shows(self):
        for page in lqmanual.pages():
            tokens = MarkdownIt().enable("table").parse((ROOT / page).read_text())
            shown = [token.content for token in tokens if token.type in ("fence", "code_block")]
            self.assertEqual([block.text for block in lqmanual.all_blocks(page)], shown, page)

    def test_the_tests_elsewhere_read_their_pages(self):
        for page, test in ELSEWHERE.items():
            self.assertTrue(page.removeprefix("docs/") in (ROOT / test).read_text(), f"{test} does not name {page}")

    def test_commands_within_sentences_have_their_options(self):
        for page in lqmanual.pages():
            for span in lqmanual.all_spans(page):
                if match := re.match(r"loquetd |loquet (?!completion)([a-z][a-z-]+)", span):
                    with self.subTest(page=page, command=span):
                        known = OPTION.findall(help_of(LOQUET, match[1]) if match[1] else help_of(LOQUETD))
                        self.assertFalse(set(OPTION.findall(span.partition(" -- ")[0])) - set(known))

    def test_what_is_not_run_names_programs_and_options_that_exist(self):
        blocks = [block for page in NOT_RUN for block in lqmanual.all_blocks(page) if block.has_commands]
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
