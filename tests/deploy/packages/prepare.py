"""Builds what `pytest tests/deploy/packages` needs in LQ_BUILD: the Debian packages, a clean root and an apt archive. Needs root.

The tests install the packages on clean machines with a real systemd, using the commands in the manual. LQ_LONG=1 tests
power failures at more points. LQ_PACKAGES names a directory of packages built elsewhere, and LQ_DEBIAN is their Debian release.
"""

import os
import shlex
import signal
import sys

from tests.deploy.packages import manual, packagecase
from tests.deploy.packages.machines import ARCHIVE, HERE, NEW, RELEASE, RELEASED, ROOT, TOP, call


def build():
    RELEASED.mkdir(parents=True, exist_ok=True)
    if not os.environ.get("LQ_PACKAGES"):
        call("bash", "-ec", "%s %s" % (manual.commands("Build the packages").strip(), shlex.quote(str(NEW))), cwd=TOP, seconds=None)
        call(HERE / "build_released_packages.sh", RELEASED, seconds=None)


def bootstrap():
    call(TOP / "tests/deploy/platforms/bootstrap.sh", RELEASE, ROOT, "--include=systemd,systemd-sysv,dbus,strace", seconds=None)


def prepare():
    packagecase.at_once(lambda step: step(), [build, bootstrap])
    call(HERE / "archive.sh", ROOT, ARCHIVE, *NEW.glob("*.deb"), "prometheus", "prometheus-alertmanager", "openssh-server",
         "curl", "gcc", "libc6-dev", "pkgconf")


if __name__ == "__main__":
    if os.geteuid() != 0 or sys.argv[1:]:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)
    prepare()
