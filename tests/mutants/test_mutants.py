"""Tests mutants.py on a small source tree."""

import os

import pytest

from tests.mutants import mutants

SOURCE = "if (a) {\n    f();\n}\nf();\n"
HEADING = "mutant 7 SKIP: skips a call\n"
SKIP = HEADING + "in lib/a.c\n- (a)\n+ (a && !MUTANT)\n"


def apply(root, **groups):
    files = {"lib/a.c": SOURCE, "lib/b.c": SOURCE, "lib/a.h": SOURCE}
    files.update({f"tests/mutants/{group}/area.txt": text for group, text in groups.items()})
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)
    return mutants.apply(root, root / "out")


def test_replacements_change_a_copy_in_the_order_of_their_numbers(tmp_path):
    hook = "# A comment.\n\nhook LOG: logs\nin lib/a.c\n=     f();\n+     log();\n= }\n"
    assert apply(tmp_path, sim=SKIP + "mutant 3 EXIT: exits\nin lib/a.c\n+ if (MUTANT) exit();\n= if (a)\n" + hook) == ["lib/a.c"]
    copy = (tmp_path / "out/lib/a.c").read_text()
    assert copy == "if (LQ_PLANTED(3)) exit();\nif (a && !LQ_PLANTED(7)) {\n    f();\n    log();\n}\nf();\n"
    assert (tmp_path / "lib/a.c").read_text() == SOURCE


def test_only_changed_copies_are_written(tmp_path):
    copies = [tmp_path / "out" / path for path in apply(tmp_path, sim=SKIP, client=SKIP.replace("a.c", "b.c"))]
    for copy in copies:
        os.utime(copy, (0, 0))
    apply(tmp_path, sim=SKIP.replace("&& !", "|| "))
    assert [copy.name for copy in copies if copy.stat().st_mtime > 0] == ["a.c"]


@pytest.mark.parametrize("groups, message", [
    ({"sim": SKIP.replace("- (a)", "- (b)")}, "area.txt:1: mutant 7 SKIP: this text occurs 0 times in lib/a.c"),
    ({"sim": SKIP.replace("- (a)", "- f()")}, "area.txt:1: mutant 7 SKIP: this text occurs 2 times in lib/a.c"),
    ({"sim": SKIP.replace("- (a)\n", "")}, "must occur once"),
    ({"sim": HEADING}, "area.txt:1: mutant 7 SKIP: has no replacement"),
    ({"sim": SKIP.replace("MUTANT", "b")}, "does not test MUTANT"),
    ({"sim": SKIP.replace("a.c", "gone.c")}, "lib/gone.c is not a .c file"),
    ({"sim": SKIP.replace("a.c", "a.h")}, "lib/a.h is not a .c file"),
    ({"sim": SKIP.replace("lib/", "lib/../lib/")}, "is not a .c file"),
    ({"sim": SKIP, "server": SKIP}, "has the same number as SKIP"),
    ({"other": SKIP}, "must be in one of the folders"),
    ({"sim": SKIP + "mutant 8 NO_DESCRIPTION\n"}, "area.txt:5: unexpected line"),
    ({"sim": SKIP + "mutant 8 NO_FILE: names no file\n+ MUTANT\n"}, "area.txt:6: unexpected line"),
])
def test_a_faulty_mutant_is_refused(tmp_path, groups, message):
    with pytest.raises(mutants.MutantError, match=message):
        apply(tmp_path, **groups)
    assert not (tmp_path / "out").exists()
