"""Tests the image on its own and as a three-node cluster under the Compose file."""

import os
import pathlib
import re
import unittest

from tests.deploy.containers import recovery_drill
from tests.deploy.containers.fake_docker import Engine
from tests.deploy.containers.runtime import HAS_TOOLS, show_logs
from tests.deploy.site.lqshell import LOQUET, LOQUETD, Case, isolated, run
from tests.support import lqmanual, lqprograms
from tests.support.lqmanual import covers

PAGE, COMPOSE = "docs/install/packages.md", "deploy/container/README.md"
ENDPOINTS = "--endpoints 127.0.0.1:7311,127.0.0.1:7321,127.0.0.1:7331"


def built(case, page=PAGE):
    case.addCleanup(show_logs)
    engine = Engine()
    engine.page = page
    engine.type(lqmanual.block(PAGE, "The image").commands[0])
    return engine


class Image(Case):
    @covers(PAGE, "The image")
    @isolated
    def test_single_server(self):
        engine = built(self)
        with self.assertRaisesRegex(AssertionError, "could release any lock.*LOQUETD_INSECURE=true"):
            engine.type("docker run -d --name open loquet:local")
        _, *commands = lqmanual.commands_under(PAGE, "The image")
        self.assertRegex("".join(map(engine.type, commands)), r"token \d{16}")
        self.assertIn("runs alone", engine.type("loquet ping && loquet status"))
        status = engine.type("docker exec loquet cat /proc/1/status")
        self.assertRegex(status, r"(?s)Name:\tloquetd\n.*Uid:\t65532\t.*CapEff:\t0{16}\n")
        for job in ('echo "one at a time"', "date", "env", "hostname", "true"):
            engine.type(f"docker exec loquet loquet run job -- {job}")
        engine.type("docker stop loquet")

    @isolated
    def test_addresses(self):
        """Each server must also pass the image's health check, which `docker run` waits for here."""
        engine = built(self)
        os.mkdir("settings")
        pathlib.Path("settings/loquetd.conf").write_text('listen = "127.0.0.1:8001"; in_memory = true;')
        for arguments, addresses in {
            "loquet:local": "0.0.0.0:7311 0.0.0.0:7313",
            "-e LOQUETD_LISTEN=127.0.0.1:8001 -e LOQUETD_IN_MEMORY=true loquet:local": "127.0.0.1:8001 0.0.0.0:7313",
            "-e LOQUETD_ADMIN=127.0.0.2:8003 loquet:local": "0.0.0.0:7311 127.0.0.2:8003",
            "-e LOQUETD_ADMIN=[::]:8003 loquet:local": "0.0.0.0:7311 :::8003",
            "-e LOQUETD_ADMIN= loquet:local": "0.0.0.0:7311",
            "loquet:local loquetd": "127.0.0.1:7311 127.0.0.1:7313",
            "-v settings:/etc/loquet loquet:local loquetd --config /etc/loquet/loquetd.conf": "127.0.0.1:8001 127.0.0.1:7313",
        }.items():
            with self.subTest(arguments):
                engine.type(f"docker run -d --name loquet -e LOQUETD_INSECURE=true {arguments}")
                engine.until(f"docker exec loquet loquet ping --endpoints 127.0.0.1:{8001 if '8001' in addresses else 7311}")
                self.assertCountEqual(re.findall(r"\S+:\d+", engine.type("docker exec loquet netstat -ltn")), addresses.split())
                engine.type("docker exec loquet env LOQUETD_ADMIN=127.0.0.1:9 loquet-healthcheck", status=1)
                engine.type("docker stop loquet")

    @covers(PAGE, "Keep locks in a volume")
    @isolated
    def test_a_durable_server_outlives_its_container(self):
        engine = built(self)
        start, (stop,) = lqmanual.commands_under(PAGE, "The image")[1], lqmanual.commands_under(PAGE, "Keep locks in a volume")
        engine.type(start)
        engine.type("curl --fail --header 'Host: loquet:7313' http://127.0.0.1:7313/metrics")
        engine.type("loquet run --wait 60 --lease 10m job -- timeout 500 sh -c 'until [ -e done ]; do sleep 0.1; done' &")
        engine.until("loquet who job")
        engine.type("loquet reserve frozen --reason audit")
        engine.type(stop)
        engine.type(start)
        engine.until("loquet status")
        self.assertIn("audit", engine.type("loquet acquire --lease 30 frozen", status=75))
        engine.type("loquet who job && touch done && wait $!")

    def test_content(self):
        root = pathlib.Path(lqprograms.find("LQ_IMAGE"))
        files = [path for path in root.rglob("*") if path.is_file() and not path.is_symlink()]
        self.assertLess(sum({path.stat().st_ino: path.stat().st_size for path in files}.values()), 30e6)
        self.assertEqual([path for path in files if path.stat().st_mode & 0o6026 != 0o4], [])
        for package in ("busybox", "libc6", "libraft-dev", "libsystemd0", "liburing2"):
            self.assertIn("\nVersion: ", (root / "var/lib/dpkg/status.d" / package).read_text())
            self.assertIn(root / "usr/share/doc" / package / "copyright", files)

    @isolated
    def test_the_context_is_enough_to_configure_the_build(self):
        folder = lqmanual.ROOT / "deploy/container"
        for name in re.findall(r"^!(.*)", (folder / "Dockerfile.dockerignore").read_text(), re.M):
            pathlib.Path("context", name).parent.mkdir(parents=True, exist_ok=True)
            run("cp", "-rs", lqmanual.ROOT / name, f"context/{name}")
        run("context/deploy/install-deps.sh", "build")
        run(*re.search(r"^RUN (cmake .*)", (folder / "Dockerfile").read_text(), re.M)[1].split(), cwd="context")

    @isolated
    def test_wrong_arguments_leave_nothing(self):
        script, before = "deploy/container/rootfs.sh", sorted(os.listdir())
        self.assertIn("usage:", run(script, "new", status=64))
        self.assertIn("already exists", run(script, "bin", LOQUETD, LOQUET, status=1))
        self.assertIn("nothing is not an executable file", run(script, "new", LOQUETD, "nothing", status=1))
        self.assertIn("expected dynamically linked programs", run(script, "new", LOQUETD, script, status=1))
        self.assertEqual(sorted(os.listdir()), before)


