"""Provokes the symptoms in docs/operate/troubleshooting.md, and runs the commands that the page gives for them."""

import pathlib
import re

from tests.deploy.site.lqshell import Case, Shell, isolated
from tests.deploy.site.shown_output import assert_shown, assert_transcript, normalize
from tests.support import lqmanual
from tests.support.lqmanual import covers, span

PAGE = "docs/operate/troubleshooting.md"
NO_CONNECTION, NO_LEADER = "A client cannot connect", "There is no leader, or a node is not ready"
HOSTS = "127.0.0.1,127.0.0.2,127.0.0.3"
NODE = """node_id = {0}; data_dir = "data{0}"; listen = "127.0.0.{0}:7311"; peer = "127.0.0.{0}:7312"; admin = "127.0.0.{0}:7313";
initial_cluster = "1=127.0.0.1:7312,2=127.0.0.2:7312,3=127.0.0.3:7312"; create_delay_ms = 0;
"""


class Symptoms(Case):
    def single(self, options=""):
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

    @covers(PAGE, "A lock was lost")
    @isolated
    def test_a_lost_lock(self):
        self.single()
        self.shell.type("token=$(loquet acquire --name web-3 --lease 1s nightly)")
        self.shell.until("loquet why nightly | grep ' ago because '")
        self.shell.type("loquet release nightly $token", status=76)
        shown = lqmanual.block(PAGE, "A lock was lost").text.partition("\n")[2]
        numbers = re.compile(r"\d[\d.]*( m?s\b| min\b)?")
        self.assertEqual(numbers.sub("N", self.shell.section("A lock was lost")), numbers.sub("N", shown))
        said = self.shell.type("loquet run --lease 3s other -- sh -c \"kill -STOP $server; sleep 60\"", status=76)
        self.assertIn(span(PAGE, "A lock was lost", "no renewal was confirmed in time"), said)

    @isolated
    def test_a_held_lock(self):
        self.single("--lock-quota 1")
        self.shell.type("loquet renew --lease 4m nightly $(loquet acquire --name web-3 --lease 4m nightly)")
        self.assertIn("has reached its lock quota (lock_quota)", self.shell.type("loquet acquire --lease 30 other", status=75))
        self.assertIn("100% of its lock_quota", self.shell.type("loquet status"))
        shown = self.shell.type(span(PAGE, "A lock is stuck", "loquet show").replace("KEY", "nightly"))
        for column in (span(PAGE, "A lock is stuck", "RENEWED"), span(PAGE, "A lock is stuck", "LEFT")):
            self.assertIn(column, shown)
        self.assertIn("HOLDER TOKEN HELD FOR LEASE LEFT RENEWED NODE\nweb-N (N) N N N N N ago N\n", normalize(shown))
        self.shell.agree(*lqmanual.block(PAGE, "A lock is stuck", "$ loquet force-release").commands)
        self.assertIn("web-3 hangs", self.shell.type("loquet why nightly"))

    @covers(PAGE, "Deadlocks")
    @isolated
    def test_a_deadlock(self):
        self.single()
        for own, other in ("ab", "ba"):
            inner = f"until loquet who {other} >/dev/null; do sleep 0.1; done; loquet run --name job-{own} --wait 60 {other} -- true"
            self.shell.type(f"loquet run --name job-{own} {own} -- sh -c '{inner}' & {own}=$!")
        waiting, show_a, show_b = lqmanual.commands_under(PAGE, "Deadlocks")
        self.shell.until(f"test $({waiting} | grep -c job-) = 2")
        self.assertEqual(self.shell.type(waiting).count("job-"), 2)
        self.assertRegex(self.shell.type(show_a), "(?s)job-a.*job-b")
        self.assertRegex(self.shell.type(show_b), "(?s)job-b.*job-a")
        self.shell.type("kill $a && wait $b")

    @covers(PAGE, NO_CONNECTION)
    @isolated
    def test_no_connection(self):
        self.single()
        (ping,) = lqmanual.commands_under(PAGE, NO_CONNECTION)
        assert_transcript(lqmanual.block(PAGE, NO_CONNECTION), self.shell.type(ping))
        self.assertIn(span(PAGE, NO_CONNECTION, "Connection refused"), self.shell.type(f"LOQUET_ENDPOINTS=127.0.0.2 {ping}", status=69))
        said = self.shell.type(f"LOQUET_ENDPOINTS=127.0.0.1:7313 {ping}", status=69)
        self.assertIn(span(PAGE, NO_CONNECTION, "does not speak the protocol"), said)
        self.assertIn(span(PAGE, NO_CONNECTION, "timed out connecting"), self.shell.type(f"kill -STOP $server; {ping}", status=69))

    @covers(PAGE, NO_LEADER)
    @isolated
    def test_no_leader(self):
        self.cluster()
        (status,) = lqmanual.commands_under(PAGE, NO_LEADER)
        self.assertIn(span(PAGE, NO_LEADER, "its data directory is empty"), self.shell.type(status, status=77))
        self.assertIn(span(PAGE, NO_LEADER, "has no leader"),
                      self.shell.type("loquet acquire --lease 30 --endpoints 127.0.0.1 nightly", status=69))
        self.create()
        self.shell.type("kill -KILL $node2 $node3")
        self.shell.until(f"{{ {status} || true; }} | grep 'not ready: no leader is known'")

    @covers(PAGE, "The leader keeps changing")
    @isolated
    def test_the_time_that_a_server_waits_for_a_cpu(self):
        self.single()
        self.shell.filled = {"sleep 10": "loquet ping"}
        first_ns = int(self.shell.type("cat /proc/$server/schedstat").split()[1])
        before_ms, after_ms = map(int, re.findall(r"waited (\d+) ms", self.shell.section("The leader keeps changing")))
        last_ns = int(self.shell.type("cat /proc/$server/schedstat").split()[1])
        readings = [round(first_ns / 1e6), before_ms, after_ms, round(last_ns / 1e6)]
        self.assertEqual(readings, sorted(readings))

    @covers(PAGE, "A node refuses to start")
    @isolated
    def test_a_damaged_node(self):
        self.cluster()
        self.create()
        self.shell.type("kill $node1; wait $node1")
        self.shell.filled = {"/etc/loquet/loquetd.conf": "1.conf", "/var/lib/loquet": "data1"}
        assert_shown(PAGE, "A node refuses to start", self.shell.section("A node refuses to start"))
        check, inspect = lqmanual.commands_under(PAGE, "A node refuses to start")
        with min(pathlib.Path("data1").glob("segment-*")).open("r+b") as segment:
            segment.write(b"damage")
        self.assertIn(span(PAGE, "A node refuses to start", "corrupt"), self.shell.type(inspect, status=2))
        self.shell.type("loquetd --config 1.conf", status=3)
        self.assertIn("unknown key", self.shell.type(f"echo 'lisen = 1;' >>1.conf; {check}", status=64))

    @isolated
    def test_a_lost_disk(self):
        self.cluster()
        self.create()
        self.shell.type("kill $node1; wait $node1; rm -r data1; loquetd --config 1.conf &")
        self.shell.until("{ loquet status || true; } | grep 'not ready: .*loquet member replace'")
        self.assertIn(span(PAGE, NO_LEADER, "is contacting this node"), self.shell.type("loquet status", status=77))
        self.assertIn("loquet member replace", self.shell.type("loquet cluster init", status=78))

    @isolated
    def test_the_warnings_of_a_single_server_give_their_remedies(self):
        self.single()  # Its directory is on tmpfs.
        self.shell.until("loquet status | grep 'no redundancy: .*grow it to three nodes'")
        self.shell.type("loquet status | grep 'is in memory .*move the directory .*first save a backup'")

    @isolated
    def test_the_warning_of_a_missing_voter_gives_its_remedy(self):
        self.cluster()
        self.create()
        self.shell.type("kill -KILL $node3")
        self.shell.until("{ loquet status || true; } | grep 'no spare voter: node 3 .*Repair or replace it'")
