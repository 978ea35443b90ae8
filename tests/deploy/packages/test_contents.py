"""Checks the packages and unit files without installing them."""

import pathlib
import re
import tempfile
import unittest

from tests.deploy.packages.machines import ENVIRONMENT, NEW, TOP, call
from tests.deploy.packages.packagecase import field
from tests.static.check_docs import LINK, link_fault, prose


def settings(unit):
    return [line for line in (TOP / "deploy" / unit).read_text().split("\n") if not line.startswith("#")]


class Contents(unittest.TestCase):
    def test_lintian_is_clean(self):
        environment = ENVIRONMENT | {"TMPDIR": self.enterContext(tempfile.TemporaryDirectory())}  # lintian leaves files there
        self.assertEqual(call("lintian", "--allow-root", "--show-overrides", *NEW.glob("*.changes"), env=environment), "")

    def test_libraft_is_linked_statically(self):
        self.assertNotIn("raft", field("loquetd", "Depends"))
        self.assertRegex(field("loquetd", "Built-Using"), r"(^|, )raft \(= ")
        self.assertIn("/copyright.libraft", call("dpkg-deb", "--contents", *NEW.glob("loquetd_*.deb")))

    def test_the_manual_has_the_files_that_it_sends_operators_to(self):
        contents = call("dpkg-deb", "--contents", *NEW.glob("loquetd_*.deb")).split()
        for path in ("docs/reference/options.md", "deploy/proxies/nginx.conf", "server/admin/openapi.yaml", "tests/bench/RESULTS.md"):
            self.assertIn(f"./usr/share/doc/loquetd/{path}", contents)

    def test_every_link_of_the_installed_manual_resolves(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        call("dpkg-deb", "--extract", *NEW.glob("loquetd_*.deb"), root)
        links = [(page, link) for page in root.rglob("*.md") for _, line in prose(page.read_text()) for link in LINK.findall(line)]
        self.assertIn((root / "usr/share/doc/loquetd/README.md", "docs/install/servers.md"), links)
        self.assertEqual([f"{page.relative_to(root)}: {fault}" for page, link in links if (fault := link_fault(page, link))], [])

    def test_instances_differ_by_their_name_alone(self):
        single = [line.removesuffix(" loquet-default") for line in settings("loquetd.service")]  # Instances must name their own data_dir.
        self.assertEqual([re.sub("[@ ]%i", "", line) for line in settings("loquetd@.service")], single)
