"""Input as people type it, copy it and save it: the same result as the clean form, or a message that names the cause."""

import math
import os

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import CliCase
from tests.support.lqscripted import FakeServer, well_behaved


class Typed(CliCase):
    serverless = True

    def asked(self, *words):
        """The (wait, lease) that a server is asked for. The wait is rounded up, because it has already begun."""
        with FakeServer(well_behaved) as server:
            outcome = self.loquet("acquire", "k", *words, "--endpoints", server.endpoint)
        self.assertEqual(outcome[0], 0, outcome)
        return math.ceil(server.heard[-1].wait), server.heard[-1].lease

    def test_times(self):
        for text in ("5", " 5 ", "+5", "5.", "5.0", "05", "5s", "5\r", "4.9999", "5 s", "5 Sec", "4,9999", "5000ms", "0.0833333m"):
            with self.subTest(text):
                self.assertEqual(self.asked("--wait", text), (5, 30))
        self.assertEqual(self.asked("--wait", ".5"), (1, 30))
        for text in ("60", " 60", "+60", "60.", "60.00", "60s", "60\r\n", "1m", "1 min", "1 Minute", "1M", "60,0", "0m 60s"):
            with self.subTest(text):
                self.assertEqual(self.asked("--lease", text), (0, 60))

    def test_times_that_are_not_taken(self):
        for text, said in (("1e1", "'1e1'"), ("1,500", "such as 90, 0.5"), ("5 weeks", "30s, 10m or 2h"), ("10:00", "10m"),
                           ("\uff15", "FULLWIDTH DIGIT FIVE"), ("5\u00a0min", "NO-BREAK SPACE"), ("", "''")):  # fmt: skip
            for option in ("--wait", "--lease"):
                with self.subTest(text):
                    self.assertSays(self.loquet("acquire", "k", option, text), 64, option, "expected seconds", said)

    def test_tokens(self):
        with FakeServer(well_behaved) as server:
            for text in ("4711", " 4711", "4711 ", "4711\r", "4711\n"):
                with self.subTest(text):
                    self.assertEqual(self.ask("renew", "k", text, "--endpoints", server.endpoint)["token"], 4711)
        for text, said in (("0x1267", "hexadecimal"), ("1267ab", "hexadecimal"), ("4.7e3", "rounded"),
                           ("\uff14711", "FULLWIDTH DIGIT FOUR"), ("4711\u00a0", "NO-BREAK SPACE")):  # fmt: skip
            for command in ("renew", "release"):
                with self.subTest(text):
                    self.assertSays(self.loquet(command, "k", text), 64, "invalid token", said)

    def test_endpoints(self):
        cluster = Cluster(1).start(self)
        with FakeServer(well_behaved) as server:
            for option, variable, words, address in (
                ("--endpoints", "LOQUET_ENDPOINTS", ("ping",), server.endpoint),
                ("--admin", "LOQUET_ADMIN", ("status",), cluster.admins),
            ):
                for form in ("%s", "http://%s", "http://%s/", "%s/", " %s ", "%s,", ",%s", "%s\r\n", "%s, ,"):
                    with self.subTest(option, form=form):
                        outcome = self.loquet(*words, option, form % address)
                        self.assertEqual(outcome[0], 0, outcome)
                        self.environment[variable] = form % address
                        self.assertEqual(self.loquet(*words)[0], 0)
                        del self.environment[variable]

    def test_endpoints_that_are_not_taken(self):
        for words in (("ping", "--endpoints"), ("status", "--admin")):
            for text, said in (
                ("https://h:1", "TLS"),
                ("h:1/path", "HOST:PORT"),
                ("h:\uff11", "FULLWIDTH DIGIT ONE"),
                (" ", "HOST:PORT"),
                ('"h:1"', "quotes"),
                ("h:1;h:2", "commas"),
            ):
                with self.subTest(words, text=text):
                    self.assertSays(self.loquet(*words, text), 64, words[1], said)

    def test_address_of_a_member(self):
        cluster = Cluster(1).start(self)
        for address in ("h:1", "http://h:1/", " h:1\r", "h:1,"):
            with self.subTest(address):
                self.loquet("member", "add", "2", address, "--no-wait", "--admin", cluster.admins)
                self.assertEqual(cluster.posts.pop()[2], {"node": 2, "address": "h:1"})

    def test_blank_that_is_none(self):
        self.assertSays(self.loquet("ping", "--endpoints", "127.0.0.1\u00a0:1"), 69, "NO-BREAK SPACE")
        self.assertSays(self.loquet("status", "--admin", "127.0.0.1\u00a0:1"), 64, "NO-BREAK SPACE")

    def test_configuration_files(self):
        self.lease = None
        """As they are saved elsewhere."""
        path = os.path.join(self.folder, "loquet.conf")
        text = '# servers\nendpoints = "%s";\nlease = 60;\nwait = 2;\n'
        with FakeServer(well_behaved) as server:
            for name, change in (
                ("as it is", lambda data: data),
                ("Windows", lambda data: data.replace(b"\n", b"\r\n")),
                ("byte order mark", lambda data: b"\xef\xbb\xbf" + data),
                ("both", lambda data: b"\xef\xbb\xbf" + data.replace(b"\n", b"\r\n")),
                ("no last line end", lambda data: data.rstrip()),
                ("decimals", lambda data: data.replace(b"60", b"60.0").replace(b"2;", b"2e0;")),
                ("no-break blank", lambda data: data.replace(b" = ", b"\xc2\xa0= ")),
                ("long integer", lambda data: data.replace(b"60", b"60L")),
                ("texts", lambda data: data.replace(b"60", b'" 60"').replace(b"2;", b'"2s";')),
            ):
                with self.subTest(name), open(path, "wb") as file:
                    file.write(change(text.encode()) % server.endpoint.encode())
                outcome = self.loquet("acquire", "k", "--config", path)
                self.assertEqual(outcome[0], 0, outcome)
                self.assertEqual((math.ceil(server.heard[-1].wait), server.heard[-1].lease), (2, 60))

    def test_configuration_files_that_are_not_taken(self):
        path = os.path.join(self.folder, "loquet.conf")
        for data, said in (
            ("lease = 60;\n".encode("utf-16"), "UTF-16"),
            ("lease = \u201c60\u201d;\n".encode(), "LEFT DOUBLE QUOTATION MARK"),
        ):
            with self.subTest(said), open(path, "wb") as file:
                file.write(data)
            self.assertSays(self.loquet("ping", "--config", path), 64, path, said)

    def test_dashes_of_text_processors(self):
        self.assertSays(self.loquet("acquire", "k", "\u2013\u2013wait", "5"), 64, "EN DASH")
        self.assertSays(self.loquet("\u2014json", "ping"), 64, "EM DASH")


class Keys(CliCase):
    """A key is taken as it is: nobody but its user knows whether it was meant so."""

    def test_keys_that_mislead(self):
        for key, said in (("cafe\u0301", "NFC"), ("k ", "whitespace")):
            with self.subTest(key):
                answer = self.ask("acquire", key)
                self.assertEqual(answer["key"], key)
                self.assertIn(said, answer["warning"])
                token = answer["token"]
                self.assertEqual(self.loquet("renew", key, token)[2], "", "cron mails whatever is printed")
                self.assertIn(said, self.loquet("renew", key, token, "--verbose")[2])
                self.assertSays(self.loquet("release", key, 5), 76, said)
                self.assertEqual(self.loquet("release", key, token)[0], 0)
