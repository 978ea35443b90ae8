"""Options as flags and in the configuration file: what is wrong is told by its name, with exit status 64."""

import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile

from tests.support import lqprograms, lqserver, lqwire
from tests.support.lqcase import LoquetCase
from tests.support.lqserver import Server, environment, parse_address, parse_logfmt, run_to_exit

USAGE = 64
ANY_PORT = ("--in-memory", "--listen", "127.0.0.1:0")

NUMBERS = (
    "sweep-ms",
    "quarantine",
    "max-keys",
    "max-waiters-per-key",
    "max-waiters",
    "max-state-bytes",
    "max-lease",
    "max-requests",
    "max-watches-per-connection",
    "max-watches",
    "max-unread-bytes",
    "max-unread-total-bytes",
    "unread-timeout",
    "max-connections",
)
OTHERS = ("listen", "lock-quota", "connection-quota", "user", "log-level", "turn-stats", "config", "check-config", "help", "version")
BAD_NUMBERS = ("-1", "abc", "", "12x", "1.5", "99999999999999999999999999")


class OptionsCase(LoquetCase):
    starts_server = False

    def assertRefused(self, options, *names):
        """Exit status 64, and a message on stderr that names all of names."""
        status, out, err = run_to_exit(*options)
        self.assertEqual(status, USAGE, "%s\n%s%s" % (options, out, err))
        for name in names:
            self.assertIn(name, err)
        self.assertNotIn("msg=listening", err)

    def config(self, text, **others):
        """Writes loquetd.conf, and beside it others (name=text, each ending in .conf); returns the path of the first."""
        folder = tempfile.mkdtemp(prefix="loquet-test-")
        self.addCleanup(shutil.rmtree, folder, True)
        for name, content in {"loquetd": text, **others}.items():
            with open(os.path.join(folder, name + ".conf"), "wb") as f:
                f.write(content.encode())
        return os.path.join(folder, "loquetd.conf")


