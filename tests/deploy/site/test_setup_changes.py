"""Tests what loquet-setup does in the weeks after the first run: offboarding, restores, quotas and a new CA."""

import hashlib
import http.client
import json
import os
import pathlib
import re
import ssl

from tests.deploy.site import test_setup
from tests.deploy.site.lqshell import isolated, run, until
from tests.deploy.site.test_setup import ACCESS, HOSTS, SETUP, contents
from tests.support import lqmanual

BY_HAND = "docs/install/by-hand.md"
PKI = "loquet-cluster/certificates"
INSTALL = f"ssh {HOSTS[0]} loquet-install-node <loquet-cluster/bundles/{HOSTS[0]}.tar"
CURL = ("curl -s -o /dev/null -w '%{{http_code}}' --cacert {0}/ca.pem -H \"Authorization: Bearer $(cat {0}/token)\" "
        """https://{1}:7314/v1/acquire -d '{{"key": "billing/'$RANDOM'", "lease_ms": 1000, "wait_ms": 30000}}'""")


class RunningCase(test_setup.SetupCase):
    def create(self, words, hosts=HOSTS):
        self.prepare()
        self.shell.type(f"loquet-setup {' '.join(hosts)} {words} --ssh root")
        for host in hosts:
            self.start(host)
        self.shell.type("loquet cluster init --wait 60")
        self.shell.until("loquet status")


