"""Finds what the tests need from the build, or says how to build it.

Each file is named by an environment variable. If that is unset, the file is taken from the build that LOQUETD belongs to, or
else from the release, dev or quick build in LQ_BUILD (default: build/).
"""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("LQ_BUILD") or ROOT / "build").resolve()

RELEASE = "tests/parts.sh build release"
# variable: (path in the folder of a CMake preset, the command that builds it)
FILES = {
    "LOQUETD": ("server/loquetd", RELEASE),
    "LOQUET": ("client/cli/loquet", RELEASE),
    "LQ_FAULTS_LIB": ("tests/support/faults/liblqfaults.so", RELEASE),
    "LQ_SLEW_LIB": ("tests/support/faults/liblqslew.so", RELEASE),
    "LQ_PAUSE_LIB": ("tests/support/faults/liblqpause.so", RELEASE),
    "LQ_BAD_BLOCK_LIB": ("tests/support/faults/liblqbadblock.so", RELEASE),
    "LQ_USERS": ("tests/clients/c/lq_users", RELEASE),
    "LQ_CROWD": ("tests/clients/c/lq_crowd", RELEASE),
    "LQ_EXAMPLES": ("client/c/examples", RELEASE),
    "LQ_BENCH": ("tests/bench/lq_bench", RELEASE + " bench"),
    "LQ_PLANTED_LOQUETD": ("../planted/server/loquetd", "tests/parts.sh build planted"),
    "LQ_RELEASED": ("../released", "tests/parts.sh released"),
    "LQ_IMAGE": ("../image", "tests/deploy/containers/prepare.sh"),
}


class NotBuilt(Exception):
    """Ends the test run with only this message."""


def require(path, command):
    """Returns `path` if it exists. `command` creates it."""
    if not os.path.exists(path):
        raise NotBuilt(f"{path} is missing. Build it with: {command}")
    return path


def path_of(variable):
    """Returns the absolute path of a file in FILES, which may not exist."""
    if os.environ.get(variable):
        return os.path.abspath(os.environ[variable])
    builds = [BUILD / "release", BUILD / "dev", BUILD / "quick"]
    if os.environ.get("LOQUETD"):
        builds.insert(0, pathlib.Path(os.environ["LOQUETD"]).absolute().parent.parent)
    paths = [os.path.normpath(build / FILES[variable][0]) for build in builds]
    return next(filter(os.path.exists, paths), paths[-3])


def find(variable):
    """Returns the absolute path of a file in FILES, or raises NotBuilt."""
    return require(path_of(variable), f"{FILES[variable][1]} (or set {variable})")
