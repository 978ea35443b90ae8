"""The stored data of every release, in fixtures/VERSION.tar.xz. write_fixture.py writes an archive, and README.md lists its parts.

Each part is a folder with a file facts.json, which says what the release had stored there. Data directories name their peers'
addresses, so whatever runs a cluster on them needs a network namespace of its own.
"""

import json
import lzma
import os
import subprocess
from pathlib import Path

from tests.support.lqprocess import run

FOLDER = Path(__file__).with_name("fixtures")
SETUP_HOME = Path("/run/operator")  # The files of loquet-setup name each other by absolute paths.
SETUP_HOSTS = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
FIRST_OF_LEVEL = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.12.0", "0.14.0")  # the releases that added a feature level
STANDBY = 4


def number(version):
    return tuple(map(int, version.split(".")))


def versions(since="0.1.0", until=None):
    found = (path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
    return sorted((version for version in found if number(since) <= number(version) <= number(until or version)), key=number)


def unpack(version, part, folder):
    """Unpacks the contents of a part into `folder`, and returns its facts."""
    archive = lzma.decompress((FOLDER / f"{version}.tar.xz").read_bytes())
    os.makedirs(folder, exist_ok=True)
    subprocess.run(["tar", "-xpf-", "--no-same-owner", "--strip-components=1", "-C", folder, part], input=archive, check=True)
    return json.loads(Path(folder, "facts.json").read_text())


def fix_peer_address(node):
    node.peer = ("127.0.0.1", 7302 + 10 * node.id)


def separate_faketime():
    """libfaketime names its shared memory after a process ID, which is not unique across namespaces. Needs a mount namespace."""
    run("mount", "-t", "tmpfs", "tmpfs", "/dev/shm")


def make_setup_home():
    """Makes SETUP_HOME an empty folder, and returns the variables of a user who lives there. Needs a mount namespace."""
    run("mount", "-t", "tmpfs", "tmpfs", SETUP_HOME.parent)
    if os.path.isdir("/etc/loquet"):  # this machine's own settings
        run("mount", "-t", "tmpfs", "tmpfs", "/etc/loquet")
    SETUP_HOME.mkdir()
    return {"HOME": str(SETUP_HOME), "LANG": "C.UTF-8", "LOQUET_NAME": "operator"}
