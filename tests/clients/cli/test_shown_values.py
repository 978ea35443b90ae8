"""Tests how the commands that inspect locks show values, which are hostile, and slots."""

import base64
import re

from tests.clients.cli.clicase import CliCase
from tests.support import lqwire
from tests.support.lqadmin import Single

HOSTILE = "\x1b[2J\u009b\u202e\0\n<b>'"
ESCAPED = r"$'\x1b[2J\xc2\x9b\xe2\x80\xae\x00\x0a<b>\''"


class Values(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        server = self.enterContext(Single())
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % server.address, LOQUET_ADMIN=server.admin_text())
        self.client = self.enterContext(lqwire.Connection(server.address))

    def request(self, key, *values):
        """The first value holds the key, and the others wait."""
        self.client.send(b"".join(lqwire.value_frame(key, 1, value, 200_000, 200_000) for value in values))
        self.assertEqual(self.client.look(key).waiters, len(values) - 1)

    def test_listings(self):
        for key, value in ((b"plain", b"10.0.0.7:8080"), (b"none", b""), (b"hostile", HOSTILE.encode()), (b"binary", b"\xff\x1b"),
                           (b"posing", b"(base64) /xs="), (b"long", b"<" + b"v" * 1022 + b">")):
            self.request(key, value)
        lines = self.output("locks").splitlines()[1:-1]
        self.assertEqual([line.partition(" with value ")[2] for line in lines], [
            "10.0.0.7:8080", "", ESCAPED[:19] + "..." + ESCAPED[-18:], "(base64) /xs=", "'(base64) /xs='",
            "'<" + "v" * 17 + "..." + "v" * 16 + ">'",
        ])  # fmt: skip

    def test_slots(self):
        for key, size in ((b"k", 3), (b"largest", 65535)):
            pool = {"limit": size, "pool": lqwire.pool_digest(size), "lease_ms": 200_000}
            self.client.claim(key, 1, b"a" * 16, **pool)
            self.client.share(key, 2, 0, 200_000, size)
            self.client.claim(key, 3, b"b" * 16, **pool)
        self.client.send(lqwire.claim_frame(b"k", 4, b"c" * 16, wait_ms=200_000, lease_ms=200_000, limit=3, pool=lqwire.pool_digest(3)))
        self.request(b"plain", b"")
        shown = self.output("show", "k")
        self.assertRegex(shown, r"\nSLOT  HOLDER .*\n   0  127.0.0.1 .*\n   -  127.0.0.1 .*\n   1  127.0.0.1 ")
        self.assertIn("pool of 3\n", shown)
        self.assertIn("(of at most 65535)", self.output("show", "largest"))
        self.assertNotIn("SLOT", self.output("show", "plain"))
        self.assertRegex(self.output("locks"), r"\nk .* 127.0.0.1 in slot 0 and 2 more\n.*\nplain .* 127.0.0.1\n")
        self.assertIn("in slot 0 and 2 more", self.output("top", "--count=1"))

    def test_show(self):
        self.request(b"k", HOSTILE.encode(), b"web-2:80", b"", b"\xff")
        shown = self.output("show", "k")
        self.assertRegex(shown, r"\n    value: %s\n" % re.escape(ESCAPED))
        self.assertRegex(shown, r"(?s)\n +1  .*web-2:80\n +2  [^\n]*alone\n +3  .*\(base64\) /w==\n")
        self.request(b"none", b"", b"")
        self.assertNotRegex(self.output("show", "none"), "(?i)value")

    def test_no_command_prints_a_control_character(self):
        self.request(b"k", HOSTILE.encode(), HOSTILE.encode() * 60, ("e" + "\u0301" * 511).encode(), bytes(range(256)) * 4)
        for words in (("locks",), ("show", "k"), ("top", "--interval", 0.1, "--count", 1), ("why", "k"), ("force-release", "k"),
                      ("force-release", "--prefix", "k"), ("force-release", "k", 5)):
            for style in ((), ("--json",)):
                status, out, err = self.loquet(*words, *style)
                self.assertNotIn("usage", err.lower(), words)
                self.assertNotRegex(out + err, "[\0-\t\x0b-\x1f\x80-\x9f\u202e]", (words, style))

    def test_json_has_the_whole_value(self):
        binary = bytes(range(256)) * 4
        self.request(b"k", HOSTILE.encode() * 60, binary)
        self.assertEqual(self.ask("locks")["locks"][0]["holder"]["value"], HOSTILE * 60)
        self.assertEqual(base64.b64decode(self.ask("show", "k")["queue"][0]["value_base64"]), binary)

    def test_a_queue_of_long_values_continues_at_an_offset(self):
        self.request(b"k", *[bytes(1024)] * 251)
        self.assertIn("and 218 more: continue with --offset 32", self.output("show", "k", "--rows", 250))
