"""Tests that a rerun gets the same seed, and another commit or version a different one."""

import os
import shutil
import subprocess

from tests.support.runner.main import ROOT

COMMIT = "git init -q && git -c user.name=test -c user.email=test@example.org commit -q --allow-empty -m test"


def test_the_default_seed(tmp_path):
    tree = tmp_path / "source tree"
    (tree / "tests/support").mkdir(parents=True)
    for name in ("CMakeLists.txt", "tests/support/seed.sh"):
        shutil.copy(ROOT / name, tree / name)

    def seed_after(command):
        script = f"{command}; tests/support/seed.sh; cd tests; support/seed.sh printenv LQ_SEED"
        printed, exported = subprocess.check_output(["sh", "-ec", script], cwd=tree, env={"PATH": os.environ["PATH"]}).split()
        assert printed == exported
        return int(printed)

    first = seed_after("true")
    assert seed_after(f"(cd .. && {COMMIT})") == first, "the commit of an enclosing repository was used"
    assert len({first, *map(seed_after, ["sed -i 's/loquet VERSION /&9/' CMakeLists.txt", COMMIT, COMMIT])}) == 4
    assert seed_after("export LQ_SEED=42") == 42
