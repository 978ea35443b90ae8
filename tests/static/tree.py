"""The files of the project, for the static checks: those that git tracks or would track, or simply all outside
build folders when there is no git. Shared by the check_*.py beside it."""

import pathlib
import subprocess
import sys

from tests.support import junit

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("protocol", "consensus", "server", "client", "tests")
NESTED = {"protocol/base": "base", "protocol/common": "common", "client/cli": "cli", "client/c/testing": "fake"}
NESTED |= {f"consensus/{name}": name for name in ("table", "session", "journal", "replica")}
LAYERS = (*FOLDERS, *NESTED.values())


def layer_of(path):
    """A layer is a top-level folder, or one of the NESTED folders."""
    return NESTED.get("/".join(path.parts[:3])) or NESTED.get("/".join(path.parts[:2]), path.parts[0])


def files():
    """Paths relative to ROOT, sorted."""
    try:
        names = subprocess.run(
            ["git", "-C", str(ROOT), "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
            check=True, capture_output=True, text=True,
        ).stdout.split("\0")  # fmt: skip
        paths = [pathlib.PurePath(name) for name in names if name]
    except (OSError, subprocess.CalledProcessError):
        paths = [path.relative_to(ROOT) for path in ROOT.rglob("*") if path.is_file()]
        paths = [path for path in paths if not path.parts[0].startswith(("build", ".git"))]
    return sorted(path for path in paths if (ROOT / path).is_file())


def with_suffix(*suffixes):
    return [path for path in files() if path.suffix in suffixes]


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


def require_llvm_14(tool):
    """Exits with the status of a skipped part unless the tool has the version that the source is kept clean for."""
    if "version 14." not in subprocess.run([tool, "--version"], check=True, capture_output=True, text=True).stdout:
        report = junit.Report(tool)
        report.skip("the whole part", f"needs {tool} 14, as in Debian 12: other versions apply different rules")
        report.close()
        sys.exit(77)
