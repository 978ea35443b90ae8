"""Runs "Docker" in docs/install/packages.md and then deploy/container/README.md, from top to bottom, on a machine without `loquet`."""

import json
import re
import shutil
import unittest

from tests.deploy.containers.runtime import HAS_TOOLS, TOOLS
from tests.deploy.guest.guest import GuestCase
from tests.support import lqmanual

SECTIONS = [*lqmanual.sections("docs/install/packages.md", "Docker", "The image", "Keep locks in a volume"),
            lqmanual.section("deploy/container/README.md", "Compose")]
# Under emulation, a health check can take seconds, and frequent ones would starve the servers.
SLOW_NODE = {"healthcheck": {"interval": "20s", "timeout": "120s", "start_period": "600s"},
             "environment": {"LOQUETD_ELECTION_MS": "5000", "LOQUETD_HEARTBEAT_MS": "500", "LOQUETD_ORIGIN_TIMEOUT_MS": "30000"}}
SLOW_CHECK = "--interval=20s --timeout=120s"


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class ContainerGuide(GuestCase):
    def setUp(self):
        super().setUp()
        guest, source = self.guest, self.guest.source
        # The build stage needs a network, so this one copies what it would have built.
        dockerfile = source / "deploy/container/Dockerfile"
        last_stage = re.sub(r"--interval=\S+ --timeout=\S+", SLOW_CHECK, dockerfile.read_text().split("\nFROM scratch\n")[1])
        dockerfile.write_text(f"FROM scratch AS build\nCOPY image /image\nCOPY empty /empty\nFROM scratch\n{last_stage}")
        dockerfile.with_suffix(".dockerignore").unlink()
        (source / "empty").mkdir()
        (source / "slow.yaml").write_text(json.dumps({"services": {f"node{number}": SLOW_NODE for number in (1, 2, 3)}}))
        shutil.copy(TOOLS / "bin/docker-compose", source)
        guest.filled = {"container/compose.yaml": "container/compose.yaml:slow.yaml", "docker build": "DOCKER_BUILDKIT=1 docker build",
                        "--wait 10 ": "--wait 5m ", "--wait 30 ": "--wait 5m ", "cluster init": "cluster init --wait 5m"}
        guest.boot()
        guest.type("install -D -t /usr/local/lib/docker/cli-plugins docker-compose && systemctl enable --now docker")

    def test_from_top_to_bottom(self):
        guest = self.guest
        # What to check after the block that begins with these words.
        checks = {"docker build": self.check_first_server, "export COMPOSE_FILE": self.check_cluster,
                  "deploy/certificates.sh": self.check_cluster_with_tls}
        for block in (block for section in SECTIONS for block in section.blocks):
            said = ""
            for command in block.commands:
                if command.endswith("loquet status"):  # It fails while a slow node catches up.
                    guest.until(command)
                else:
                    said += guest.type(command)
            for beginning in [beginning for beginning in checks if block.text.startswith(beginning)]:
                checks.pop(beginning)(said)
        self.assertFalse(checks, "the page no longer has these blocks")

    def check_first_server(self, said):
        self.assertRegex(said, r"token \d{16}")
        guest = self.guest
        token = guest.type("docker exec loquet loquet acquire --wait 5m --lease 1h kept").split()[-1]
        guest.reboot()
        self.assertEqual(guest.type("docker ps --format '{{.Names}}'"), "loquet\n")
        guest.until(f"docker exec loquet loquet check kept {token}")
        guest.until("docker inspect --format '{{.State.Health.Status}}' loquet | grep -x healthy")
        guest.type("docker network create monitoring && docker network connect monitoring loquet")
        guest.type("docker run --rm --no-healthcheck --network monitoring loquet:local wget -O /dev/null loquet:7313/metrics")

    def check_cluster(self, said):
        self.assertIn("one at a time\n", said)
        self.guest.type("curl --fail --silent --output /dev/null http://127.0.0.1:7313/")
        self.token = self.guest.type("docker compose exec node1 loquet acquire --wait 5m --lease 1h kept").split()[-1]

    def check_cluster_with_tls(self, said):
        self.assertIn("one at a time\n", said)
        self.guest.until(f"docker compose run --rm operator loquet check kept {self.token}")
        self.assertIn("TLS", self.guest.type("! docker compose exec node1 loquet acquire --lease 30 other"))