class Compose(Case):
    @isolated
    def test_late_names_and_new_addresses(self):
        engine = built(self, COMPOSE)
        engine.type(lqmanual.commands_under(COMPOSE, "Compose")[0])
        service = engine.services()["node1"]
        engine.start_service("node1", service)
        engine.wait_until_healthy("node1", engine.images[service["image"]].health)
        engine.type("docker compose exec node1 loquet cluster init --wait 1", status=69)
        self.assertLessEqual({"node2", "node3"}, engine.network.unknown)
        self.assertIn("one at a time", engine.block("Compose", "export COMPOSE_FILE"))
        token = engine.type(f"loquet acquire {ENDPOINTS} --wait 60 --lease 10m kept")
        engine.block("Compose", "docker compose down")
        engine.type("docker compose up --wait")
        engine.until("docker compose exec node1 loquet status")
        engine.type(f"loquet release {ENDPOINTS} kept {token}")

    @isolated
    def test_disasters(self):
        engine = built(self, COMPOSE)
        engine.block("Compose", "export COMPOSE_FILE")
        drill = recovery_drill.Drill(self, engine, recovery_drill.COMPOSE, "docker compose exec node1 loquet")
        drill.hold("saved")
        engine.type("loquet snapshot save --admin 127.0.0.1:7313,127.0.0.1:7323,127.0.0.1:7333 backup.snapshot")
        engine.type("docker compose down --volumes")
        engine.type("docker compose up --wait")
        drill.check_that_empty_nodes_wait()
        drill.rebuild(drill.steps.restore)
        drill.hold("later")
        drill.rebuild(drill.steps.recover)
        drill.start_over()


@unittest.skipUnless(HAS_TOOLS, "needs micromamba in PATH")
class ComposeWithTls(Case):
    @covers(COMPOSE, "Compose")
    @isolated
    def test_page(self):
        engine = built(self, COMPOSE)
        os.remove("bin/loquet")  # macOS and Windows have none
        self.assertEqual(engine.section("Compose").count("one at a time\n"), 2)
        engine.until("docker compose run --rm operator loquet status")
        tls = "--ca certificates/ca.pem --cert certificates/operator/cert.pem --key certificates/operator/key.pem"
        engine.type(f"{LOQUET} run {ENDPOINTS} {tls} --wait 60 key -- true")
        self.assertIn("TLS", engine.type(f"! {LOQUET} acquire --lease 30 {ENDPOINTS} key"))
