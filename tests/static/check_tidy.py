"""clang-tidy over every C file that some build compiles; a C file that no build compiles is a fault.

usage: python3 -m tests.static.check_tidy [--since COMMIT] [--no-analyzer] STAMP_FOLDER BUILD_FOLDER...

The compile commands come from the build folders (presets dev, fuzz and planted). A file that was clean is not looked at again
as long as it, the headers it includes, its command and .clang-tidy stay the same: its stamp lies in STAMP_FOLDER.
With --since, only the files that differ from that commit are checked, and for each header that differs, a file that includes it.
A file that only moved does not differ. --no-analyzer leaves out the static analyzer, which takes most of the time.
LQ_JOBS files are checked at the same time, 2 if not set.
"""

import argparse
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

from tests.static import tree
from tests.support import junit

# Most of the time goes into the few functions that use up the static analyser's budget of states. 225,000 is its default.
MAX_NODES = 225_000 if os.environ.get("LQ_LONG") else 20_000
BUDGET = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={MAX_NODES}")]


def commands(build_folders):
    """{path relative to the tree: [(arguments, folder to run in), ...]}, from the first build folder that compiles the file."""
    found, first_folder = {}, {}
    for folder in build_folders:
        database = pathlib.Path(folder) / "compile_commands.json"
        for entry in json.loads(database.read_text(encoding="utf-8")):
            path = os.path.relpath(os.path.join(entry["directory"], entry["file"]), tree.ROOT)
            if first_folder.setdefault(path, folder) == folder:
                found.setdefault(path, []).append((shlex.split(entry["command"]), entry["directory"]))
    return found


def database_entry(path: str, arguments: list[str], where: str) -> dict[str, object]:
    return {"file": str(tree.ROOT / path), "arguments": arguments, "directory": where}


def scan_includes(known, jobs):
    """{path: the files that compiling it reads}, without the paths that do not preprocess.

    One process scans all files, in a tenth of the time that starting a compiler for each would take."""
    scanner = pathlib.Path(shutil.which("clang-tidy") or "").resolve().with_name("clang-scan-deps")
    entries = [database_entry(path, *variants[0]) for path, variants in known.items()]
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as database:
        json.dump(entries, database)
        database.flush()
        result = subprocess.run([scanner, f"-j={jobs}", "--compilation-database", database.name], capture_output=True, text=True)
    rules = [shlex.split(line.partition(": ")[2]) for line in result.stdout.replace("\\\n", " ").splitlines()]
    return {os.path.relpath(names[0], tree.ROOT): names for names in rules if names}


@functools.cache
def digest_of(file):
    return hashlib.sha256(file.read_bytes()).digest()


def stamp_of(arguments, folder, sources):
    """A name for all that the result depends on."""
    digest = hashlib.sha256(json.dumps(arguments).encode())
    for name in [tree.ROOT / ".clang-tidy", tree.ROOT / "tests/.clang-tidy", *sources]:
        digest.update(digest_of(pathlib.Path(folder, name)))
    return digest.hexdigest()


def tidy(path: str, arguments: list[str], where: str, flags: list[str]) -> list[str]:
    """Returns the findings for one compile command.

    Each command needs its own process. In later translation units, LLVM 14's va_list checker misses real faults and invents others."""
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "compile_commands.json").write_text(json.dumps([database_entry(path, arguments, where)]), encoding="utf-8")
        result = subprocess.run(["clang-tidy", "--quiet", *flags, "-p", folder, path], cwd=tree.ROOT, capture_output=True, text=True)
    if result.returncode == 0:
        return []
    lines = (result.stdout + result.stderr).splitlines()
    return [line for line in lines if " error: " in line or " warning: " in line] or lines or ["clang-tidy failed"]


def check(path, known, includes, stamps, flags):
    if path not in known:
        return ["no build compiles it, so nothing checks it"]
    for arguments, where in known[path]:
        stamp = stamps / stamp_of(arguments + flags, where, includes[path]) if path in includes else None
        if stamp and stamp.exists():
            continue
        if faults := tidy(path, arguments, where, flags):
            return faults
        if stamp:
            stamp.touch()
    return []


def changed_since(commit: str, paths: list[str], includes: dict[str, list[str]]) -> list[str]:
    """Those of `paths` that show all the code that is new since the commit, and those that do not preprocess."""
    def git(*words: str) -> set[str]:
        return set(subprocess.run(["git", *words], cwd=tree.ROOT, check=True, capture_output=True, text=True).stdout.splitlines())

    unseen = git("diff", "--name-only", "--find-renames=100%", "--diff-filter=r", commit)
    unseen |= git("ls-files", "--others", "--exclude-standard")
    selected = []
    for path in sorted(paths, key=lambda path: path not in unseen):
        reads = {os.path.relpath(name, tree.ROOT) for name in includes.get(path, [])}
        if not reads or reads & unseen:
            selected.append(path)
            unseen -= reads
    return selected


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--since")
    parser.add_argument("--no-analyzer", dest="flags", action="store_const", const=["--checks=-clang-analyzer-*"], default=BUDGET)
    parser.add_argument("stamps", type=pathlib.Path)
    parser.add_argument("builds", nargs="+")
    options = parser.parse_args()
    tree.require_llvm_14("clang-tidy")
    stamps = options.stamps
    stamps.mkdir(parents=True, exist_ok=True)
    known = commands(options.builds)
    paths = [str(path) for path in tree.with_suffix(".c")]
    tally = junit.Report("tidy")
    jobs = int(os.environ.get("LQ_JOBS", "2"))
    includes = scan_includes(known, jobs)
    if options.since:
        paths = changed_since(options.since, paths, includes)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for path, faults in zip(paths, pool.map(lambda path: check(path, known, includes, stamps, options.flags), paths)):
            tally.add(path, faults)
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
