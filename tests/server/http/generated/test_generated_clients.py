"""OpenAPI Generator makes clients from the served description, and the programs in this folder use them."""
import json
import os
import shutil
import ssl

from tests.server.http.httpcase import APPS, HTTP, ROOT, Clients, SecureCase, Standalone, bearer, http_address, request, token_line
from tests.support.lqprocess import run

GENERATOR = APPS / "generator/openapi-generator-cli.jar"
PROGRAMS = ROOT / "tests/server/http/generated"
TOKEN = "secret-of-worker"


class Generated(Clients, SecureCase):
    spread = True
    seconds = 180

    def generate(self, language, *options):
        """Starts a server, generates a client in the folder `client`, and returns the server's URL."""
        self.assertTrue(GENERATOR.exists(), "run tests/clients/apps/install_frameworks.sh generator")
        self.write(tokens=token_line("worker", TOKEN), rights="admin ops *\nlock worker *\n")
        self.server = self.watch(self.enterContext(Standalone(HTTP, *self.flags, f"--http-tokens={self.folder / 'tokens'}")))
        c = self.http(tls=ssl.create_default_context(cafile=self.ca.path))
        self.write(**{"openapi.json": json.dumps(c.ask(request("GET", "/v1/openapi.json", **bearer("worker"))).body)})
        self.execute(["java", "-XX:TieredStopAtLevel=1", "-jar", GENERATOR, "generate", "-g", language, "-i", "openapi.json",
                      "-o", "client", *options])
        return "https://%s:%d" % http_address(self.server)

    def execute(self, command, **variables):
        return run(*command, cwd=self.folder, env={**os.environ, **variables})

    def test_python(self):
        command = [APPS / "generator/bin/python", PROGRAMS / "use.py", self.generate("python"), self.ca.path, TOKEN]
        self.assertEqual(self.execute(command, PYTHONPATH="client"), "done\n")

    def test_go(self):
        url = self.generate("go", "--additional-properties=withGoMod=false")
        (self.folder / "client/go.mod").write_text("module example.test/loquet\n\ngo 1.21\n")
        (self.folder / "client/use").mkdir()
        shutil.copy(PROGRAMS / "use.go", self.folder / "client/use")
        cache = os.environ.get("GOCACHE") or str(APPS.parent / "go-cache")
        self.execute(["go", "build", "-C", "client/use", "-buildvcs=false"],
                     GOCACHE=cache, GOPROXY="off", GOTOOLCHAIN="local", GOWORK="off")
        self.assertEqual(self.execute(["client/use/use", url, TOKEN], SSL_CERT_FILE=str(self.ca.path)), "done\n")
