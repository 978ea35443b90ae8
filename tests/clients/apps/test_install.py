"""Runs the commands under "Install" in each client's page, in a new project outside the source tree, and then
takes a lock from that project. The git URL is that of a temporary repository. Nothing uses the network.

Each client's own documentation test runs the `sh` blocks of its page. Blocks that need this fixture are fenced as `bash`.
"""

import json
import os
import shutil
import tempfile
from pathlib import Path

from tests.clients.apps.appcase import INSTALLED, PYTHON, ROOT
from tests.static import tree
from tests.support import lqcase, lqmanual
from tests.support.lqprocess import run

REVISION = "tested"
PYTHON_BLOCKS = lqmanual.recipes("docs/programs/python.md", "Install")
NODE_BLOCKS = lqmanual.recipes("docs/programs/node.md", "Install")
GO_BLOCKS = lqmanual.recipes("docs/programs/go.md", "Install")


def block_with(word, blocks):
    [block] = [each for each in blocks if word in each]
    return block


class InstallCase(lqcase.LoquetCase):
    spread = True
    seconds = 400

    def setUp(self):
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="lqinstall-")))
        self.project, self.source = self.folder / "project", self.folder / "loquet.git"
        self.project.mkdir()
        self.environment = {
            "PATH": os.environ["PATH"], "HOME": str(self.folder), "LOQUET_ENDPOINTS": "%s:%d" % self.server.address,
            "LOQUET_SOURCE": str(self.source), "LOQUET_URL": self.source.as_uri(), "LOQUET_REV": REVISION,
            "GIT_CONFIG_NOSYSTEM": "1", "GIT_ALLOW_PROTOCOL": "file"}
        for path in tree.files():  # the files as they are now, committed or not
            (self.source / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, self.source / path)
        self.shell(f"""cd "$LOQUET_SOURCE"; git init -q -b {REVISION}; git add -A
                       git -c user.name=test -c user.email=test@localhost -c gc.auto=0 commit -q -m Loquet""")

    def shell(self, script):
        return run("bash", "-ec", script, cwd=self.project, env=self.environment, timeout=350)

    def check_lock(self, command):
        """Checks that `command` prints a token without the source tree."""
        shutil.rmtree(self.source, ignore_errors=True)
        self.assertRegex(self.shell(command), r"^token \d+\n$")


class Python(InstallCase):
    def install(self, word):
        self.environment.update(PIP_NO_INDEX="1", PIP_FIND_LINKS=str(INSTALLED / "python/wheels"))
        # The new environment borrows pip, because installing pip takes longer than the rest of the test.
        self.shell(f"""{PYTHON} -m venv --without-pip venv
                       pip() {{ {PYTHON} -m pip --python venv/bin/python "$@"; }}
                       {block_with(word, PYTHON_BLOCKS)}""")
        (self.project / "job.py").write_text(
            "import loquet, loquet.testing\nwith loquet.Client().lock('job') as lock:\n    print('token', lock.token)\n")
        self.check_lock("venv/bin/python job.py")

    def test_wheel(self):
        self.install("pip wheel")

    def test_git_url(self):
        self.install("git+")


class Node(InstallCase):
    def install(self, block):
        self.environment.update(npm_config_offline="true", npm_config_update_notifier="false")
        self.environment.update(npm_config_allow_git="none")  # the default of npm 12
        self.shell(f"npm init --yes\n{block}\nrm -r node_modules; npm ci")
        work = "new Client().using('job', {}, ({ token }) => console.log(`token ${token}`));"
        (self.project / "job.cjs").write_text(f"const {{ Client }} = require('loquet'); require('loquet/testing'); {work}")
        (self.project / "job.mjs").write_text(f"import {{ Client }} from 'loquet'; import 'loquet/testing'; {work}")
        self.check_lock("node job.cjs")
        self.check_lock("node job.mjs")

    def files(self, folder):
        [package] = json.loads(self.shell(f"cd {folder}; npm pack --dry-run --json --offline"))
        return {each["path"] for each in package["files"]}

    def test_tarball(self):
        self.install(block_with("LOQUET_SOURCE", NODE_BLOCKS))

    def test_git_url(self):
        self.install(block_with("git+", NODE_BLOCKS))

    def test_the_root_manifest_mirrors_the_package(self):
        """npm cannot install a subdirectory of a repository, so the root has a package.json that points into client/node."""
        real, root = (json.loads((ROOT / folder / "package.json").read_text()) for folder in ("client/node", "."))
        moved = json.loads(json.dumps(real).replace(': "./', ': "./client/node/'))
        for field in set(real) - {"keywords", "files", "scripts", "devDependencies"}:
            self.assertEqual(root.get(field), moved[field], f"package.json and client/node/package.json differ in {field}")
        expected = {f"client/node/{path}" for path in self.files('"$LOQUET_SOURCE/client/node"')} | {"package.json", "README.md"}
        self.assertEqual(self.files('"$LOQUET_SOURCE"'), expected)


class Go(InstallCase):
    PROGRAM = """package main

import (
    "context"
    "fmt"

    "loquet"
    _ "loquet/loquettest"
)

func main() {
    client, _ := loquet.New(loquet.Config{})
    lock, err := client.Acquire(context.Background(), "job")
    if err != nil {
        panic(err)
    }
    fmt.Println("token", lock.Token())
}
"""

    def install(self, block):
        cache = os.environ.get("GOCACHE") or str(INSTALLED.parent / "go-cache")
        self.environment.update(GOCACHE=cache, GOPROXY="off", GOTOOLCHAIN="local", GOFLAGS="-modcacherw", CGO_ENABLED="0")
        (self.project / "main.go").write_text(self.PROGRAM)
        self.shell(f"go mod init example\n{block}")
        self.check_lock("go run .")

    def test_source_archive(self):
        self.environment["SOURCE"] = str(self.folder / "unpacked")
        self.shell('mkdir "$SOURCE"; git -C "$LOQUET_SOURCE" archive HEAD | tar -C "$SOURCE" -xf -')
        self.install(block_with("third_party", GO_BLOCKS) + 'rm -r "$SOURCE"')

    def test_git_url(self):
        """A module path cannot be a file URL, so git rewrites every URL that Go derives from the path."""
        self.environment.update(LOQUET_REPO="git.invalid/team/loquet.git", GIT_ALLOW_PROTOCOL="file:https")
        self.shell(f"git config --global url.{self.folder.as_uri()}/.insteadOf https://git.invalid/team/")
        self.install(block_with("GOPRIVATE", GO_BLOCKS))


class C(InstallCase):
    """tests/deploy/packages installs the Debian packages, and tests/clients/c/test_embed.py uses FetchContent."""

    PROGRAM = r"""#include <loquet.h>
#include <stdio.h>
#include <stdlib.h>
int main(void)
{
    struct loquet_client *client = loquet_open(getenv("LOQUET_ENDPOINTS"), NULL);
    struct loquet_request request = {.key = "job", .lease_s = 30};
    struct loquet_ticket *ticket;

    if (loquet_acquire(client, &request, &ticket, NULL) != LOQUET_ACQUIRED) {
        return 1;
    }
    printf("token %llu\n", (unsigned long long)loquet_ticket_token(ticket));
}
"""

    def test_git_url(self):
        self.environment.update(PREFIX=str(self.folder / "prefix"), CMAKE_BUILD_TYPE="Debug", CMAKE_BUILD_PARALLEL_LEVEL="2")
        (self.project / "job.c").write_text(self.PROGRAM)
        self.shell(lqmanual.block("docs/programs/c.md", "Install").text + "rm -rf loquet")
        self.check_lock("./job")