class Access(RunningCase):
    def assertLockedOut(self, folder, hosts=HOSTS):
        for host in hosts:
            self.shell.type(f"loquet acquire --lease 30 --config {folder}/loquet.conf --endpoints {host} billing/a", 79)
            self.assertIn(self.shell.type(CURL.format(folder, host)), ("401", "403"))

    def assertPrints(self, block, status=0):
        """Runs a block of one command and one line of output."""
        self.assertEqual(self.shell.type(*block.commands, status).splitlines(), block.text.splitlines()[-1:])

    @lqmanual.covers(BY_HAND, "Revoke by hand")
    @lqmanual.covers(ACCESS, "Change the permissions of a client")
    @lqmanual.covers(ACCESS, "Offboard a client", "Reinstate a client")
    @isolated
    def test_the_tasks_in_the_manual(self):
        self.create("--client 'reports=*' --client 'billing=billing/*'", HOSTS[:1])
        browser = lqmanual.block(ACCESS, "Open the web UI", "loquet-setup")
        self.assertIn("desk/browser.p12", self.shell.type(*browser.commands))
        install, denied = lqmanual.section(ACCESS, "Change the permissions of a client").blocks
        self.shell.type(f"sed -i 's/^lock reports [*]$/lock reports nightly-*/' {PKI}/rights")
        self.shell.type(*install.commands)
        self.reload()
        self.assertPrints(denied, 79)

        revoke, listing, unrevoke = lqmanual.section(BY_HAND, "Revoke by hand").blocks
        self.assertPrints(revoke)
        self.assertIn("billing", self.shell.type(*listing.commands))
        self.assertPrints(unrevoke)

        self.shell.type(f"loquet acquire --config {PKI}/billing/loquet.conf --wait 30 --lease 10m billing/a")
        offboard, check = lqmanual.commands_under(ACCESS, "Offboard a client")
        self.shell.type(offboard)
        self.assertIn("billing", self.shell.type(check))
        locks, release = "loquet locks --holder billing", lqmanual.span(ACCESS, "Revoke access", "loquet force-release")
        self.assertIn("billing/a", self.shell.type(locks))
        self.shell.agree(release)
        self.assertIn("no lock of 'billing' is held", self.shell.type(locks))
        self.assertIn("reinstated billing", self.shell.type(*lqmanual.commands_under(ACCESS, "Reinstate a client")))

    @isolated
    def test_offboarding_binds_a_node_with_old_files_and_a_restored_cluster(self):
        self.create("--token 'billing=billing/*' --client 'search=search/*'")
        self.shell.type(lqmanual.commands_under(ACCESS, "Use bearer tokens over HTTP")[1])
        self.shell.type(f"cp -r {PKI}/billing {PKI}/search . && mkdir backups && loquet snapshot save backups/1.snapshot")
        self.shell.type("loquet member transfer 1")
        self.stop(HOSTS[2])
        # No bundle is installed, so only the cluster's state can refuse anyone.
        self.assertIn("search keeps its ACL rules (lock search search/*)", self.shell.type("loquet-setup --revoke search"))
        self.assertIn("has no certificate", self.shell.type("loquet-setup --offboard biling", 1))
        for _ in range(2):
            self.assertIn("offboarded billing", self.shell.type("loquet-setup --offboard billing"))
        self.assertFalse([path for path, text in contents(PKI).items() if b"billing" in text and path.name != ".revoked"])
        self.start(HOSTS[2])
        self.shell.until("loquet status")
        self.assertLockedOut("billing")
        self.shell.type(f"loquet acquire --lease 30 --config search/loquet.conf --endpoints {HOSTS[2]} search/a", 79)
        self.restore()
        self.assertLockedOut("billing")

        self.assertIn("add --reinstate billing", self.shell.type("loquet-setup --token billing", 1))
        self.assertIn("say which keys", self.shell.type("loquet-setup --reinstate billing --token billing", 64))
        self.shell.type("loquet-setup --reinstate billing --token 'billing=billing/*'")
        self.shell.type(INSTALL)
        self.reload()
        self.assertEqual(self.shell.type(CURL.format(PKI + "/billing", HOSTS[0])), "200")
        self.assertLockedOut("billing")

    @lqmanual.covers("docs/CHANGELOG-earlier.md", "Repair credentials")
    @isolated
    def test_the_repairs_of_the_upgrade_note(self):
        self.create("--token 'billing=billing/*' --client 'wide=*'")
        rules = self.shell.type(lqmanual.block("docs/CHANGELOG-earlier.md", "Repair credentials", "grep").commands[0])
        self.assertIn("wide", rules)
        self.assertNotIn("billing", rules)
        self.shell.type(f"cp -r {PKI}/billing . && name=billing subject=mistaken && loquet revoke $subject")
        repair = lqmanual.block("docs/CHANGELOG-earlier.md", "Repair credentials", "loquet-setup")
        for command in repair.commands:
            self.shell.type(command)
        self.reload()
        self.assertNotIn("mistaken", self.shell.type("loquet revocations"))
        self.assertIn(self.shell.type(CURL.format("billing", HOSTS[0])), ("401", "403"))
        self.assertEqual(self.shell.type(CURL.format(PKI + "/billing", HOSTS[0])), "200")

    @lqmanual.covers(ACCESS, "Replace a stolen credential")
    @isolated
    def test_revoking_a_client_ends_its_certificate_and_its_token(self):
        self.create("--token 'billing=billing/*'", HOSTS[:1])
        said = self.shell.type("loquet-setup --revoke-token billing --token billing --ssh root")
        self.assertIn("--revoke billing --client billing", said)
        self.reload()
        copy, replace, old_certificate = lqmanual.section(ACCESS, "Replace a stolen credential").blocks
        self.shell.type(*copy.commands)
        said = self.shell.type(*replace.commands)
        self.assertIn(lqmanual.span(ACCESS, "Replace a stolen credential", "the cluster"), said)
        self.assertIn("give billing that new token", said)
        self.assertNotRegex(said, "keeps its|may match nothing")
        self.reload()
        self.assertPrints(old_certificate, 79)
        self.assertEqual(self.shell.type(CURL.format("old-billing", HOSTS[0])), "401")
        self.assertLockedOut("old-billing", HOSTS[:1])
        self.assertEqual(self.shell.type(CURL.format(PKI + "/billing", HOSTS[0])), "200")

    @isolated
    def test_a_node_that_is_moved_or_revoked_by_its_host_loses_both_keys(self):
        self.prepare()
        self.shell.type("loquet-setup 10.0.0.1 n2.example fd00::3 --client 'n2.example=*' --import-tokens <(printf 'ci sha256:%064d' 2)")
        for words, names in (
            ("--move 10.0.0.1=10.0.0.13", {"node1"}), ("--move 10.0.0.1=10.0.0.13", set()), ("--move 10.0.0.13=10.0.0.13", {"node1"}),
            ("--revoke '[FD00:0::3]' --revoke node3 --move fd00::3=fd00::4", {"node3"}), ("--revoke N2.example.", {"node2"}),
            ("--revoke n2.example --client n2.example", {"node2", "n2.example"}),
            ("--revoke ci --client ci", set()),  # It has only a token, and no rule.
        ):
            before = {path.parent.name: path.read_text() for path in pathlib.Path(PKI).glob("*/cert.pem")}
            self.shell.type("loquet-setup " + words)
            revoked = pathlib.Path(PKI, "revoked.pem").read_text()
            self.assertEqual({name for name, certificate in before.items() if certificate in revoked},
                             names | {name + "-maintenance" for name in names if name.startswith("node")}, words)
            self.assertEqual([name for name in before if pathlib.Path(PKI, name, "cert.pem").read_text() in revoked], [], words)
        self.shell.type(f"grep -x sha256:{2:064} {PKI}/.revoked && ls {PKI}/ci/token && ! grep -w ci {PKI}/rights")
        self.assertIn("no certificate was issued", self.shell.type("loquet-setup --revoke 10.0.0.1", 1))

    @isolated
    def test_the_ca_of_a_browser_vouches_only_for_the_nodes(self):
        self.prepare()
        self.shell.type("loquet-setup 10.0.0.1 n2.example fd00::3 --dns-name locks.example --browser desk")
        verify = f"openssl verify -purpose sslserver -trusted {PKI}/desk/browser-ca.pem "
        for words in ("--move n2.example=n4.example", "--new-ca", "--renew"):
            self.assertEqual("import the new browser-ca.pem" in self.shell.type("loquet-setup " + words), words.startswith("--move"))
            self.shell.type(verify + f"{PKI}/node[123]/cert.pem")
        for number, host in enumerate(("mail.example", "10.0.0.2", "fd00::4")):
            self.shell.type(f"deploy/certificates.sh --dir other --signer {PKI} --node site{number}={host}")
            self.assertIn("permitted subtree violation", self.shell.type(verify + f"other/site{number}/cert.pem", 2))

    @isolated
    def test_the_manual_writes_secrets_and_backups_to_private_files(self):
        self.prepare()
        archive = lqmanual.block("docs/operate/certificates.md", "Back up the setup directory")
        self.shell.type("umask 022 && mkdir loquet-cluster && touch loquet-cluster.tar.gz")
        self.shell.type(*archive.commands)
        self.assertEqual(os.stat("loquet-cluster.tar.gz").st_mode & 0o777, 0o600)
        for page in lqmanual.pages():
            for command in (*(each for block in lqmanual.all_blocks(page) for each in block.commands), *lqmanual.all_spans(page)):
                if written := re.search(r"> ?(\S+\.(snapshot|token|key)\b[\w.]*)", command):
                    self.assertIn(f"(umask 077 && rm -f {written[1]} && ", command, page)

    @isolated
    def test_what_is_reported_is_in_force(self):
        self.create("--client 'billing=*' --client 'search=*'")
        self.shell.type(f"cp -r {PKI}/billing {PKI}/node1 .")
        # The directory has not seen the cluster yet, and a node's certificate does not get its status.
        self.shell.type("cp -r loquet-cluster cut-off && cp node1/{cert,key}.pem cut-off/certificates/operator/")
        self.assertIn("the offboarding is not complete", self.shell.type("loquet-setup --dir cut-off --offboard search", 1))

        self.assertIn("is not revoked", self.shell.type("loquet-setup --reinstate biling"))
        self.shell.type("loquet revoke billing")
        self.assertIn("work again", self.shell.type("loquet-setup --reinstate billing"))
        self.shell.type("loquet acquire --lease 30 --config billing/loquet.conf --wait 30 billing/a")

        output = self.shell.type("loquet-setup --revoke node1 --ssh root")
        self.assertIn("but those of nodes", output)
        self.assertNotIn("has stored the revocations", output)
        self.reload()
        self.shell.until("loquet-setup | grep 'has stored the revocations'")
        key = self.shell.type("openssl pkey -in node1/key.pem -pubout -outform der | sha256sum")[:64]
        self.shell.type(f"loquet revocations --json | jq -e '.revocations[] | select(.subject == \"sha256:{key}\").covers_peers'")
        self.shell.until("loquet status")

    @isolated
    def test_only_an_unrecorded_certificate_of_our_ca_shows_a_restore(self):
        self.create("--client 'billing=*' --client 'search=*'")
        self.shell.type(f"deploy/certificates.sh --dir elsewhere --node node1={HOSTS[0]} && cat elsewhere/ca.pem >>{PKI}/ca.pem")
        self.shell.type("loquet-setup --client 'third=*' --ssh root")
        self.shell.type(f"cp elsewhere/node1/{{cert,key}}.pem hosts/{HOSTS[0]}/etc/loquet/bundle/tls/")
        self.reload()
        self.shell.until("loquet status")
        self.assertNotIn("rotate the CA", self.shell.type("loquet-setup --revoke billing"))
        self.assertIn("--overwrite was used", self.shell.type("loquet-setup --revoke search --overwrite"))
        self.shell.type(f"cp -r loquet-cluster other && loquet-setup --dir other --renew && {INSTALL.replace('loquet-cluster', 'other')}")
        self.reload()
        self.assertIn("the revocation is incomplete", self.shell.type("loquet-setup --remove 10.0.0.4", 1))
        self.assertNotIn("refused a connection", self.shell.type("grep port=admin *.log || true"))

    @isolated
    def test_a_connection_quota_must_fit_the_memory_limit(self):
        limit = re.search(r"LOQUETD_MAX_CONNECTIONS=(\d+)", (lqmanual.ROOT / "deploy/loquetd-memory.conf").read_text())[1]
        os.environ["LOQUETD_MAX_CONNECTIONS"] = limit
        self.create("")
        self.assertNotIn("max_connections", self.shell.type("loquet-setup"))
        self.assertIn(f"connection quota 10000 lets one client take all {limit}", self.shell.type("loquet-setup --connection-quota 10000"))

    def fill_revocations(self, subjects):
        """Revokes as loquet-setup does, but over one connection to node 1, which must lead."""
        context = ssl.create_default_context(cafile=f"{PKI}/ca.pem")
        context.load_cert_chain(f"{PKI}/operator/cert.pem", f"{PKI}/operator/key.pem")
        connection = http.client.HTTPSConnection(HOSTS[0], 7313, context=context)
        for subject in subjects:
            connection.request("POST", "/v1/revocations", json.dumps({"subject": subject, "reason": "loquet-setup"}),
                               {"Content-Type": "application/json"})
            self.assertEqual(json.load(connection.getresponse()).get("result"), "started")

    def revocations(self):
        return set(self.shell.type("loquet revocations --json | jq -r '.revocations[].subject'").split())

    @isolated
    def test_rotations_leave_room_for_an_offboarding(self):
        self.create("--token 'ci=billing/*' --token 'billing=billing/*'")
        self.shell.type(f"cp -r {PKI}/billing {PKI}/ci . && loquet-setup --revoke-token ci --token ci --revoke ci")
        self.shell.type("loquet member transfer 1 && loquet revoke stranger")
        rotated = [f"sha256:{number:064x}" for number in range(997)]
        self.fill_revocations(rotated)
        with open(f"{PKI}/.revoked", "a") as file:
            print(*rotated, sep="\n", file=file)
        self.stop(HOSTS[2])
        self.assertIn("the list of revocations is full", self.shell.type("loquet-setup --offboard billing"))
        self.start(HOSTS[2])
        self.shell.until("loquet status")
        self.assertLockedOut("billing")
        self.assertLockedOut("ci")

        # Node 3 lacks its bundle, so only the cluster's list keeps it from accepting the old token.
        for host in HOSTS[:2]:
            self.shell.type(INSTALL.replace(HOSTS[0], host))
            run("loquetd", "--reload", self.servers[host].pid)
        full = self.revocations()
        self.assertIn("no room", self.shell.type("loquet-setup"))
        self.assertEqual(self.revocations(), full)
        self.shell.type(INSTALL.replace(HOSTS[0], HOSTS[2]))
        self.reload()
        self.assertIn("has stored the revocations", self.shell.type("loquet-setup"))
        left = self.revocations()
        self.assertEqual((len(left), left - full), (900, set()))
        self.assertLessEqual({"billing", "stranger", *rotated[-99:]}, left)
        self.assertLockedOut("ci")

    def restore(self):
        for host in HOSTS:
            self.stop(host)
        self.assertIn("its data is unchanged", self.shell.type(f"ssh {HOSTS[0]} loquet-reset-node --restore - <billing/token", 1))
        self.shell.type(f"ls hosts/{HOSTS[0]}/var/lib/loquet/identity")
        self.shell.type(f"""echo 'cluster_id = "0123456789abcdef";' >>hosts/{HOSTS[1]}/etc/loquet/loquetd.conf""")
        page = "docs/operate/disaster-recovery.md"
        for command in lqmanual.block(page, "Rebuild the cluster", "ssh root@10.0.0.12").commands:
            self.shell.type(command.replace("@10.0.0.1", "@10.0.0."))
        self.shell.type(f"ssh root@{HOSTS[0]} loquet-reset-node --restore backups")
        self.shell.type(f"ls hosts/{HOSTS[0]}/var/lib/loquet.old.*/identity")
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster join --wait 60")
        self.assertIn("has stored the revocations", self.shell.type("loquet-setup"))
        self.shell.type("loquet cluster end-quarantine")
        self.shell.until("loquet status")
        self.reload()


