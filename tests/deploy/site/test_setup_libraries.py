"""Runs the first example of each library on a cluster from loquet-setup, with the variables that the manual and setup's output name."""

import os
import pathlib
import re

from tests.deploy.site.lqshell import isolated
from tests.deploy.site.test_setup import HOSTS, SETUP, SetupCase
from tests.support import lqmanual
from tests.support.lqmanual import ROOT, covers

PAGE, HEADING = "docs/programs/libraries.md", "Connect to a secure cluster"
EXAMPLES = {
    "orders.py": lqmanual.block("docs/programs/python.md", "Take a lock"),
    "orders.mjs": lqmanual.block("docs/programs/node.md", "Take a lock"),
    "orders.go": lqmanual.block("docs/programs/go.md", "Take a lock"),
    "Orders.java": lqmanual.block("docs/programs/java.md", "Take a lock", "import"),
}
# Each of these replaces the line that creates the example's client.
SETTINGS_IN_CODE = {
    "orders.py": """client = loquet.Client(
        "10.0.0.1,10.0.0.2,10.0.0.3",
        ca="shop/ca.pem",
        cert="shop/cert.pem",
        key="shop/key.pem",
    )""",
    "orders.mjs": """const client = new Client({
      endpoints: '10.0.0.1,10.0.0.2,10.0.0.3',
      tls: { ca: 'shop/ca.pem', cert: 'shop/cert.pem', key: 'shop/key.pem' },
    });""",
    "orders.go": """client, err := loquet.New(loquet.Config{
        Endpoints: "10.0.0.1,10.0.0.2,10.0.0.3",
        CAFile:    "shop/ca.pem",
        CertFile:  "shop/cert.pem",
        KeyFile:   "shop/key.pem",
    })""",
    "Orders.java": """LoquetClient client = LoquetClient.builder()
            .endpoints("10.0.0.1", "10.0.0.2", "10.0.0.3")
            .caFile(java.nio.file.Path.of("shop/ca.pem"))
            .certFile(java.nio.file.Path.of("shop/cert.pem"))
            .keyFile(java.nio.file.Path.of("shop/key.pem"))
            .build();""",
}
BUILD = (
    "mkdir node_modules && ln -s $client/node node_modules/loquet",
    "go mod init orders && go mod edit -require loquet@v0.0.0 -replace loquet=$client/go && CGO_ENABLED=0 go build orders.go",
    "javac -encoding UTF-8 -d classes Orders.java $(find $client/java/core/src/main/java/loquet -name '*.java')",
)
PROGRAMS = ("PYTHONPATH=$client/python/src python3 -B orders.py", "node orders.mjs", "./orders", "java -cp classes Orders")


def build(shell, sources):
    """Builds PROGRAMS. `sources` has a text for each name in EXAMPLES."""
    for name, text in sources.items():
        pathlib.Path(name).write_text(text)
    os.symlink(ROOT / "client", "client")
    shell.type("export client=$PWD/client")
    for command in BUILD:
        shell.type(command, seconds=400)


class Libraries(SetupCase):
    def check_programs(self):
        for program in PROGRAMS:
            self.assertRegex(self.shell.type(program), r"with token \d+\n")

    def check_settings_in_code(self, unset):
        for name, code in SETTINGS_IN_CODE.items():
            declaration = code.partition("=")[0]
            pathlib.Path(name).write_text(re.sub(declaration + "=.*", code, EXAMPLES[name].text))
        self.shell.type("CGO_ENABLED=0 go build orders.go && javac -cp classes -d classes Orders.java", seconds=400)
        self.shell.type(unset)
        self.check_programs()

    @covers(PAGE, HEADING)
    @isolated
    def test_each_library_connects_at_the_first_attempt(self):
        self.prepare()
        exports = lqmanual.commands_under(PAGE, HEADING)
        names = re.findall(r"LOQUET_\w+", " ".join(exports))
        self.assertIn("--client NAME=KEY", self.shell.type(SETUP))
        [printed] = re.findall(r"LOQUET_CONFIG=.*", self.shell.type("loquet-setup --client shop=orders --ssh root"))
        self.assertEqual(re.findall(r"LOQUET_\w+", printed), names)
        build(self.shell, {name: block.text for name, block in EXAMPLES.items()})
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster init")
        self.shell.until("loquet status")
        self.shell.type("cp -r loquet-cluster/certificates/shop shop")
        self.shell.type("unset " + " ".join(names))
        for program in PROGRAMS:  # The operator's own file names the cluster, and has the administrator's certificate.
            self.assertIn("set LOQUET_CONFIG=", self.shell.type(program, 1))
        self.shell.filled["/etc/shop/loquet"] = "$PWD/shop"
        for commands in (exports, ["export " + printed]):
            for command in ("unset " + " ".join(names), *commands):
                self.shell.type(command)
            self.check_programs()
        self.check_settings_in_code("unset " + " ".join(names))
