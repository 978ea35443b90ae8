"""Tests how recipes are found. tests/deploy/site/test_doc_command_coverage.py compares the parser with the site's."""

import pathlib

import pytest

from tests.static import manual_lookups, tree
from tests.support import lqmanual

PAGE = """# Top

```sh
# no heading

one
```

## The `run` command

Add `--wait
5s`, or ``a ` b``.

1. An item
    that continues.

       in a list

### Below

    first

    still first

| Code | Meaning |
| --- | --- |
| 0 | `a \\| b` |

```text
output
```
"""


@pytest.fixture(autouse=True)
def page(monkeypatch):
    monkeypatch.setattr(lqmanual, "all_sections", lambda name: lqmanual.parse(name, PAGE))


def test_a_section_ends_at_the_next_heading():
    found = [lqmanual.recipes("a.md", heading) for heading in ("Top", "The run command", "Below")]
    assert found == [["# no heading\n\none\n"], ["in a list\n"], ["first\n\nstill first\n"]]


def test_spans_and_rows():
    page = "a.md"  # not a constant, which the static check would look for
    assert lqmanual.section(page, "The run command").spans == ["--wait 5s", "a ` b"]
    assert lqmanual.rows(page, "Below") == [["0", "`a | b`"]]


@pytest.mark.parametrize("function, arguments", [
    (lqmanual.section, ["no heading"]), (lqmanual.block, ["Below"]), (lqmanual.block, ["Top", "first"]), (lqmanual.span, ["Top", "--wait"]),
    (lqmanual.commands_under, [""]), (lqmanual.recipes, [""])])
def test_what_is_missing_or_ambiguous_is_an_error(function, arguments):
    with pytest.raises(lqmanual.NotInManual, match="a.md"):
        function("a.md", *arguments)


def test_the_static_check_names_the_test_that_needs_a_heading(monkeypatch, tmp_path):
    (tmp_path / "base.py").write_text('OTHER, PAGE = 1, "a.md"')
    (tmp_path / "test.py").write_text('from base import PAGE\nlqmanual.block(PAGE, "Top")\nrecipes(PAGE, "Gone")\nrows(PAGE, variable)')
    monkeypatch.setattr(tree, "ROOT", tmp_path)
    monkeypatch.setattr(tree, "files", lambda: [pathlib.PurePath("test.py")])
    assert list(manual_lookups.faults()) == ['a.md must have one heading "Gone", but has 0: restore it, or change test.py:3']
