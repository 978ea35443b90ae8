#!/usr/bin/python3
"""Builds the documentation site with mkdocs from docs/ and the public C headers."""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
from pathlib import Path

sys.dont_write_bytecode = True
try:
    import c_api_reference
    import site_pages
except ImportError as missing:
    sys.exit(f"site: {missing}: run deploy/install-deps.sh site")

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# This file marks a directory as output of this script, which makes it safe to replace.
MARK = ".loquet-site"
# The sources of the pages that the search covers. Decision records, tests and source files would outrank the guides.
SEARCHED = re.compile(r"README\.md|docs/(?!internals/decisions/).*\.md|deploy/.*\.md|client/c/include/.*\.h")


def collect() -> site_pages.Site:
    site = site_pages.Site(ROOT)
    for path in (ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md")), HERE / "README.md"):
        site.include(path)
    for header in sorted(ROOT.glob("client/c/include/*.h")):
        site.include(header, c_api_reference.page(header.name, header.read_text(encoding="utf-8")))
    return site


def narrow_search(searched: list[str], path: Path) -> None:
    """Edits the finished index, because the theme in Debian 12 ignores `search: {exclude: true}` in a page's front matter."""
    kept = {name.removesuffix(".md") + ".html" for name in searched}
    index = json.loads(path.read_text(encoding="utf-8"))
    index["docs"] = [entry for entry in index["docs"] if urllib.parse.unquote(entry["location"].partition("#")[0]) in kept]
    path.write_text(json.dumps(index), encoding="utf-8")


def build(work: Path) -> Path:
    site = collect()
    menu = re.findall(r"(\S+\.md)$", (HERE / "mkdocs.yml").read_text(encoding="utf-8"), re.M)
    if problems := site.problems(menu):
        sys.exit("\n".join(f"site: {problem}" for problem in problems))
    site.write(work / "pages")
    shutil.copy(HERE / "site.css", work / "pages")
    searched = [name for name, page in site.pages.items() if SEARCHED.fullmatch(page.origin)]
    settings = {"docs_dir": "pages", "hooks": [str(HERE / "raw_html.py")], "extra": {"searched": searched}}
    (work / "mkdocs.yml").write_text(json.dumps({"INHERIT": str(HERE / "mkdocs.yml"), **settings}))
    # Do not pass --quiet, because it would hide warnings from strict mode.
    subprocess.run([sys.executable, "-B", "-m", "mkdocs", "build"], cwd=work, check=True, capture_output=True, text=True)
    narrow_search(searched, work / "site/search/search_index.json")
    (work / "site" / MARK).touch()
    return work / "site"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    default = Path(os.environ.get("LQ_BUILD") or ROOT / "build") / "site"
    parser.add_argument("folder", nargs="?", type=Path, default=default, help="output directory (default: build/site)")
    folder = parser.parse_args().folder.resolve()
    if folder.exists() and any(folder.iterdir()) and not (folder / MARK).exists():
        sys.exit(f"site: {folder} contains other files: choose a new or empty directory")
    with tempfile.TemporaryDirectory() as work:
        built = build(Path(work))
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(built, folder, dirs_exist_ok=True)
    print(f"The site is in {folder}")


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as failed:
        sys.exit(f"{failed.stderr}{failed.stdout}site: the build failed. If a dependency is missing, run deploy/install-deps.sh build site")
    except (OSError, ValueError) as problem:
        sys.exit(f"site: {problem}")