class Copies(RunningCase):
    REPLACE = "loquet-setup --revoke billing --client billing"

    def outlast_new_cas(self):
        """A revocation counts only from the second after the CA's creation."""
        self.shell.type("created=$EPOCHSECONDS")
        self.shell.until("[ $EPOCHSECONDS -gt $created ]")

    @isolated
    def test_an_outdated_copy_can_revoke_once_it_has_caught_up(self):
        self.create("--client 'billing=*'", HOSTS[:1])
        self.outlast_new_cas()
        self.shell.type(f"cp -r loquet-cluster stale && {self.REPLACE} && cp -r loquet-cluster halfway && loquet-setup --renew --ssh root")
        self.reload()
        said = self.shell.type("loquet-setup --dir stale")
        self.shell.type("for copy in partial revoking earlier; do cp -r stale $copy; done")
        self.shell.type(f"{self.REPLACE} --dir revoking", 1)
        # Release 0.10.0 marked a directory with only the CA.
        self.shell.type(f"cp {PKI}/ca.pem earlier/certificates/.unrecorded/* && loquet-setup --dir earlier")
        self.shell.type(f"cp -r loquet-cluster/. stale && {self.REPLACE} --dir stale")
        self.assertIn("is not on record", said)
        self.stop(HOSTS[0])  # From here on, only its mark tells a copy about the other.
        for copy, source in (("partial", "halfway"), ("revoking", "loquet-cluster"), ("earlier", "loquet-cluster")):
            self.assertIn("the revocation is incomplete", self.shell.type(f"cp -r {source}/. {copy} && {self.REPLACE} --dir {copy}", 1))

    @isolated
    def test_the_revocation_list_of_a_node_does_not_complete_a_restored_directory(self):
        self.create("--client 'billing=*'", HOSTS[:1])
        self.outlast_new_cas()
        self.shell.type(f"cp -r loquet-cluster restored && {self.REPLACE} --ssh root && loquet-setup --dir restored")
        self.shell.type(f"cp hosts/{HOSTS[0]}/etc/loquet/bundle/tls/revoked.pem restored/certificates && loquet-setup --dir restored")
        self.assertIn("the revocation is incomplete", self.shell.type(f"{self.REPLACE} --dir restored", 1))

    @isolated
    def test_a_backup_of_another_cluster_does_not_show_a_restored_directory(self):
        self.create("--client 'billing=*'", HOSTS[:1])
        self.shell.type(f"loquet-setup --dir staging {HOSTS[1]} --client 'billing=*' --ssh root && cp -r staging restored")
        self.outlast_new_cas()
        self.shell.type(f"{self.REPLACE} && loquet snapshot save backup")
        self.shell.type(f"loquetd --restore backup --drill --to hosts/{HOSTS[1]}/var/lib/loquet --node-id 1 --peer {HOSTS[1]}:7312")
        self.start(HOSTS[1])
        self.shell.until("loquet cluster end-quarantine --config staging/certificates/operator/loquet.conf")
        self.assertIn("has stored the revocations", self.shell.type(f"{self.REPLACE} --dir staging"))
        self.assertIn("the revocation is incomplete", self.shell.type(f"{self.REPLACE} --dir restored", 1))


