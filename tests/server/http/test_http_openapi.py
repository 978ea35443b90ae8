"""schemathesis generates valid and invalid requests from the served OpenAPI description, and applies all of its checks."""
import json
import os
import ssl
import subprocess

from tests import BYTECODE
from tests.server.http.httpcase import APPS, HTTP, ROOT, Clients, SecureCase, Standalone, acquire, bearer, http_address, request, token_line

SCHEMATHESIS = APPS / "schemathesis/bin/schemathesis"
# The seed is fixed because JSON Schema measures strings in characters, and the server in bytes. A rare long string is thus
# valid only for schemathesis.
SEED = os.environ.get("LQ_HTTP_SEED") or "1"
EXAMPLES = os.environ.get("LQ_HTTP_EXAMPLES") or "20"
HOOKS = {"SCHEMATHESIS_HOOKS": "fresh_claims", "PYTHONPATH": str(ROOT / "tests/server/http")}
# Bytecode and tables of Unicode take a third of a run to compute.
CACHES = {"PYTHONPYCACHEPREFIX": str(BYTECODE), "HYPOTHESIS_STORAGE_DIRECTORY": str(APPS / "schemathesis/hypothesis")}
CONFIG = """
# A watch never ends, and has only one event while its key does not change.
max-stream-events = 1

# This is stricter than the default.
[checks.positive_data_acceptance]
expected-statuses = [200, 409, 429]
"""


class Description(Clients, SecureCase):
    first = True  # and not spread, so that only one test fills the CACHES
    seconds = 220

    def check(self, scheme, flags, *arguments, tls=None, **headers):
        self.assertTrue(SCHEMATHESIS.exists(), "run tests/clients/apps/install_frameworks.sh schemathesis")
        self.server = self.watch(self.enterContext(Standalone(HTTP, "--max-waiters=1", *flags)))
        self.server.tls = self.server.tls if tls else None
        c = self.http(tls=tls, **headers)
        description = c.ask(request("GET", "/v1/openapi.json", **headers)).body
        if tls:  # schemathesis checks authentication only if no anonymous alternative is listed
            description["security"].remove({})
        self.write(**{"openapi.json": json.dumps(description), "schemathesis.toml": CONFIG})

        # This takes the only place for a waiter, so that a generated wait gets 429 instead of lasting up to a day.
        c.hold("blocker", lease_ms=600000)
        c.send(acquire("blocker", 600000, headers))
        self.await_waiters(1)

        done = subprocess.run(
            [SCHEMATHESIS, "run", "openapi.json", "--url=%s://%s:%d" % (scheme, *http_address(self.server)), "--checks=all", "--mode=all",
             f"--seed={SEED}", f"--max-examples={EXAMPLES}", "--generation-database=none", "--output-sanitize=false", "--no-shrink",
             "--suppress-health-check=too_slow", "--no-color", *arguments],
            cwd=self.folder, env={"HOME": str(self.folder), "LANG": "C.UTF-8", **CACHES, **HOOKS}, capture_output=True, text=True,
            check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("Tested: %d" % len(description["paths"]), done.stdout)
        self.assertIn("API Links:    3 covered", done.stdout)
        responses = self.server.status()["http"]["responses"]
        self.assertFalse([code for code in ("ok", "invalid", "method", "held", "not_held") if responses[code] < 3], responses)
        return responses

    def test_plaintext(self):
        self.check("http", [])

    def test_bearer_token(self):
        self.write(tokens=token_line("worker"))
        headers = bearer("worker")
        responses = self.check("https", [*self.flags, f"--http-tokens={self.folder / 'tokens'}"], f"--tls-verify={self.ca.path}",
                               "--header=Authorization: " + headers["Authorization"],
                               tls=ssl.create_default_context(cafile=self.ca.path), **headers)
        self.assertGreater(responses["unauthenticated"], 0)

    def test_the_admin_api(self):
        """The server refuses some requests that the description allows, such as a malformed cursor, so this checks only responses."""
        self.assertTrue(SCHEMATHESIS.exists(), "run tests/clients/apps/install_frameworks.sh schemathesis")
        self.server = self.watch(self.enterContext(Standalone(HTTP)))
        self.server.tls = None
        self.http().hold("gpus", pool=["gpu0", "gpu1"], lease_ms=600000)
        done = subprocess.run(
            [SCHEMATHESIS, "run", ROOT / "server/admin/openapi.yaml", f"--url=http://{self.server.admin_text()}", "--phases=fuzzing",
             "--checks=status_code_conformance,content_type_conformance,response_schema_conformance", "--mode=all", f"--seed={SEED}",
             "--max-examples=5", "--generation-database=none", "--no-shrink", "--suppress-health-check=all", "--no-color",
             "--exclude-tag=Cluster", "--exclude-tag=Backups"],
            cwd=self.folder, env={"HOME": str(self.folder), "LANG": "C.UTF-8", **CACHES}, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"Tested: 2\d")
