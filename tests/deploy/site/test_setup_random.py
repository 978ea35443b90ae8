"""Runs random sequences of the documented commands of loquet-setup on a real cluster. After each command:

- a credential can do only what a command or a rule has granted, and all of that on a node with the latest bundle;
- one whose revocation was reported as done works on no running node;
- no bearer token is in a log, in the list of revocations or in a command's output.

A round takes every kind of step in a random order. LQ_SETUP_ROUNDS sets their number."""

import hashlib
import os
import pathlib
import random
import shlex
import time

from tests.deploy.site import test_setup
from tests.deploy.site.credentials import IMPLIED, Credential, matches
from tests.deploy.site.lqshell import isolated, until
from tests.deploy.site.test_setup import HOSTS, SETUP, contents
from tests.support.lqseed import SEED

ROUNDS = int(os.environ.get("LQ_SETUP_ROUNDS", "1"))
PKI = pathlib.Path("loquet-cluster/certificates")
NAMES = ("billing", "search", "team-a", "team-b", "localhost")
PATTERNS = ("billing/*", "team/*", "other")
PERMISSIONS = {"--client": "lock", "--token": "lock", "--viewer": "see", "--browser": "see", "--admin": "admin"}
# Installs a bundle and reloads its node, as loquet-install-node does under systemd.
SSH = r"""#!/bin/bash
while [[ $1 == -* ]]; do shift 2; done
[ ! -e "$1.down" ] || exit 255
loquet-install-node --prefix "$HOME/hosts/$1" && { [ ! -e "$1.pid" ] || loquetd --reload "$(<"$1.pid")"; }
"""