class Advice(RunningCase):
    RECOVERY = "docs/operate/disaster-recovery.md"

    @isolated
    def test_an_outage_leads_to_the_recovery_and_never_to_deleting_the_directory(self):
        self.create("--client 'billing=*'")
        self.shell.type("cp -r loquet-cluster unaware")  # No run in this copy has seen the cluster.
        self.assertNotIn(self.RECOVERY, self.shell.type("loquet-setup --offboard billing && loquet status && cp -r loquet-cluster spare"))
        self.assertNotIn(self.RECOVERY, self.shell.type("loquet-setup --dir spare --move 10.0.0.3=10.0.0.13"))
        for host in HOSTS[1:]:
            self.stop(host)
        self.shell.until(f"(loquet status || true) | grep {self.RECOVERY}")
        for folder, more in (("unaware", ()), ("loquet-cluster", ("--reinstate billing",))):
            for words in ("--replace 10.0.0.2=10.0.0.4", "--add 10.0.0.4", "--remove 10.0.0.2 --remove 10.0.0.3", *more):
                said = self.shell.type(f"loquet-setup --dir {folder} {words}", 1)
                self.assertIn(self.RECOVERY, said)
                self.assertNotRegex(said, "delete|start again")
                self.assertEqual("has not been created" in said, folder == "unaware")
            said = self.shell.type(f"loquet-setup --dir {folder} --move 10.0.0.2=10.0.0.4")
            self.assertIn(self.RECOVERY, said)
            self.assertNotRegex(said, "loquet (member|cluster)")
            self.assertIn(self.RECOVERY, self.shell.type(f"loquet-install-node --prefix new-{folder} {folder}/bundles/10.0.0.4.tar"))
        self.assertIn("another setup directory", self.shell.type(f"mv loquet-cluster lost && {SETUP} && {INSTALL}", 1))

    @isolated
    def test_the_election_after_a_leader_was_removed_is_no_outage(self):
        self.create("", (*HOSTS, "10.0.0.4", "10.0.0.5"))
        leader = self.shell.type("""loquet status --json | jq '.nodes[].status | select(.role == "leader").node'""").strip()
        self.assertIn("stored the revocations", self.shell.type(f"loquet member remove {leader} && loquet-setup --remove 10.0.0.{leader}"))

    @isolated
    def test_a_run_says_who_needs_new_files(self):
        self.prepare()
        self.assertNotIn("hand out", self.shell.type(SETUP + " --client 'billing=*' && loquet-setup --new-ca"))
        self.assertRegex(self.shell.type("loquet-setup --renew"), "hand out .* to billing prometheus:")
        self.assertIn("hand out the new ca.pem", self.shell.type("loquet-setup --drop-old-ca"))
        self.assertRegex(self.shell.type("loquet-setup --move 10.0.0.3=10.0.0.13"), "hand out the new addresses .* restart")