class Flags(OptionsCase):
    def test_numbers(self):
        for name in NUMBERS:
            for value in BAD_NUMBERS if name == "max-keys" else BAD_NUMBERS[:2]:
                with self.subTest(name=name, value=value):
                    self.assertRefused(ANY_PORT + ("--" + name, value), "--" + name)

    def test_equal_sign(self):
        self.assertRefused(ANY_PORT + ("--sweep-ms=abc",), "--sweep-ms")

    def test_listen(self):
        for value in ("nonsense", "127.0.0.1", "127.0.0.1:", "127.0.0.1:70000", "127.0.0.1:-1", "127.0.0.1:http x", ""):
            with self.subTest(value):
                self.assertRefused(("--listen", value), "--listen")

    def test_log_level(self):
        for value in ("loud", "", "INFO ", "debug,info"):
            with self.subTest(value):
                self.assertRefused(ANY_PORT + ("--log-level", value), "--log-level")

    def test_value_missing(self):
        for name in NUMBERS + ("listen", "log-level", "config"):
            with self.subTest(name):
                self.assertRefused(("--" + name,), name)

    def test_unknown(self):
        self.assertRefused(ANY_PORT + ("--no-such-option", "1"), "no-such-option")
        self.assertRefused(ANY_PORT + ("--no-such-option=1",), "no-such-option")
        self.assertRefused(ANY_PORT + ("-Z",), "Z")

    def test_nearest_is_suggested(self):
        for word in ("--lisen", "--lisen=x", "-listen", "--LISTEN", "listen"):
            self.assertRefused(ANY_PORT + (word,), word, "did you mean --listen?")
        self.assertRefused(("--max_keys", "1"), "did you mean --max-keys?")
        self.assertRefused(("--config", self.config("max_kys = 1;")), "max_kys: unknown key; did you mean max_keys?")
        for word in ("--no-such-option", "--plain=yes", "-Z"):
            self.assertRefused((word, "-listen"), word + ": unknown or ambiguous option, or unexpected value; see --help")
        self.assertRefused(("--config", self.config("inspect = 1;")), "inspect: unknown key; see loquetd --help")

    def test_missing_quotes(self):
        for text in ("max_lease = 2h;", "lock_quota = 100,batch=5;", "lock_quota = 100, batch=5;"):
            self.assertRefused(("--config", self.config(text)), "double quotes")

    def test_quotes_are_not_blamed_for_other_errors(self):
        valid = "max_keys = 1000,max_waiters=10\n"
        for text, said in (
            (valid + 'listen = "x', ":2: listen: unterminated string"),
            (valid + "max_keys = 5", ":2: duplicate setting"),
            (valid + "max_lease 5", ":2: syntax error"),
            ('max_lease = 2h\nlisten = "x', ":2: listen: unterminated string"),
            ("durable = yes", "durable: write true or false"),
            ("max_keys = 1,000", "max_keys: write the number without commas"),
        ):
            with self.subTest(text):
                self.assertRefused(("--config", self.config(text)), said)

    def test_control_characters_are_not_printed(self):
        self.assertRefused(("--lis\x1bten\n",), "--lis?ten?: unknown")

    def test_cluster_options_need_a_node_id(self):
        for name in ("create-delay-ms", "cluster-name"):
            self.assertRefused(("--" + name, "50"), "--%s: only valid in cluster mode" % name)

    def test_stray_argument(self):
        self.assertRefused(ANY_PORT + ("stray",), "stray")

    def test_help_names_every_option(self):
        status, out, _ = run_to_exit("--help")
        self.assertEqual(status, 0)
        for name in NUMBERS + OTHERS:
            self.assertIn("--" + name, out)

    def test_help_is_grouped_and_fits_a_terminal(self):
        out = run_to_exit("--help")[1]
        self.assertLessEqual(max(map(len, out.splitlines())), 80)
        for title, name in (("TLS and access control", "cert"), ("Limits and quotas", "max-keys"), ("Diagnostics", "log-level")):
            self.assertIn("\n  --%s " % name, out.partition("\n%s:" % title)[2].partition("\n\n")[0])

    def test_version(self):
        status, out, _ = run_to_exit("--version")
        self.assertEqual(status, 0)
        self.assertTrue(re.search(r"\d+\.\d+", out), out)

    def test_good_values_in_both_spellings(self):
        options = ("--sweep-ms=100", "--quarantine", "0", "--max-keys=1", "--log-level=info", "--max-requests", "10")
        with Server(*options) as server, lqwire.Connection(server.address) as c:
            self.grant(c, key := self.key())
            self.assertEqual(c.acquire(self.key(), 1).op, "B")
            self.assertHeld(c, key)
            server.stop()

    def test_address_in_use(self):
        with Server() as server:
            address = "%s:%d" % server.address
            status, _, err = run_to_exit("--in-memory", "--listen", address)
            self.assertNotEqual(status, 0)
            self.assertGreater(status, 0)
            self.assertIn(str(server.address[1]), err)
            self.assertIn("another process is listening on this port", err)
            with lqwire.Connection(server.address) as c:
                self.assertEqual(c.ping(1), lqwire.pong(1))
            server.stop()


    def test_blanks_around_an_address(self):
        with Server("--listen", " 127.0.0.1:0\r") as server, lqwire.Connection(server.address) as c:
            self.assertEqual(c.ping(1), lqwire.pong(1))
            server.stop()

    def test_address_of_another_host(self):
        status, _, err = run_to_exit("--in-memory", "--insecure", "--listen", "240.0.0.1:0")  # of a reserved range: no host has it
        self.assertEqual(status, 1, err)
        for said in ("240.0.0.1:0", "--listen", "no such address", "0.0.0.0"):
            self.assertIn(said, err)

    def test_name_that_means_this_host_alone(self):
        """As Debian has it in /etc/hosts for the name of the host."""
        name = socket.gethostname()
        try:
            found = {x[4][0] for x in socket.getaddrinfo(name, 0, type=socket.SOCK_STREAM)}
        except OSError:
            found = set()
        if name.startswith("localhost") or not found or not all(x.startswith("127.") for x in found):
            self.skipTest("%s stands for %s here" % (name, found))
        with Server("--insecure", "--listen", name + ":0") as server:
            self.assertIn("nobody but this host can connect", server.story())
            server.stop()


