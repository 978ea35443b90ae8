"""Upgrades a release of the last published chart and image while clients hold and wait for locks."""

import os
import pathlib

from tests.cluster.upgrade.upgradecase import RELEASE
from tests.deploy.containers.kubernetes_case import IS_LONG, LOQUET, NODES, PAGE, KubernetesCase
from tests.deploy.containers.network import Host
from tests.deploy.containers.runtime import Container, Image, Spec
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual, lqprograms

REPOSITORY = "registry.example.org/loquet"
# Each job fails if its lock is lost or its outcome is unknown. The first holds a short lease throughout.
LOAD = """cd /load
loquet run --wait 60 --lease 5 kept-$NAME -- sh -c 'until [ -e enough ]; do sleep 1; done' & jobs=$!
for worker in 1 2; do
    until [ -e enough ]; do
        loquet run --wait 60 --lease 5 work -- sh -c 'echo $LOQUET_TOKEN; sleep 0.2; echo $LOQUET_TOKEN' || exit
    done >>tokens & jobs="$jobs $!"
done
for job in $jobs; do wait $job || exit; done
"""


class Upgrade(KubernetesCase):
    def start_load(self, image, label):
        """Starts clients in a container of their own, because the admin pod restarts too."""
        environment = {f"LOQUET_TLS_{name.upper()}": f"/load/tls/{name}.pem" for name in ("cert", "key", "ca")}
        environment["LOQUET_ENDPOINTS"] = ",".join(f"{name}.loquet-peers.locks.svc.cluster.local" for name in NODES)
        environment["NAME"] = label
        spec = Spec(f"load-{label}", ["sh", "-c", LOAD], image.user, environment=environment, mounts=[("load", "/load", False)])
        return Container(image, Host(self.kubelet.network), spec)

    def tokens(self):
        return [int(line) for line in pathlib.Path("load/tokens").read_text().split()]

    @isolated
    def test_no_lock_is_lost(self):
        self.begin()
        released = pathlib.Path(lqprograms.find("LQ_RELEASED"), RELEASE.name)
        old, new = Image(), Image()
        run("cp", "--remove-destination", released / "bin/loquetd", released / "bin/loquet", old.root / "usr/bin")
        self.kubelet.images = {f"{REPOSITORY}:{RELEASE.name}": old, f"{REPOSITORY}:new": new}
        self.shell.block("Install with existing secrets", "hosts=")
        values = f"image.repository={REPOSITORY}" + ("" if IS_LONG else ",stopDelaySeconds=2")
        self.shell.type(f"helm -n locks install loquet {released}/source/deploy/helm/loquet --set {values}")
        for command in lqmanual.commands_under(PAGE, "Install with cert-manager")[1:]:
            self.shell.type(command)
        self.shell.until(f"{LOQUET} ping")

        self.shell.type("mkdir load && cp -r certificates/operator load/tls && chmod -R a+rwX load")
        loads, before = [self.start_load(old, "old"), self.start_load(new, "new")], dict(self.kubelet.pods)
        until("the clients are at work", lambda: os.path.exists("load/tokens") and self.tokens())
        self.shell.type("helm -n locks upgrade loquet deploy/helm/loquet --reuse-values --set image.tag=new --wait", seconds=300)
        self.assertEqual([name for name in NODES if self.kubelet.pods[name] is before[name]], [])
        self.shell.until(f"{LOQUET} cluster raise")
        count = len(self.tokens())
        until("the clients are still at work", lambda: len(self.tokens()) > count or not any(load.runs() for load in loads))
        pathlib.Path("load/enough").touch()
        for load in loads:
            self.assertEqual(load.process.wait(60), 0, load.log.read_text())
        self.assertEqual(self.tokens(), sorted(2 * list(set(self.tokens()))))