class Sequences(test_setup.SetupCase):
    seconds = 600 * ROUNDS

    @isolated
    def test_no_command_grants_more_or_revokes_less_than_it_says(self):
        print(f"LQ_SEED={SEED}")
        self.random = random.Random(SEED)
        self.create()
        steps = [self.add, self.add, self.add_with_two_options, self.write_rule_then_add, self.delete_rules, self.import_token,
                 self.replace_imported_token, self.revoke_token, self.revoke_certificate, self.revoke_own, self.revoke_by_hand,
                 self.offboard, self.offboard, self.restore, self.toggle_node, self.toggle_node, self.rotate_ca, self.set_dns_name]
        for _ in range(ROUNDS):
            for step in self.random.sample(steps, len(steps)):
                step()

    def create(self):
        self.prepare()
        pathlib.Path("bin/ssh").write_text(SSH)
        self.rules = {("admin", "operator", "*"), ("see", "prometheus", "*")}
        self.rules |= {rule for n in (1, 2, 3)
                       for rule in (("lock", f"node{n}-maintenance", "loquet/restart"), ("backup", f"node{n}-maintenance", "*"))}
        self.installed, self.up_to_date = dict.fromkeys(HOSTS, set(self.rules)), set(HOSTS)
        self.credentials = {}  # by token or certificate
        self.known, self.certified, self.with_token, self.offboarded = set(), set(), set(), set()
        self.down = self.to_repeat = None
        self.is_restored = False
        self.shell.type(SETUP + " --http on --ssh root")
        for host in HOSTS:
            self.start(host)
        self.shell.type("loquet cluster init --wait 60")
        self.check("")

    def start(self, host):
        super().start(host)
        pathlib.Path(host + ".pid").write_text(str(self.servers[host].pid))

    # ---- Running a command, and checking the rule.

    def setup(self, *words, ends=lambda credential: False, installs=True, is_incomplete=False):
        """`ends` selects the credentials that the command revokes."""
        command = shlex.join(("loquet-setup", *words, *(("--ssh", "root") if installs else ())))
        print(command)
        ended = [credential for credential in self.credentials.values() if ends(credential) and credential.state != "revoked"]
        status, said = self.shell.attempt(command)
        is_done = status == 0 or "has stored the revocations" in said and not self.is_restored
        for credential in ended:
            credential.state = "revoked" if is_done else "doubtful"
        self.up_to_date = set(self.servers) if installs else set()
        self.installed |= dict.fromkeys(self.up_to_date, set(self.rules))
        self.to_repeat = (lambda: self.setup(*words, ends=ends, is_incomplete=is_incomplete)) if "this command again" in said else None
        self.check(said, {credential.name for credential in ended})
        self.assertEqual(status, int(is_incomplete or installs and self.down is not None), said)
        return said

    def collect_credentials(self):
        for path in sorted(PKI.glob("*/cert.pem")):
            if (certificate := path.read_text()) not in self.credentials:
                copy = pathlib.Path(f"{len(self.credentials)}.pem")
                copy.write_text(certificate + path.with_name("key.pem").read_text())
                self.credentials[certificate] = Credential(path.parent.name, file=str(copy))
        for path in sorted(PKI.glob("*/token")):
            token = path.read_text().strip()
            self.credentials.setdefault(token, Credential(path.parent.name, token=token))

    def check(self, said, revoked_names=()):
        """Tries the newest credentials and those of `revoked_names` on every node, and a sample of the others on one."""
        self.collect_credentials()
        for host in self.servers:
            self.shell.until(f"curl -sf http://{host}:7313/readyz")
        everything = list(self.credentials.values())
        newest = {(each.name, bool(each.token)): each for each in everything}.values()
        tries = [(each, host) for each in everything if each.name in revoked_names for host in self.servers]
        tries += [(each, self.random.choice(sorted(self.servers))) for each in (*newest, *self.random.choices(everything, k=5))]
        for credential, host in tries:
            access, what = credential.access_at(host), f"{credential} on {host}\n{said}"
            allowed = set() if credential.state == "revoked" else credential.allowed_by(self.installed[host])
            self.assertEqual(access - allowed, set(), "too much access for " + what)
            if credential.state == "valid" and host in self.up_to_date:
                self.assertEqual(allowed - access, set(), "too little access for " + what)
        published = said + self.shell.type("loquet revocations --json; cat *.log")
        self.assertEqual([each for each in everything if each.token and each.token[-40:] in published], [], "a token is published")

    # ---- Steps that grant.

    def grant(self, name, *options, before=(), **effects):
        """Gives a name the options, which are pairs of an option and a key or None."""
        if name in self.offboarded and not self.reinstate(name):
            return
        has_rule = any(pattern != "*" and matches(pattern, name) for _, pattern, _ in self.rules)
        is_new = name not in self.known and not has_rule and not any(key for _, key in options)
        if is_new and any(PERMISSIONS[option] == "lock" for option, _ in options):
            command = shlex.join(("loquet-setup", *before, *(word for option, _ in options for word in (option, name))))
            print(command)
            files = contents("loquet-cluster")
            self.assertIn("say which keys", self.shell.type(command, 64))
            self.assertEqual(contents("loquet-cluster"), files)
            options = [(option, "*") for option, _ in options]
        for option, key in options:
            if key or is_new:
                self.rules.add((PERMISSIONS[option], name, key or "*"))
            self.known.add(name)
            self.with_token |= {name} if option == "--token" else set()
        self.certified.add(name)
        said = self.setup(*before, *(word for option, key in options for word in (option, f"{name}={key}" if key else name)), **effects)
        has = {each for permission, pattern, _ in self.rules if matches(pattern, name) for each in IMPLIED[permission]}
        self.assertEqual("lacks the permission" in said, any(PERMISSIONS[option] not in has for option, _ in options), said)

    def option(self, *keys):
        return self.random.choice(sorted(PERMISSIONS)), self.random.choice(keys)

    def name(self):
        """Half of the names have never been used."""
        return self.random.choice((self.random.choice(NAMES), f"{self.random.choice(('new', 'team'))}-{self.random.randrange(10**6)}"))

    def one_of(self, names, option):
        """Returns one of the names. If there is none, adds one with the option."""
        if not names:
            self.grant(f"first-{self.random.randrange(10**6)}", (option, self.random.choice(PATTERNS)))
        return self.random.choice(sorted(names))

    def add(self):
        self.grant(self.name(), self.option(None, None, *PATTERNS))

    def add_with_two_options(self):
        self.grant(self.name(), *self.random.sample((self.option(None), self.option(*PATTERNS)), 2))

    def edit_rules(self, rules):
        self.rules = rules
        end = self.random.choice(("\n", "\r\n", "\r"))
        lines = (f"{self.random.choice((permission, permission.upper()))} {name}\t{key}" for permission, name, key in sorted(rules))
        (PKI / "rights").write_text("# edited" + end + end.join(lines), newline="")

    def write_rule_then_add(self):
        name = self.name()
        pattern = self.random.choice((name, name, "team-*", "*"))
        permission, key = ("see", "*") if pattern == "*" else (self.random.choice(("see", "lock")), self.random.choice(PATTERNS))
        self.edit_rules(self.rules | {(permission, pattern, key)})
        self.setup() if name in self.offboarded else self.grant(name, self.option(None))

    def delete_rules(self):
        name = self.random.choice(sorted({pattern for _, pattern, _ in self.rules} - {"operator"}) or [None])
        self.edit_rules({rule for rule in self.rules if rule[1] != name and rule[0] != "backup"})
        self.setup()

    def import_token(self):
        name, token = self.name(), f"{self.random.getrandbits(256):064x}"
        pathlib.Path("tokens").write_text(f"{name} sha256:{hashlib.sha256(token.encode()).hexdigest()}\n")
        self.credentials[token] = Credential(name, token=token, state="revoked" if name in self.offboarded else "valid")
        self.with_token |= {name} - self.offboarded
        self.setup("--import-tokens", "tokens")
        return name

    def set_dns_name(self):
        """The nodes' certificates must not get a client's permissions, or a revoked name."""
        taken = self.one_of(self.certified | self.with_token | self.offboarded or self.certified, "--client")
        print("loquet-setup --dns-name", taken)
        status, said = self.shell.attempt(f"loquet-setup --dns-name {taken} --ssh root")
        self.assertIn("--dns-name", said.splitlines()[-1])
        self.assertNotEqual(status, 0, said)
        self.setup("--dns-name", f"locks-{self.random.randrange(10**6)}.example")

    def reinstate(self, name):
        status, said = self.shell.attempt(f"loquet-setup --reinstate {name}")
        print("loquet-setup --reinstate", name)
        self.check(said, {name})
        self.assertEqual(status, self.is_restored, said)
        self.offboarded -= set() if self.is_restored else {name}
        return not self.is_restored

    # ---- Steps that revoke.

    def replace_imported_token(self):
        if (name := self.import_token()) in self.with_token:
            self.known.add(name)
            self.grant(name, ("--token", None), before=("--revoke-token", name), ends=lambda each: each.name == name and each.token)

    def revoke_token(self):
        name = self.one_of(self.with_token, "--token")
        self.with_token.remove(name)
        self.known.add(name)
        for installs in (self.random.random() < 0.5, True):
            self.setup("--revoke-token", name, ends=lambda each: each.name == name and each.token, installs=installs)

    def revoke_certificate(self):
        name = self.one_of(self.certified, "--client")
        effects = {"ends": lambda each: each.name == name, "is_incomplete": self.is_restored}
        if self.random.random() < 0.5:
            self.grant(name, ("--client", None), before=("--revoke", name), **effects)
        else:
            self.with_token.discard(name)
            self.setup("--revoke", name, installs=self.random.random() < 0.5, **effects)

    def revoke_own(self):
        host = self.random.choice(sorted(self.servers))
        node = f"node{HOSTS.index(host) + 1}"
        choices = [(name, ("--revoke", name, "--client", name)) for name in ("operator", "prometheus", node, node + "-maintenance")]
        name, words = self.random.choice([*choices, (node, ("--revoke", host))])
        self.setup(*words, ends=lambda each: each.name in (name, name + "-maintenance"), is_incomplete=self.is_restored)

    def revoke_by_hand(self):
        """Gives a token to commands that also take names, perhaps with a stray character."""
        self.all_nodes_up()
        self.import_token()
        for credential in [each for each in self.credentials.values() if each.token and each.state == "valid"][-2:]:
            text = self.random.choice(("%s", "%s.", "'%s'")) % credential.token
            print("loquet revoke", text)
            said = self.shell.attempt(f"loquet-setup --revoke-token {shlex.quote(text)}")[1]
            status, more = self.shell.attempt(f"loquet revoke {shlex.quote(text)}")
            credential.state = "valid" if status else "revoked"
            self.check(said + more, {credential.name})

    def offboard(self):
        name = self.one_of(self.certified, "--client")
        self.rules = {rule for rule in self.rules if rule[1] != name}
        self.offboarded.add(name)
        for names in (self.known, self.certified, self.with_token):
            names.discard(name)
        self.setup("--offboard", name, ends=lambda each: each.name == name, is_incomplete=self.is_restored and name == "localhost")
        if self.random.random() < 0.5:
            self.grant(name, self.option(None, *PATTERNS))

    def rotate_ca(self):
        self.all_nodes_up()
        self.setup("--new-ca")
        old = set(self.credentials.values())
        self.setup("--renew")
        self.is_restored = False
        self.setup("--drop-old-ca", ends=lambda each: each in old and each.file)

    # ---- Faults.

    def toggle_node(self):
        if self.down is None:
            self.down = self.random.choice(HOSTS)
            self.stop(self.down)
            self.up_to_date.discard(self.down)
            pathlib.Path(self.down + ".down").touch()
        else:
            os.remove(self.down + ".down")
            self.start(self.down)
            self.down = None
        print("down:", self.down)
        self.check("", {each.name for each in self.credentials.values() if each.state == "revoked" and self.down is None})
        if self.down is None and self.to_repeat:
            self.to_repeat()

    def all_nodes_up(self):
        if self.down is not None:
            self.toggle_node()
        if self.up_to_date != set(HOSTS):
            self.setup()

    def restore(self):
        """Goes back to a backup of the directory that lacks a renewal, or the replacement of a certificate, which is then repeated."""
        self.all_nodes_up()
        name = self.random.choice((None, self.one_of(self.certified, "--client")))
        words, ends = ("--revoke", name, "--client", name), lambda each: each.name == name
        if name and not (PKI / name / "cert.pem").exists():  # An earlier step has left no certificate to replace.
            self.grant(name, ("--client", None))
        self.shell.type("cp -r loquet-cluster backup")
        self.setup(*words, ends=ends, is_incomplete=self.is_restored) if name else self.setup("--renew")
        serial = int(self.shell.type("sed -n 's/^serial //p' loquet-cluster/cluster && rm -r loquet-cluster && mv backup loquet-cluster"))
        until("a later serial number", lambda: time.time() > serial + 1)
        print("restored")
        self.is_restored = True
        if name:
            self.setup(*words, "--overwrite", ends=ends, is_incomplete=True)