class DnsNames(RunningCase):
    def names(self, node="node1"):
        text = self.shell.type(f"openssl x509 -noout -ext subjectAltName -in {PKI}/{node}/cert.pem")
        self.assertRegex(text, rf"\n *URI:loquet:{node},")  # The first name is the identity that quotas count.
        return [name for name in re.findall(r"DNS:([^,\n]+)", text) if name != "localhost"]

    def assertRefusals(self, *refusals):
        before = contents("loquet-cluster")
        for words, status, why in refusals:
            self.assertIn(why, self.shell.type("loquet-setup " + words, status), words)
            self.assertEqual(contents("loquet-cluster"), before, words)

    @isolated
    def test_a_shared_name_is_nobody_elses(self):
        self.create("--client 'billing=*' --client 'gone=*' --import-tokens <(printf 'ci sha256:%064d' 2)")
        self.shell.type(f"echo 'lock team-* *' >>{PKI}/rights && echo 'see * *' >>{PKI}/rights && loquet revoke stolen")
        self.shell.type("loquet member add 9 by-hand.example:7312 --no-wait")
        self.shell.type("loquet-setup --offboard gone --move 10.0.0.3=first.example && loquet-setup --dns-name locks.example")
        self.assertRefusals(
            ("--dns-name Billing", 1, "name of a client"), ("--dns-name ci", 1, "name of a client"),
            ("--dns-name team-a.example", 1, "'lock team-* *'"), ("--dns-name gone", 1, "--reinstate gone"),
            ("--dns-name locks.example,stolen", 1, "loquet unrevoke stolen"), ("--dns-name first.example", 64, "host of a node"),
            ("--dns-name by-hand.example", 64, "host of a node"), ("--dns-name x --add x", 64, "the host of one"),
            *((words + "locks.example", 64, "as a client") for words in (
                "--client ", "--viewer ", "--browser ", "--admin ", "--token ", "--dns-name none --client ")),
            ("--import-tokens <(printf 'locks.example sha256:%064d' 3)", 64, "as a client"),
            *((words + "Locks.Example.", 64, "the host of one") for words in ("--add ", "--move 10.0.0.1=", "--replace 10.0.0.1=")))
        self.shell.type(f"echo 'lock locks.example a' >>{PKI}/rights")
        self.assertRefusals(("--offboard locks.example", 64, "as a client"))
        self.assertIn("applies to every node", self.shell.type("loquet-setup --dns-name locks.example"))
        for host in HOSTS:
            self.stop(host)
        self.assertRefusals(("--dns-name other.example", 1, "needs a running cluster"))
        self.shell.type("loquet-setup --dns-name none")
        self.assertRefusals(("--admin locks.example", 64, "as a client"), ("--add locks.example", 64, "the host of one"))

    @isolated
    def test_the_nodes_keep_the_names_until_they_are_dropped(self):
        self.prepare()
        self.shell.type("loquet-setup 10.0.0.1 10.0.0.2 n3.example --client 'billing=*'")
        plain, certificate = contents(PKI + "/billing"), pathlib.Path(PKI, "billing/cert.pem").read_bytes()
        self.shell.type("cp -r loquet-cluster old")
        said = self.shell.type("loquet-setup --dns-name $' Locks.Example.\\r\\n b' --dns-name=c --client billing")
        self.assertRegex(said, "(?s)renewed for 365d: node1 node2 node3\n.*DNS record.*LOQUET_CONFIG=.*/billing/loquet.conf")
        self.assertEqual(pathlib.Path(PKI, "billing/cert.pem").read_bytes(), certificate)
        conf = pathlib.Path(PKI, "billing/loquet.conf")
        self.assertRegex(conf.read_text(), '^endpoints = "locks.example:7311";\nadmin = "10.0.0.1:7313,')
        self.shell.type(INSTALL)
        self.shell.type(f"grep locks.example {PKI}/operator/loquet.conf hosts/*/etc/loquet/*.conf loquet-cluster/prometheus/*", 1)
        self.assertNotIn("renewed", self.shell.type("loquet-setup --dns-name locks.example,b,c"))

        self.shell.type("sed -i \"s/^serial .*/$(grep ^serial loquet-cluster/cluster)/\" old/cluster && loquet-setup --dir old")
        self.assertIn("has the DNS names b,c,locks.example", self.shell.type(INSTALL.replace("loquet-cluster", "old"), 1))

        # Release 0.11.0 renews a certificate as the last command does.
        for command in ("loquet-setup --renew", "loquet-setup --revoke node1",
                        f"deploy/certificates.sh --dir {PKI} --renew --node node1=10.0.0.1 && loquet-setup"):
            self.shell.type(command)
            self.assertEqual(self.names(), ["locks.example", "b", "c"], command)
        self.assertIn("still use locks.example c cannot", self.shell.type("loquet-setup --dns-name b --move n3.example=n4.example"))
        self.assertEqual((self.names(), self.names("node3")), (["b"], ["n4.example", "n3.example", "b"]))
        self.assertRefusals(("--dns-name n3.example", 64, "host of a node"))
        self.shell.type("loquet-setup --dns-name none --move n4.example=n3.example && ! grep dns loquet-cluster/cluster")
        self.assertEqual(self.names(), [])
        self.assertEqual(conf.read_bytes(), plain[conf])

        self.shell.type("loquet-setup --new-ca")
        self.shell.type("loquet-setup --dns-name failed.example --drop-old-ca", 1)
        self.shell.type("loquet-setup")
        self.assertEqual(self.names(), [])