class ConfigFile(OptionsCase):
    def assertConfigRefused(self, text, name):
        path = self.config(text)
        for options in (ANY_PORT + ("--config", path), ("--config", path, "--check-config")):
            with self.subTest(options=options):
                self.assertRefused(options, name)

    def test_bad_values_name_their_key(self):
        for text, name in (
            ('sweep_ms = "often";', "sweep_ms"),
            ("sweep_ms = -5;", "sweep_ms"),
            ("max_keys = 1.5;", "max_keys"),
            ("max_waiters_per_key = -1;", "max_waiters_per_key"),
            ('max_state_bytes = "much";', "max_state_bytes"),
            ("quarantine = [1, 2];", "quarantine"),
            ("quarantine = -1;", "quarantine"),
            ("log_level = 3;", "log_level"),
            ('log_level = "loud";', "log_level"),
            ("listen = 7311;", "listen"),
            ('listen = "nowhere";', "listen"),
            ("max_connections = { a = 1; };", "max_connections"),
            ("unread_timeout = -30;", "unread_timeout"),
        ):
            with self.subTest(text):
                self.assertConfigRefused(text + "\n", name)

    def test_unknown_key_is_named(self):
        self.assertConfigRefused("sweep_ms = 100;\nno_such_key = 1;\n", "no_such_key")
        self.assertConfigRefused("max_key = 100;\n", "max_key")

    def test_hyphen_instead_of_underscore_is_not_ignored(self):
        """It may be refused, or mean the same."""
        path = self.config("max-keys = 1;\n")
        status, _, err = run_to_exit("--config", path, "--check-config")
        if status != 0:
            self.assertEqual(status, USAGE)
            self.assertIn("max-keys", err)
            return
        with Server("--config", path) as server, lqwire.Connection(server.address) as c:
            self.grant(c, self.key())
            self.assertEqual(c.acquire(self.key(), 1).op, "B")
            server.stop()

    def test_syntax_error_tells_file_and_line(self):
        path = self.config("sweep_ms = 100;\nmax_keys = = 5;\n")
        status, _, err = run_to_exit("--config", path, "--check-config")
        self.assertEqual(status, USAGE, err)
        self.assertIn("loquetd.conf", err)
        self.assertRegex(err.replace(path, ""), r"\b2\b")

    def test_missing_file_is_named(self):
        path = os.path.join(os.path.dirname(self.config("")), "absent.conf")
        status, _, err = run_to_exit("--config", path)
        self.assertGreater(status, 0)
        self.assertIn("absent.conf", err)

    def test_good_file_passes_the_check(self):
        path = self.config(
            'listen = "127.0.0.1:0";\nin_memory = true;\nsweep_ms = 100;\nquarantine = 0;\nmax_keys = 10;\nmax_waiters_per_key = 5;\n'
            "max_waiters = 100;\nmax_requests = 50;\nunread_timeout = 5;\nmax_connections = 100;\n"
            'log_level = "info";\n'
        )
        status, out, err = run_to_exit("--config", path, "--check-config")
        self.assertEqual(status, 0, out + err)
        self.assertNotIn("msg=listening", err)

    def assertRoom(self, path, room):
        """The file is good, and lets so many keys be held."""
        with Server("--config", path) as server, lqwire.Connection(server.address) as c:
            for _ in range(room):
                self.grant(c, self.key())
            self.assertEqual(c.acquire(self.key(), 1).op, "B")
            server.stop()

    def test_forms_of_a_file(self):
        for text in (
            "# max_keys = 5\nmax_keys = 1;",
            "/* max_keys = 5;\n */ max_keys = /* 5 */ 1;",
            "// max_keys\nmax_keys = 1 // 5\n// the end",
            "max_keys : 1",
            "max_keys = 0x1;",
            "max_keys = 1L;",
            "max_keys = 1, sweep_ms = 100",
            "\ufeffmax_keys = 1;\r\nsweep_ms = 100;\r\n",
            "# max_keys = 5\rmax_keys = 1;\r",
            "max_keys\u00a0= 1;",
            'max_keys = "1";',
            "max_state_bytes = 8589934592L; max_keys = 1;",
            'max_state_bytes = "8G"; max_keys = 1;',
        ):
            with self.subTest(text):
                self.assertRoom(self.config(text), 1)

    def test_number_that_would_be_cut(self):
        for text, line in (
            ("max_state_bytes = 8589934592;", 1),
            ("# max_state_bytes = 5L\nmax_state_bytes =\n 8589934592;", 2),
            ("sweep_ms = 5; max_state_bytes = 0x200000000;", 1),
        ):
            with self.subTest(text):
                path = self.config(text)
                self.assertRefused(("--config", path), "%s:%d: max_state_bytes" % (path, line), "needs an L suffix")

    def test_missing_ends(self):
        path = self.config("sweep_ms = 100;\n/* max_keys = 1;\n")
        self.assertRefused(("--config", path), path + ":2:", "never closed")
        path = self.config('sweep_ms = 100;\nlisten = "127.0.0.1:0;\nlog_level = "info";\n')
        self.assertRefused(("--config", path), path + ":2:", "a quote is missing")

    def test_files_that_are_included(self):
        path = self.config('@include "a.conf"\nsweep_ms = 100;\n', a='@include "b.conf"', b="max_keys = 2;")
        self.assertRoom(path, 2)
        self.assertRoom(self.config('log_level = "info";\n  @include "%s"  # by its whole path' % path), 2)

    def test_faults_in_files_that_are_included(self):
        for texts, *said in (
            ({"a": "\nmax_keys = many;"}, "a.conf:2:"),
            ({"a": "\nmax_keys = 0;"}, "a.conf:2: max_keys"),
            ({"a": "max_state_bytes = 8589934592;"}, "a.conf:1: max_state_bytes"),
            ({"a": "sweep_ms = 100;"}, "loquetd.conf:2: sweep_ms", "another"),
            ({"a": '@include "loquetd.conf"'}, "includes itself"),
            ({"a": '@include "/dev/null"'}, "a.conf", "/dev/null", "not a regular file"),
            ({}, "a.conf", "No such file"),
        ):
            with self.subTest(texts):
                path = self.config('@include "a.conf"\nsweep_ms = 100;\n', **texts)
                self.assertRefused(("--config", path), *said)

    def test_values_take_effect(self):
        path = self.config("max_keys = 1;\nmax_waiters = 1;\n")
        with Server("--config", path) as server, lqwire.Connection(server.address) as c:
            key = self.key()
            self.grant(c, key)
            self.assertEqual(c.acquire(self.key(), 1).op, "B")
            c.send(lqwire.acquire_frame(key, 2, 60))
            self.assertEqual(c.acquire(key, 3, 60), lqwire.busy(key, 3))
            server.stop()

    def test_a_flag_wins_over_the_file(self):
        path = self.config("max_keys = 1;\n")
        for options in (("--config", path, "--max-keys", "2"), ("--max-keys", "2", "--config", path)):
            with self.subTest(options), Server(*options) as server, lqwire.Connection(server.address) as c:
                self.grant(c, self.key())
                self.grant(c, self.key())
                self.assertEqual(c.acquire(self.key(), 1).op, "B")
                server.stop()


