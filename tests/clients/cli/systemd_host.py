"""A test machine with a real systemd and the programs under test. Needs root.

It has this system's /usr, so that the programs find their libraries and no root has to be downloaded. Its /etc is empty,
so no service of this system starts.
"""

import os
import pathlib
import shlex
import shutil
import unittest

from tests.clients.cli.clicase import CliCase, program
from tests.deploy.packages.machines import Machine, Network
from tests.support import lqprograms

SERVICE = pathlib.Path(__file__).resolve().with_name("service.py")


class Host(Machine):
    def __init__(self, network, folder):
        self.root = folder / "root"
        for name in ("usr/lib", "etc/systemd/system", "root", "srv/app"):
            (self.root / name).mkdir(parents=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.root / name).symlink_to("usr/" + name)
        (self.root / "etc/systemd/system/default.target").write_text("[Unit]\nRequires=basic.target dbus.service\n")
        (self.root / "etc/machine-id").write_text(os.urandom(16).hex() + "\n")  # a first boot would enable all services
        (self.root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
        shutil.copy("/etc/os-release", self.root / "usr/lib")
        shutil.copy(SERVICE, self.root / "srv/app/service")
        (folder / "bin").mkdir()
        shutil.copy(program(), folder / "bin/loquet")
        shutil.copy(lqprograms.find("LOQUETD"), folder / "bin/loquetd")
        self.binds = ["--bind-ro=/usr", "--bind-ro=%s/bin:/usr/local/bin" % folder]
        super().__init__(network, 1)

    def set_up(self):
        self.add_unit("loquetd.service", "[Service]\nExecStart=loquetd --in-memory")
        self.sh("systemctl start loquetd")
        self.until("/usr/local/bin/loquet ping")

    def write(self, path, text):
        self.sh("printf '%%s\\n' %s >%s; chmod +x %s" % (shlex.quote(text), path, path))

    def add_unit(self, name, text):
        self.sh("printf '%%s\\n' %s >/etc/systemd/system/%s; systemctl daemon-reload" % (shlex.quote(text), name))


@unittest.skipUnless(os.geteuid() == 0 and shutil.which("systemd-nspawn"), "needs root and systemd-nspawn")
class SystemdCase(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.host = Host(self.enterContext(Network()), pathlib.Path(self.folder))
