#!/usr/bin/python3
"""Writes the pages of docs/reference/, each from the one place that defines its subject. Pages that come from a program's
output use the build that LOQUETD belongs to, or else the first of build/release, build/dev and build/quick."""

import argparse
import importlib
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT))
from tests.support.lqprograms import NotBuilt  # noqa: E402

# Maps each page to its module. A module has SOURCE, which says what defines the page, and page(root), which returns it.
MODULES = {
    "admin-api": "admin_api_reference",
    "http-api": "http_api_reference",
    "metrics": "metrics_reference",
    "alerts": "alert_reference",
    "options": "option_reference",
    "commands": "command_reference",
    "setup": "setup_reference",
}


def text_of(name: str) -> str:
    module = importlib.import_module(MODULES[name])
    return f"<!-- Generated from {module.SOURCE} by deploy/site/reference.py {name}. Do not edit. -->\n{module.page(ROOT).rstrip()}\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pages", nargs="*", metavar="PAGE", help=f"one of {', '.join(MODULES)} (default: all)")
    parser.add_argument("--into", type=Path, default=ROOT / "docs/reference", help="output directory (default: docs/reference)")
    arguments = parser.parse_args()
    if unknown := set(arguments.pages) - set(MODULES):
        parser.error(f"no such page: {', '.join(sorted(unknown))}")
    arguments.into.mkdir(parents=True, exist_ok=True)
    for name in arguments.pages or MODULES:
        (arguments.into / f"{name}.md").write_text(text_of(name), encoding="utf-8")


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as failed:
        sys.exit(f"{failed.stderr or ''}reference: {failed}")
    except ImportError as missing:
        sys.exit(f"reference: {missing}: run deploy/install-deps.sh site")
    except (NotBuilt, OSError, ValueError) as problem:
        sys.exit(f"reference: {problem}")