class Files(test_setup.SetupCase):
    def setting(self, name):
        return self.shell.type(f"sed -n 's/^{name} = //p' hosts/{HOSTS[0]}/etc/loquet/loquetd.conf").strip('";\n')

    @isolated
    def test_an_outdated_copy_of_the_directory_is_refused(self):
        self.prepare()
        install = f"ssh {HOSTS[0]} loquet-install-node <old/bundles/{HOSTS[0]}.tar"

        def run_old_copy(words, status):
            until("a later serial number", lambda: self.shell.attempt("[ $EPOCHSECONDS -gt $serial ]")[0] == 0)
            return self.shell.type(f"loquet-setup --dir old {words} && {install}", status)

        def run_current(words):
            self.shell.type(f"loquet-setup {words} && {install.replace('old', 'loquet-cluster')}")
            self.shell.type("serial=$(sed -n 's/^serial //p' loquet-cluster/cluster)")

        self.shell.type(SETUP + " --admin sam && cp -r loquet-cluster old")
        run_current("--renew")
        run_old_copy("", 0)
        self.shell.type("sed -i \"s/^serial .*/$(grep ^serial old/cluster)/\" loquet-cluster/cluster")
        run_current("--revoke sam")
        before = contents("hosts")
        self.assertIn("differ: revoked.pem", run_old_copy("", 1))
        self.assertIn("another copy", run_old_copy("--client 'other=*'", 1))
        self.assertEqual(contents("hosts"), before)
        run_old_copy("--revoke sam --overwrite", 0)

    @isolated
    def test_a_bundle_without_revisions_is_refused_but_an_installed_one_is_updated(self):
        self.prepare()
        # Like loquet-setup 0.3.0, this copy writes no revisions.
        self.shell.type("mkdir tool && cp -r deploy/{setup,prometheus,certificates.sh} tool && "
                        r"sed -i 's/^    sha256sum manifest/sed -i -E \"\/^(revisions|overwrites) \/d\" manifest; &/' tool/setup/output.sh")
        self.shell.type(f"{SETUP} && {INSTALL} && sed -i -E '/^(revisions|overwrites) /d' hosts/*/etc/loquet/bundle/manifest")
        before = contents("hosts")
        self.assertIn("earlier release", self.shell.type(f"tool/setup/setup.sh --client 'a=*' && {INSTALL}", 1))
        self.assertEqual(contents("hosts"), before)
        self.shell.type(f"loquet-setup && {INSTALL} && grep ^revisions hosts/{HOSTS[0]}/etc/loquet/bundle/manifest")

    @isolated
    def test_tokens_that_were_made_by_hand_are_imported(self):
        self.prepare()
        self.shell.type(f"{SETUP} --client 'gone=*' && {INSTALL}")
        a, b, c = (digit * 64 for digit in "abc")
        pathlib.Path("tokens").write_text(f"\ufeff# ours\r\n\r\n kept\tSHA256:{a.upper()} - # CI\r\nold\\b sha256:{b}\rgone sha256:{c}")
        configuration = f"hosts/{HOSTS[0]}/etc/loquet/loquetd.conf"
        self.shell.type(f"""echo 'http = "{HOSTS[0]}:7314"; http_tokens = "'$PWD/tokens'";' >>{configuration}""")
        self.assertIn("--import-tokens", self.shell.type(f"loquet-setup --token 'new=*' --offboard gone; {INSTALL}", 1))
        self.assertIn("kept keeps its bearer token", self.shell.type("loquet-setup --import-tokens tokens --token 'kept=*'"))
        self.shell.type(r"loquet-setup --revoke-token 'old\b' --reinstate gone")
        self.assertIn("left out a token of gone", self.shell.type("loquet-setup --import-tokens <(cat tokens)"))
        self.shell.type(f"sed -i '$d' {configuration} && {INSTALL}")
        self.assertRegex(pathlib.Path(self.setting("http_tokens")).read_text(), rf"^#.*\nnew sha256:\w+\nkept sha256:{a}\n$")

        before = contents("loquet-cluster")
        refused = {f"lqt_{b}\nx sha256:{a}": "line 1: expected", f"other sha256:{a}": "another name", "# none": "no tokens"}
        refused |= {f"x sha256:{hashlib.sha256(token).hexdigest()}": "an empty token" for token in (b"", b"\n")}
        refused[f"caf\xe9 sha256:{'d' * 64}"] = "UTF-8"
        for text, why in refused.items():
            pathlib.Path("tokens").write_text(text, encoding="latin-1")
            said = self.shell.type("loquet-setup --import-tokens tokens", 1)
            self.assertIn(why, said)
            self.assertNotIn(b, said)
        self.assertEqual(contents("loquet-cluster"), before)

    @isolated
    def test_quotas_and_tokens(self):
        self.prepare()
        self.shell.type(SETUP + " --lock-quota a=1 --token 'x=*'")
        token = pathlib.Path(PKI, "x/token").read_text()
        self.assertIn("lock_quota is 100000,b=2,a=1", self.shell.type("loquet-setup --lock-quota b=2 --token x"))
        self.assertEqual(pathlib.Path(PKI, "x/token").read_text(), token)
        self.assertIn("give x that new token", self.shell.type("loquet-setup --lock-quota a=3 --revoke x --client x --ssh root"))
        self.assertNotEqual(pathlib.Path(PKI, "x/token").read_text(), token)
        token = pathlib.Path(PKI, "x/token").read_text()
        self.assertEqual((self.setting("lock_quota"), self.setting("http")), ("100000,a=3,b=2", HOSTS[0] + ":7314"))
        self.assertIn("removed: a=3", self.shell.type("loquet-setup --lock-quota 5,b=1 --revoke-token x --token x --http off --ssh root"))
        self.assertNotEqual(pathlib.Path(PKI, "x/token").read_text(), token)
        self.assertEqual((self.setting("lock_quota"), self.setting("http")), ("5,b=1", ""))
        for words in ("--http yes", "--offboard operator", "--offboard ../x", "--offboard x --client x"):
            self.shell.type("loquet-setup " + words, 64)

    @isolated
    def test_the_old_ca_signs_until_the_renewal(self):
        self.prepare()
        self.shell.type(f"{SETUP} && cp {PKI}/ca.pem old.pem && loquet-setup --new-ca")
        self.shell.type(f"deploy/certificates.sh --dir {PKI} --lifetime 1s --renew --node node1={HOSTS[0]}")
        verify = f"openssl verify -trusted old.pem {PKI}/node1/cert.pem"
        self.assertRegex(self.shell.type("loquet-setup"), "renewed for 365d: .*node1")
        self.shell.type(verify)
        self.assertIn("still signed by the old CA", self.shell.type("loquet-setup --drop-old-ca", 1))
        self.assertIn("unless they have the new ca.pem", self.shell.type("loquet-setup --renew"))
        self.shell.type("! " + verify)

    @isolated
    def test_a_ca_that_expires(self):
        self.prepare()
        shorten = f"openssl x509 -in first.pem -signkey {PKI}/ca.key -out {PKI}/ca.pem -days "
        self.shell.type(f"{SETUP} && cp {PKI}/ca.pem first.pem && {shorten} 300")
        self.assertIn("expires within a year", self.shell.type("loquet-setup"))
        self.shell.type(shorten + "0")
        self.shell.until(f"! openssl x509 -checkend 0 -in {PKI}/ca.pem")
        before = contents("loquet-cluster")
        self.assertIn("--new-ca", self.shell.type("loquet-setup --renew", 1))
        self.assertIn("--new-ca", self.shell.type(f"deploy/certificates.sh --dir {PKI} --renew --client operator", 1))
        self.assertEqual(contents("loquet-cluster"), before)
        self.shell.type("loquet-setup --new-ca --ssh root && loquet-setup --drop-old-ca")