class Environment(OptionsCase):
    """Variables LOQUETD_MAX_KEYS and so on: flags win over them, they win over the file."""

    def setUp(self):
        super().setUp()
        self.addCleanup(lqserver.extra_environment.clear)

    def test_takes_effect_in_its_order(self):
        lqserver.extra_environment["LOQUETD_MAX_KEYS"] = "2"
        path = self.config("max_keys = 1;\n")
        for options, room in (((), 2), (("--config", path), 2), (("--config", path, "--max-keys", "3"), 3)):
            with self.subTest(options), Server(*options) as server, lqwire.Connection(server.address) as c:
                for _ in range(room):
                    self.grant(c, self.key())
                self.assertEqual(c.acquire(self.key(), 1).op, "B")
                server.stop()

    def test_nearest_is_suggested(self):
        lqserver.extra_environment["LOQUETD_MAX_KYS"] = "2"
        self.assertRefused(ANY_PORT, "LOQUETD_MAX_KYS", "did you mean LOQUETD_MAX_KEYS?")

    def test_bad_value_is_named(self):
        lqserver.extra_environment["LOQUETD_SWEEP_MS"] = "often"
        self.assertRefused(ANY_PORT, "LOQUETD_SWEEP_MS")


class Log(OptionsCase):
    def test_every_line_is_logfmt_with_level_and_message(self):
        with Server("--log-level", "debug", "--sweep-ms", "50") as server:
            with lqwire.Connection(server.address) as c:
                self.grant(c, self.key())
                c.send(b"A\x00\x00" + bytes(8) + b'quote " and = \n')
                c.receive_to_end()
            with lqwire.Connection(server.address) as c:
                c.ping()
                c.abort()
            server.stop()
            self.assertTrue(server.lines)
            for line in server.lines:
                pairs = parse_logfmt(line)
                self.assertIsNotNone(pairs, line)
                self.assertIn(pairs.get("level"), ("debug", "info", "warn", "error"), line)
                self.assertTrue(pairs.get("msg"), line)

    def test_a_log_that_nobody_reads(self):
        """A terminal whose output was stopped, say: the server goes on, and tells later how much was lost."""
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        process = subprocess.Popen([lqprograms.find("LOQUETD"), *ANY_PORT], stderr=writer, env=environment())
        os.close(writer)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        log = b""
        while b"msg=listening" not in log:
            log += os.read(reader, 1 << 16)
        address = parse_address(re.search(rb"msg=listening address=(\S+)", log).group(1).decode())
        with lqwire.Connection(address) as c:
            for _ in range(1000):  # more than a pipe holds
                process.send_signal(signal.SIGUSR1)
                c.ping()
            while b" lines=" not in log:
                log += os.read(reader, 1 << 16)
                process.send_signal(signal.SIGUSR1)
                c.ping()

    def test_turn_stats(self):
        with Server("--turn-stats") as server:
            with lqwire.Connection(server.address) as c:
                self.grant(c, self.key())
            server.send_signal(signal.SIGUSR1)
            line = server.wait_for_log(lambda pairs: pairs.get("msg") == "turns", 5)
            self.assertIsNotNone(line, server.story())
            self.assertTrue(line["longest_us"].isdigit(), line)
            server.stop()
            turns = [line for line in server.lines if "msg=turns" in line]
            self.assertEqual(len(turns), 2, "one line for the signal, one at exit")
