"""Lets apt simulate the manual's installations with empty packages. tests/deploy/packages installs the real ones."""

import pathlib
import re
import tempfile
import unittest

from tests.support import lqmanual
from tests.support.lqprocess import run

VERSION = re.search(r"project\(loquet VERSION ([\d.]+)", (lqmanual.ROOT / "CMakeLists.txt").read_text())[1]
EARLIER = re.search("earlier=(.*)", lqmanual.block("docs/operate/nodes.md", "Roll back an upgrade", "earlier=").text)[1]
OTHER_VERSIONS = ("0.1.0", "0.9.0", EARLIER, "99.0.0")  # as text, they sort on both sides of ours
PACKAGES = ("loquetd", "loquet", "libloquet0", "libloquet-dev", "python3-loquet")
SYSTEM_PACKAGES = ("gcc", "libc6-dev", "pkgconf")
APT = 'apt() { apt-get --simulate -o Dir="$PWD" -o Dir::State::status="$PWD/status" "$@"; }'


def control(name, version):
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: Loquet\nDescription: empty\n"


class Choice(unittest.TestCase):
    def test_apt_installs_this_release_beside_the_packages_of_others(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("install", "-d", "-m", "755", "empty/DEBIAN", "var/cache/apt", cwd=folder)
        (folder / "status").write_text("".join(control(name, "1") + "Status: install ok installed\n\n" for name in SYSTEM_PACKAGES))
        for name in PACKAGES:
            for version in (VERSION, *OTHER_VERSIONS):
                (folder / "empty/DEBIAN/control").write_text(control(name, version))
                run("dpkg-deb", "-Znone", "--build", "empty", ".", cwd=folder)
        blocks = [block for page in lqmanual.pages() for block in lqmanual.all_blocks(page) if re.search(r"\.deb\b", block.text)]
        self.assertTrue(blocks)
        for block in blocks:
            commands = [command for command in block.commands if command.startswith(("version=", "earlier=", "apt install "))]
            said = run("bash", "-euc", "\n".join((APT, *commands)), cwd=folder)
            expected = EARLIER if "earlier=" in block.text else VERSION
            self.assertEqual(re.findall(r"(?m)^Inst \S+ \((\S+)", said), [expected] * block.text.count(".deb"),
                             f"{block} must name the version in CMakeLists.txt")
