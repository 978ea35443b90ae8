"""Tests loquet-setup and loquet-install-node without systemd, with the commands in the manual and the monitoring
guide. A stand-in for ssh installs each host's bundle below hosts/HOST. tests/deploy/packages tests them on real machines."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import tarfile

from tests.deploy.site.lqshell import Case, Shell, isolated, run, until
from tests.deploy.site.shown_output import assert_shown
from tests.support import lqmanual
from tests.support.lqmanual import ROOT, covers

PAGE = "docs/install/servers.md"
MEMBERSHIP = "docs/operate/nodes.md"
ACCESS = "docs/operate/access.md"
GUIDE = "docs/operate/monitoring.md"
HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
SETUP = "loquet-setup " + " ".join(HOSTS)
SSH = r"""#!/bin/bash
while [[ $1 == -* ]]; do shift 2; done
exec "${@:2}" --prefix "$HOME/hosts/${1#*@}"
"""


def contents(folder):
    return {path: path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file()}


class SetupCase(Case):
    def prepare(self):
        run("ip", "link", "add", "eth0", "up", "type", "bridge")
        for number in (1, 2, 3, 4, 5, 13):
            run("ip", "address", "add", f"10.0.0.{number}/24", "dev", "eth0")
        if os.path.isdir("/etc/loquet"):
            run("mount", "-t", "tmpfs", "tmpfs", "/etc/loquet")
        os.symlink(ROOT / "deploy/setup/setup.sh", "bin/loquet-setup")
        os.symlink(ROOT / "deploy/setup/install-node.sh", "bin/loquet-install-node")
        os.symlink(ROOT / "deploy/setup/reset-node.sh", "bin/loquet-reset-node")
        pathlib.Path("bin/ssh").write_text(SSH)
        os.chmod("bin/ssh", 0o755)
        self.shell, self.servers = Shell(PAGE), {}

    def start(self, host):
        # A long election timeout keeps a busy machine from causing an election between two commands.
        with open(f"{host}.log", "a") as log:
            self.servers[host] = subprocess.Popen(["loquetd", "--config", f"hosts/{host}/etc/loquet/loquetd.conf", "--election-ms", "2000",
                                                   "--create-delay-ms", "0"], stderr=log)

    def stop(self, host):
        self.servers[host].kill()
        self.servers.pop(host).wait()

    def beside(self, script, *arguments):
        process = subprocess.Popen([ROOT / "tests/deploy/packages" / script, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   text=True)
        self.assertTrue(process.stdout.readline())
        return process

    def reload(self):
        for server in self.servers.values():
            run("loquetd", "--reload", server.pid)


class Cluster(SetupCase):
    @covers(PAGE, "Check the cluster")
    @isolated
    def test_a_job_keeps_its_lock(self):
        self.prepare()
        watcher = self.beside("watch_ports.py")
        *install, init = lqmanual.commands_under(PAGE, "Create a three-node cluster")
        self.assertEqual([line.strip() for line in self.shell.type(install[0]).splitlines() if line[:1] == " "], [*install[1:], init])
        for host, command in zip(HOSTS, install[1:], strict=True):
            self.assertIn(init, self.shell.type(command))
            self.start(host)
        self.assertIn("done: created cluster", self.shell.type(init))
        self.shell.until("loquet status")
        assert_shown(PAGE, "Check the cluster", self.shell.section("Check the cluster"))
        self.start_job()
        for step in (self.check_privileges, self.rotate, self.move, self.replace):
            step()
            self.shell.until("loquet status")
        self.assertNotIn("loquet member", self.shell.type("loquet-setup"))
        self.shell.type("loquet renew nightly-job $(cat token) && touch done && wait $job")
        self.assertEqual(set(watcher.communicate(timeout=120)[0].splitlines()), {f"{port} protected" for port in (7311, 7312, 7313)})

    def start_job(self):
        add, use = lqmanual.commands_under(ACCESS, "Add a client")
        self.shell.type(add)
        self.reload()
        self.shell.until("loquet status")
        self.shell.type(use.replace(" nightly-report", " --wait 60 nightly-report"))
        self.shell.type(use.partition(" nightly-report")[0] + " --wait 60 --lease 60 nightly-job -- "
                        "sh -c 'printenv LOQUET_TOKEN >token; until [ -e done ]; do sleep 0.1; done' & job=$!")
        self.shell.until("[ -s token ]")

    def check_privileges(self):
        on_node = "LOQUET_CONFIG=hosts/10.0.0.1/etc/loquet/loquet.conf loquet "
        self.shell.type(on_node + "run --wait 60 loquet/restart -- true && " + on_node + "snapshot save --wait 60 backup")
        for command in ("acquire --lease 30 other", "member demote 3"):
            self.assertIn("lacks the right", self.shell.type(on_node + command, 79))
        ca_key = pathlib.Path("loquet-cluster/certificates/ca.key").read_bytes()
        for folder in ("loquet-cluster/bundles", "loquet-cluster/prometheus", "hosts"):
            self.assertFalse([path for path, text in contents(folder).items() if ca_key in text])

    def rotate(self):
        self.shell.type("loquet-setup --lifetime 1h --ssh root")
        for host in HOSTS:
            self.shell.until(f"loquet status --json --admin {host} | jq -e '.nodes[0].status.security.certificate_days == 0'; "
                             "[ ${PIPESTATUS[1]} = 0 ]")

    def change(self, heading, host):
        setup, finish, *_ = lqmanual.commands_under(MEMBERSHIP, heading)
        self.assertIn(finish, self.shell.type(setup))
        self.reload()
        self.start(host)
        self.shell.type(finish)

    def move(self):
        self.stop("10.0.0.3")
        self.shell.type("cp -rL hosts/10.0.0.3/etc/loquet/bundle before-move")
        self.shell.type("mv hosts/10.0.0.3 hosts/10.0.0.13 && sed -i s,hosts/10.0.0.3,hosts/10.0.0.13, hosts/10.0.0.13/etc/loquet/*.conf")
        self.change("Change a node's address", "10.0.0.13")
        for folder in ("before-move/tls", "before-move/maintenance"):
            ping = f"loquet ping --endpoints 10.0.0.1 --cert {folder}/cert.pem --key {folder}/key.pem"
            self.assertIn("revoked", self.shell.type(ping, 79))
        self.shell.until("loquet-setup --ssh root | grep 'has stored the revocations'")

    def replace(self):
        self.assertIn("is still running", self.shell.type("loquet-setup --replace 10.0.0.2=10.0.0.4", 1))
        self.assertIn("loquet member remove 2", self.shell.type("loquet-setup --add 10.0.0.4 --remove 10.0.0.2", 1))
        # An interrupted --add leaves a certificate for the next node ID, with another host.
        self.shell.type("deploy/certificates.sh --dir loquet-cluster/certificates --node node4=10.0.0.44")
        self.stop("10.0.0.2")
        self.shell.until("(loquet status --json || true) | jq -e '[.nodes[].status.role] | index(\"leader\")'")
        self.change("If the machine is lost", "10.0.0.4")
        old = "LOQUET_CONFIG=hosts/10.0.0.2/etc/loquet/loquet.conf loquet ping --endpoints 10.0.0.1"
        self.assertIn("revoked", self.shell.type(old, 79))

    @isolated
    def test_grow_and_shrink(self):
        self.prepare()
        self.shell.type(SETUP + " --ssh root")
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster init --wait 60")
        setup, join = lqmanual.block(MEMBERSHIP, "Add nodes", "$ loquet-setup").commands
        self.assertIn(join, self.shell.type(setup))
        self.reload()
        for host in ("10.0.0.4", "10.0.0.5"):
            self.start(host)
        self.shell.type(join)
        self.shell.type("""loquet member list --json | jq -e '[.members[] | select(.role == "voter").node] | sort == [1, 2, 3, 4, 5]'""")
        self.assertNotIn(join, self.shell.type("loquet-setup --ssh root"))
        self.assertIn("revoked", self.shell.type("loquet member remove 4 && loquet-setup --remove 10.0.0.4 --ssh root"))
        self.replace_a_running_node()

    def replace_a_running_node(self):
        self.stop("10.0.0.4")
        self.shell.type("loquet-setup --add 10.0.0.13 --ssh root")
        self.start("10.0.0.13")
        self.shell.type("loquet member replace 2 6 10.0.0.13:7312 && loquet-setup --remove 10.0.0.2 --ssh root")
        self.shell.type("""loquet member list --json | jq -e '[.members[] | select(.role == "voter").node] | sort == [1, 3, 5, 6]'""")

    @isolated
    def test_the_watcher_notices_a_plaintext_port(self):
        self.prepare()
        watcher = self.beside("watch_ports.py")
        subprocess.Popen(["loquetd", "--insecure", "--listen", "10.0.0.1:7311", "--admin", "10.0.0.1:7313"], stderr=subprocess.DEVNULL)
        self.shell.until("loquet status --admin 10.0.0.1")
        self.assertEqual(sorted(watcher.communicate(timeout=120)[0].splitlines()), ["7311 unprotected", "7313 unprotected"])

    @isolated
    def test_an_alert_reaches_the_recipient(self):
        """Uses the generated and the documented configuration, with shorter intervals and no `for` durations."""
        self.prepare()
        self.shell.type(SETUP + " --ssh root")
        for host in HOSTS:
            self.start(host)
        sink = self.beside("mail_sink.py", "mail")
        self.shell.type("cp -r loquet-cluster/prometheus loquet && sed s/15s/500ms/g loquet/prometheus.yml >prometheus.yml")
        self.shell.type("sed -i '/^ *for:/d' loquet/alerts.yml")
        configure = lqmanual.block(GUIDE, "Send alerts to someone", "TO=").text.rpartition("systemctl")[0]
        self.shell.type(configure.replace("/etc/prometheus/", "").replace("10s", "0s"))
        commands = "\n".join(lqmanual.commands_under(GUIDE, "Scrape the nodes", "Send alerts to someone"))
        for program, more in (("prometheus-alertmanager", "--config.file=alertmanager.yml --storage.path=alerts"),
                              ("prometheus", "--config.file=prometheus.yml --storage.tsdb.path=series --rules.alert.resend-delay=1s")):
            documented = re.search(rf'ARGS="(.*)"\' >/etc/default/{program}$', commands, re.M)[1]
            self.shell.type(f"{program} {documented} {more} >{program}.log 2>&1 &")
        self.shell.until(lqmanual.block(GUIDE, "Send alerts to someone", "amtool").text)
        for alert in ("LoquetTest", "LoquetNoCluster"):
            self.shell.until(f"grep '^Subject: .*FIRING.*{alert}' mail")
        self.shell.type("grep 'RCPT TO:<ops@example.org>' mail")
        for query in lqmanual.recipes("docs/reference/metrics.md", "Write your own queries"):
            self.shell.until(f"promtool query instant http://127.0.0.1:9090 {shlex.quote(query)} | grep '=>'")
        sink.communicate(timeout=120)


class Input(SetupCase):
    @isolated
    def test_hosts_as_people_type_them(self):
        self.prepare()
        self.shell.type("loquet-setup --port 8000 $' Node-A.Example.\\r\\n[FD00:0:0:0::0A], 10.0.0.3 ' 1:0:0:2:0:0:0:3 b")
        self.assertEqual(json.loads(pathlib.Path("loquet-cluster/prometheus/targets.json").read_text())[0]["targets"],
                         ["node-a.example:8002", "[fd00::a]:8002", "10.0.0.3:8002", "[1:0:0:2::3]:8002", "b:8002"])
        for host in ("node-a.example", "fd00::a"):
            self.shell.type(f"loquet-install-node --prefix {host[0]} --listen 0.0.0.0 loquet-cluster/bundles/{host}.tar")
        self.shell.type("echo '127.0.1.1 b' >names && mount --bind names /etc/hosts")
        self.shell.type("loquet-install-node --prefix b loquet-cluster/bundles/b.tar")
        self.assertRegex(pathlib.Path("b/etc/loquet/loquetd.conf").read_text(), r'peer = "b:8001";\npeer_listen = "(0.0.0.0|\[::\]):8001"')

    @isolated
    def test_invalid_arguments_create_nothing(self):
        self.prepare()
        for words, why in (
            ("", "at least three"), ("A", "given twice"), ("c:7311", "leave out the port"), ("'[::2]:7311'", "leave out the port"),
            ("https://c/", "not a URL"), ("root@c", "--ssh"), ("10.0.0.256", "invalid IPv4"), ("010.0.0.1", "leading zeros"),
            ("1:::2", "invalid IPv6"), ("fe80::1%eth0", "without a zone"), ("0.0.0.0", "does not identify"), ("127.0.0.1", "loopback"),
            ("'*.example'", "invalid host name"), ("$'c\\e[2J'", "'c?[2J'"), ("bücher", "ASCII"), ("c --lifetime 90", "a unit"),
            ("c --lock-quota 0", "invalid quota"), ("c --lock-quota x=1,x=2", "two quotas"), ("c --client operator", "reserved"),
            ("c --client x", "'x=*' for all keys"), ("c --token x", "'x=*' for all keys"), ("c --client", "needs a value"),
            ("c --add d", "there is no cluster"),
            ("c --client 'x=jobs/*/nightly'", "only allowed at the end"),
            *((f"c --dns-name {name}", why) for name, why in (
                ("'*.example'", "wildcard"), ("x:7311", "a port"), ("https://x/", "a URL"), ("localhost", "such as"), ("bücher", "ASCII"),
                ("10.0.0.9", "not the address"), ("'[fd00::9]'", "not the address"), ("' , '", "needs a value"), ("x,X.", "given twice"),
                ("x --dns-name x", "given twice"), ("x,none", "cannot be combined"), ("v,w,x,y,z", "at most 4"), ("Operator", "reserved"),
                ("node7-maintenance", "reserved"), ("C.", "the host of one"), ("x --admin x", "as a client"))),
        ):
            self.assertIn(why, self.shell.type("loquet-setup a b " + words, 64), words)
        self.assertEqual(sorted(os.listdir()), ["bin", "deploy"])

    @isolated
    def test_secrets_are_not_repeated(self):
        self.prepare()
        key = "$(openssl genpkey -algorithm ed25519%s)"
        for command, status in (("loquet-setup --revoke-token", 64), ("deploy/certificates.sh --revoke", 64),
                                ("loquet-install-node", 64), ("deploy/cluster.sh", 1)):
            for secret in (key % "", key % " | base64", "lqt_" + "5e" * 32):
                said = self.shell.type(f'{command} "{secret}"', status)
                self.assertRegex(said, r"^[a-z-]+: an argument contains a private key or a bearer token: [a-z -]+$")

    @isolated
    def test_later_runs(self):
        self.prepare()
        self.shell.type("mkdir -p .config/loquet && echo 'lease = 60; // ca = 1' >.config/loquet/loquet.conf && "
                        + SETUP + " --client 'worker=*'")
        before = contents("loquet-cluster/certificates")
        self.shell.type("loquet-setup 10.0.0.3,10.0.0.1,10.0.0.2")
        for words, status, why in (("a b c", 64, "use --move"), ("--move a=b", 64, "no node is on a"), ("--add a", 1, "running cluster"),
                                   ("--move 10.0.0.1=10.0.0.2", 64, "already on"), ("--new-ca --renew", 64, "cannot be combined")):
            self.assertIn(why, self.shell.type("loquet-setup " + words, status))
        self.assertEqual(contents("loquet-cluster/certificates"), before)
        self.assertIn("export LOQUET_CONFIG=", self.shell.type("loquet-setup --dir other a b c"))
        self.assertRegex(pathlib.Path(".config/loquet/loquet.conf").read_text(),
                         r'^lease = 60; // ca = 1\n@include ".*/loquet-cluster/.*"\n$')
        self.shell.type("deploy/certificates.sh --dir loquet-cluster/certificates --lifetime 1s --renew --client worker")
        self.assertIn("renewed for 365d: worker\n", self.shell.type("loquet-setup"))
        self.shell.type("loquet-setup --new-ca && loquet-setup --renew && loquet-setup --drop-old-ca --revoke operator --ssh root")

    @isolated
    def test_another_role_for_a_known_name_is_reported_as_unchanged(self):
        self.prepare()
        self.shell.type(SETUP + " --admin alice")
        said = self.shell.type("loquet-setup --renew --revoke alice --viewer alice")
        self.assertEqual(re.findall(r"permissions of (\S+) are unchanged", said), ["alice"])

    @isolated
    def test_root_does_not_take_over_the_files_of_another_user(self):
        self.prepare()
        self.shell.type(SETUP)
        before = contents("loquet-cluster")
        # A user namespace has only one user, so a stand-in reports the owner.
        self.shell.type(r"printf '#!/bin/sh\necho alice\n' >bin/stat && chmod +x bin/stat")
        self.assertIn("belongs to alice", self.shell.type("loquet-setup --renew", 1))
        self.assertEqual(contents("loquet-cluster"), before)

    @isolated
    def test_a_node_that_hangs_does_not_block_the_others(self):
        self.prepare()
        pathlib.Path("bin/ssh").write_text(SSH.replace("exec", '[ "$1" != 10.0.0.1 ] || exec sleep 1000\nexec'))
        pathlib.Path("bin/timeout").write_text('#!/bin/bash\n[[ $* != *10.0.0.1* ]] || set -- "${@/#10m/0.1}"\n'
                                               'exec /usr/bin/timeout "$@"\n')
        os.chmod("bin/timeout", 0o755)
        self.assertIn("failed on 10.0.0.1:", self.shell.type(SETUP + " --ssh root", 1))
        self.assertEqual(sorted(os.listdir("hosts")), HOSTS[1:])

    @isolated
    def test_expired_certificates_do_not_pile_up_after_a_valid_one(self):
        self.prepare()
        issued = []
        for lifetime in ("365d", "1s", "1s", "40d", "1h"):
            if lifetime == "40d":
                self.shell.until("! openssl x509 -checkend 0 -in certificates/x/cert.pem && sleep 1")
            self.shell.type(f"deploy/certificates.sh --renew --client 'x=*' --lifetime {lifetime}")
            issued.append(pathlib.Path("certificates/x/cert.pem").read_text())
        self.shell.type("deploy/certificates.sh --revoke x")
        revoked = pathlib.Path("certificates/revoked.pem").read_text()
        self.assertEqual([certificate in revoked for certificate in issued], [True, False, False, True, True])

    @isolated
    def test_certificates_adds_a_rule_to_an_empty_file(self):
        self.prepare()
        self.shell.type("mkdir certificates && touch certificates/rights && deploy/certificates.sh --client 'x=*'")
        self.assertEqual(pathlib.Path("certificates/rights").read_text(), "lock x *\n")

    @isolated
    def test_certificates_accepts_the_same_rules_as_the_server(self):
        self.prepare()
        self.shell.type("deploy/certificates.sh --node n=localhost")
        check = "loquetd --check-config --cert certificates/n/cert.pem --key certificates/n/key.pem --ca certificates/ca.pem --rights "
        keys = [b"a/*", b"*", b"a/*/b", b"**", b"a #b", b"a#b", b"#", b'"a"', b"'a", b"a b ", b"caf\xc3\xa9", b"caf\xe9", b"\xed\xa0\x80",
                b"\xf4\x90\x80\x80", b"k" * 1024 + b"*", b"k" * 1025]
        keys += [text.encode() for text in ("\u00a0k", "k\u200b*", "\u201ck\u201d", "`k`", "\u201ak", "\u300ck")]
        keys += [text.encode() for text in ("l\u2019a", "a\u200db", "a,b")]
        for rule in [b"lock x " + key for key in keys] + [b"\xef\xbb\xbf LOCK\tx k*\r\n", b"# c\rlock x", b"deny x k", b"lock *x k",
                                                          b'lock "x" k', b"backup x *", b"backup x k*", b"lock x \0", b"",
                                                          b"lock x,y k", b"lock x;y k",
                                                          b"lock x,%20y k", b"lock \xc2\xa0 x k", b"lock x\xa0 k"]:
            pathlib.Path("rule").write_bytes(rule)
            is_valid = self.shell.attempt(check + "rule")[0] == 0
            self.shell.type("cp rule certificates/rights && deploy/certificates.sh --check", 0 if is_valid else 1)
            if rule in [b"lock x " + key for key in keys]:
                argument = shlex.quote("".join(f"\\x{byte:02x}" for byte in rule[7:]))
                self.shell.type(f'deploy/certificates.sh --dir new --check --client "x=$(printf {argument})"', 0 if is_valid else 64)


class Installer(SetupCase):
    def assertRefused(self, bundle, why):
        before = contents("node")
        self.assertIn(why, self.shell.type(f"loquet-install-node --prefix node {bundle}", 1))
        self.assertEqual(contents("node"), before)

    @isolated
    def test_refusals_change_nothing(self):
        self.prepare()
        run("ip", "route", "add", "unreachable", "10.0.0.99")  # or each installation waits for this node
        bundle, install = "loquet-cluster/bundles/10.0.0.1.tar", "loquet-install-node --prefix node "
        self.shell.type(f"loquet-setup 10.0.0.1 10.0.0.2 10.0.0.99 && cp {bundle} old.tar && loquet-setup")
        self.shell.type("loquet-setup --dir other 10.0.0.1 10.0.0.2 10.0.0.3")
        self.assertRefused("loquet-cluster/bundles/10.0.0.99.tar", "the bundle is for 10.0.0.99")
        self.shell.type(f"{install} {bundle} && echo 'log_level = \"debug\"; /* durable = true; */' >>node/etc/loquet/loquetd.conf")
        configuration = pathlib.Path("node/etc/loquet/loquetd.conf").read_text()
        self.shell.type(f"{install} <{bundle}")
        self.assertEqual(pathlib.Path("node/etc/loquet/loquetd.conf").read_text(), configuration)
        self.assertEqual(len(list(pathlib.Path("node/etc/loquet").iterdir())), 4)

        self.assertRefused("old.tar", "older than the installed one")
        self.assertRefused("loquet-cluster/cluster", "is not a bundle")
        with tarfile.open(bundle) as archive:
            self.assertRefused(f"<(head -c {archive.getmembers()[-1].offset_data + 1} {bundle})", "incomplete")
        self.assertRefused(f"<(sed 's/^admin operator/admin imposter/' {bundle})", "is damaged")

        self.shell.type("mkdir node/var/lib/loquet && printf 'cluster 0123456789abcdef\\nnode 1\\n' >node/var/lib/loquet/identity")
        self.assertRefused("other/bundles/10.0.0.1.tar", "data of another cluster")
        self.assertRefused("loquet-cluster/bundles/10.0.0.2.tar", "has the data of node 1")
        # After a restore, the node needs valid certificates before loquet-setup can learn the new cluster ID.
        self.shell.type(f"echo 'cluster fedcba9876543210' >>loquet-cluster/cluster && loquet-setup && {install} {bundle}")
        self.shell.type("loquet-setup --move 10.0.0.1=10.0.0.13")
        self.assertRefused("loquet-cluster/bundles/10.0.0.13.tar", "data of another cluster")
        self.shell.type("loquet-setup --move 10.0.0.13=10.0.0.1 && rm -r node/var/lib/loquet")
        for line, other, why in (("plain = true;", "other/bundles/10.0.0.1.tar", "Remove these: plain"),
                                 ('listen\n= "0.0.0.0:1";', bundle, "Remove these: listen"), ("lissen = 1;", bundle, "lissen")):
            pathlib.Path("node/etc/loquet/loquetd.conf").write_text(configuration + line)
            self.assertRefused(other, why)

        self.shell.type("loquet-setup --lifetime 1s")
        until("the certificates to expire", lambda: "has expired" in self.shell.attempt(install + bundle)[1])
