"""Provokes the symptoms in docs/troubleshooting.md, and runs the commands that the page gives for them."""

import pathlib
import re

from tests.deploy.site import doc_blocks
from tests.deploy.site.doc_blocks import ROOT, covers
from tests.deploy.site.lqshell import Case, Shell, isolated

PAGE = "docs/troubleshooting.md"
HOSTS = "127.0.0.1,127.0.0.2,127.0.0.3"
NODE = """node_id = {0}; data_dir = "data{0}"; listen = "127.0.0.{0}:7311"; peer = "127.0.0.{0}:7312"; admin = "127.0.0.{0}:7313";
initial_cluster = "1=127.0.0.1:7312,2=127.0.0.2:7312,3=127.0.0.3:7312"; create_delay_ms = 0;
"""


class Symptoms(Case):
    def standalone(self, options=""):
        self.shell = Shell(PAGE)
        self.shell.type(f"loquetd {options} & server=$!")
        self.shell.until("loquet ping")

    def cluster(self):
        self.shell = Shell(PAGE)
        self.shell.type(f"export LOQUET_ENDPOINTS={HOSTS} LOQUET_ADMIN={HOSTS}")
        for node in (1, 2, 3):
            pathlib.Path(f"{node}.conf").write_text(NODE.format(node))
            self.shell.type(f"loquetd --config {node}.conf & node{node}=$!")
        self.shell.until("{ loquet status || true; } | grep '3 of 3'")

    def create(self):
        self.shell.type("loquet cluster init")
        self.shell.until("loquet status")

    def assertQuoted(self, words, said):
        self.assertIn(words, said)
        self.assertIn(words, doc_blocks.spans(PAGE))

    @covers(PAGE, "A lock was lost")
    @isolated
    def test_a_lost_lock(self):
        self.standalone()
        self.shell.type("token=$(loquet acquire --name web-3 --lease 1s nightly)")
        self.shell.until("loquet why nightly | grep ' ago because '")
        self.shell.type("loquet release nightly $token", status=76)
        shown = doc_blocks.block(PAGE, "$ loquet why").text.partition("\n")[2]
        numbers = re.compile(r"\d[\d.]*( m?s\b| min\b)?")
        self.assertEqual(numbers.sub("N", self.shell.section("A lock was lost")), numbers.sub("N", shown))
        said = self.shell.type("loquet run --lease 3s other -- sh -c \"kill -STOP $server; sleep 60\"", status=76)
        self.assertQuoted("no renewal was confirmed in time", said)

    @covers(PAGE, "An acquire waits or is busy", "A lock is stuck")
    @isolated
    def test_a_held_lock(self):
        self.standalone("--lock-quota 1")
        self.shell.type("loquet acquire --name web-3 --lease 10m nightly")
        self.assertQuoted("has reached its lock quota (lock_quota)", self.shell.type("loquet acquire other", status=75))
        self.assertIn("100% of its lock_quota", self.shell.type("loquet status"))
        for column in ("RENEWED", "LEFT"):
            self.assertQuoted(column, self.shell.section("An acquire waits or is busy"))
        self.shell.agree(*doc_blocks.commands_under(PAGE, "A lock is stuck"))
        self.assertIn("web-3 hangs", self.shell.type("loquet why nightly"))

    @isolated
    def test_a_deadlock(self):
        self.standalone()
        for own, other in ("ab", "ba"):
            inner = f"until loquet who {other} >/dev/null; do sleep 0.1; done; loquet run --name job-{own} --wait 60 {other} -- true"
            self.shell.type(f"loquet run --name job-{own} {own} -- sh -c '{inner}' & {own}=$!")
        self.assertIn("loquet locks --waiting", doc_blocks.spans(PAGE))
        self.shell.until("test $(loquet locks --waiting | grep -c job-) = 2")
        self.assertRegex(self.shell.type("loquet show a"), "(?s)job-a.*job-b")
        self.assertRegex(self.shell.type("loquet show b"), "(?s)job-b.*job-a")
        self.shell.type("kill $a && wait $b")

    @covers(PAGE, "A client cannot connect")
    @isolated
    def test_no_connection(self):
        self.standalone()
        (ping,) = doc_blocks.commands_under(PAGE, "A client cannot connect")
        self.shell.type(ping)
        self.assertQuoted("Connection refused", self.shell.type(f"LOQUET_ENDPOINTS=127.0.0.2 {ping}", status=69))
        self.assertQuoted("does not speak the protocol", self.shell.type(f"LOQUET_ENDPOINTS=127.0.0.1:7313 {ping}", status=69))
        self.assertQuoted("timed out connecting", self.shell.type(f"kill -STOP $server; {ping}", status=69))

    @covers(PAGE, "There is no leader, or a node is not ready")
    @isolated
    def test_no_leader(self):
        self.cluster()
        (status,) = doc_blocks.commands_under(PAGE, "There is no leader, or a node is not ready")
        self.assertQuoted("its data directory is empty", self.shell.type(status, status=77))
        self.assertQuoted("has no leader", self.shell.type("loquet acquire --endpoints 127.0.0.1 nightly", status=69))
        self.create()
        self.shell.type("kill -KILL $node2 $node3")
        self.shell.until(f"{{ {status} || true; }} | grep 'not ready: no leader is known'")

    @covers(PAGE, "A node refuses to start")
    @isolated
    def test_a_damaged_node(self):
        self.cluster()
        self.create()
        self.shell.type("kill $node1; wait $node1")
        self.shell.filled = {"/etc/loquet/loquetd.conf": "1.conf", "/var/lib/loquet": "data1"}
        self.assertIn("verdict: good", self.shell.section("A node refuses to start"))
        check, inspect = doc_blocks.commands_under(PAGE, "A node refuses to start")
        with min(pathlib.Path("data1").glob("segment-*")).open("r+b") as segment:
            segment.write(b"damage")
        self.assertQuoted("corrupt", self.shell.type(inspect, status=2))
        self.shell.type("loquetd --config 1.conf", status=3)
        self.assertIn("unknown key", self.shell.type(f"echo 'lisen = 1;' >>1.conf; {check}", status=64))

    @isolated
    def test_a_lost_disk(self):
        self.cluster()
        self.create()
        self.shell.type("kill $node1; wait $node1; rm -r data1; loquetd --config 1.conf &")
        self.shell.until("{ loquet status || true; } | grep 'not ready: .*loquet member replace'")
        self.assertQuoted("is contacting this node", self.shell.type("loquet status", status=77))
        self.assertIn("loquet member replace", self.shell.type("loquet cluster init", status=78))


class Quotations(Case):
    def test_listed_messages_exist(self):
        files = (path for folder in ("server", "consensus", "client/c", "client/cli") for path in (ROOT / folder).rglob("*.[ch]"))
        source = re.sub(r'"[\s\\]+"', "", "".join(path.read_text() for path in files))
        for page in (PAGE, "docs/inspecting-locks.md"):
            quoted = re.findall(r"^[-|] ((?:`[^`]*`(?:, )?)+)", (ROOT / page).read_text(), re.M)
            self.assertTrue(quoted)
            for words in set(re.findall("`(.*?)`", "".join(quoted))) - {"Connection refused"}:  # from the C library
                self.assertTrue(words in source, f"{page}: {words}")
