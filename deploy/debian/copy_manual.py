#!/usr/bin/python3
"""Copies the manual, and every file that its links lead to, so that the links also work outside the source tree.

usage: copy_manual.py FOLDER
"""

import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CODE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`", re.M | re.S)
RELATIVE_LINK = re.compile(r"\]\((?![a-z]+:)([^)#\s]+)")


def copy(path: Path, folder: Path) -> None:
    target = folder / path.relative_to(ROOT)
    if path.is_dir():
        for file in filter(Path.is_file, path.iterdir()):
            copy(file, folder)
    elif not target.exists():
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, target)
        if path.suffix == ".md":
            for link in RELATIVE_LINK.findall(CODE.sub("", path.read_text(encoding="utf-8"))):
                copy((path.parent / link).resolve(), folder)


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    for page in (ROOT / "README.md", *ROOT.glob("docs/**/*.md")):
        copy(page, Path(sys.argv[1]))
