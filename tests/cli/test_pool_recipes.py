"""Runs the recipes of docs/pools.md."""

import pathlib
import re

from clicase import ScriptCase
from lqprograms import ROOT


def recipes(title):
    section = (ROOT / "docs/pools.md").read_text().partition("\n## %s\n" % title)[2].partition("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S)


class Recipes(ScriptCase):
    def test_a_free_item(self):
        listed, from_file = recipes("Run a job on a free item")
        self.script("train", "echo $LOQUET_ITEM $LOQUET_SLOT")
        self.script("test-on", 'echo "$1"')
        self.output("acquire", "--pool", "gpu0,gpu1,gpu2", "gpus")
        self.assertEqual(self.shell(listed).end(), (0, "gpu1 1\n", ""))
        for text, item in ((b"# lab 2\r\nphone A\r\nphone B\r\n", "phone A\n"), (b"4711\n", "4711\n")):
            pathlib.Path(self.folder, "devices.txt").write_bytes(text)
            self.assertEqual(self.shell(from_file).end(), (0, item, ""))

    def test_worker_ids(self):
        self.script("worker", 'echo "$@"')
        self.output("acquire", "--pool", 1024, "worker-ids")
        self.assertEqual(self.shell(*recipes("Assign worker IDs")).end(), (0, "--id 1\n", ""))

    def test_several_steps(self):
        self.script("deploy", 'echo "$1"')
        self.assertEqual(self.shell(*recipes("Keep an item across several steps")).end(), (0, "staging-a\nreleased staging\n", ""))

    def test_draining(self):
        self.script("update-drivers", "echo updated")
        token = self.ask("acquire", "--pool", "gpu0,gpu1", "gpus")["token"]
        drain, client = self.shell(*recipes("Change the list")), self.connect()
        self.until(lambda: client.look(b"gpus").waiters == 1, "it waits")
        self.assertSays(self.loquet("acquire", "--pool", "gpu0,gpu1", "gpus"), 75)
        self.output("release", "gpus", token)
        self.assertEqual(drain.end(), (0, "updated\n", ""))
        self.assertEqual(self.ask("acquire", "--pool", "gpu2,gpu3", "gpus")["item"], "gpu2")

    def test_fencing(self):
        self.script("write-to", 'echo "$1"')
        stale, other = (self.ask("acquire", "--pool", "disk0,disk1", "disks")["token"] for _ in range(2))
        self.output("release", "disks", stale)
        self.assertEqual(self.shell(*recipes("Protect an item from a paused holder")).end(), (0, "disk0\n", ""))
        for item, token, code in (("disk0", stale, 76), ("disk1", other, 0)):
            self.assertEqual(self.loquet("fence", "--state", item + ".fence", token, "true", cwd=self.folder)[0], code)
