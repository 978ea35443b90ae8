"""Configuration files: where they are found, what overrides what, and the message about a wrong one."""

import math
import os
import subprocess

from tests.clients.cli.clicase import CliCase, program
from tests.support.lqscripted import FakeServer, well_behaved


class Settings(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        for name in ("LOQUET_CONFIG", "XDG_CONFIG_HOME"):
            self.environment.pop(name, None)
        self.environment["HOME"] = self.folder

    def write(self, text, *names):
        """Writes a file below the scratch folder; returns its path."""
        path = os.path.join(self.folder, *(names or ("given.conf",)))
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def write_user(self, text):
        return self.write(text, ".config", "loquet", "loquet.conf")

    def where(self, *words):
        """The server that `ping` turns to, or status 64's message. Nothing listens there."""
        answer = self.ask("ping", *words, code=69)
        return answer["message"]

    def test_user_file(self):
        self.write_user('endpoints = "127.0.0.1:1";\n')
        self.assertIn("127.0.0.1:1:", self.where())
        self.environment["XDG_CONFIG_HOME"] = os.path.join(self.folder, "xdg")
        self.assertIn("127.0.0.1:7311", self.where("--endpoints", "127.0.0.1:7311"))
        self.write('endpoints = "127.0.0.1:2";\n', "xdg", "loquet", "loquet.conf")
        self.assertIn("127.0.0.1:2:", self.where())

    def test_options_and_variables_come_first(self):
        self.write_user('endpoints = "127.0.0.1:1"; admin = "127.0.0.1:1";\n')
        self.environment["LOQUET_ENDPOINTS"] = "127.0.0.1:2"
        self.environment["LOQUET_ADMIN"] = "127.0.0.1:2"
        self.assertIn("127.0.0.1:2:", self.where())
        self.assertIn("127.0.0.1:3:", self.where("--endpoints", "127.0.0.1:3"))
        for words, port in (((), 2), (("--admin", "127.0.0.1:3"), 3)):
            nodes = self.ask("status", *words, code=69)["nodes"]
            self.assertEqual([node["admin"] for node in nodes], ["127.0.0.1:%d" % port])
        del self.environment["LOQUET_ADMIN"]
        self.assertEqual(self.ask("status", code=69)["nodes"][0]["admin"], "127.0.0.1:1")

    def test_beside_a_service_of_its_name(self):
        """What Kubernetes puts into the environment says nothing about servers."""
        self.environment.update(LOQUET_PORT="tcp://10.0.0.1:7311", LOQUET_SERVICE_HOST="10.0.0.1")
        self.environment.update(LOQUET_ADMIN_PORT="tcp://10.0.0.1:7313", LOQUET_ENDPOINTS_SERVICE_PORT="7311")
        self.write_user('endpoints = "127.0.0.1:1"; admin = "127.0.0.1:1";\n')
        self.assertIn("127.0.0.1:1:", self.where())
        self.assertEqual(self.ask("status", code=69)["nodes"][0]["admin"], "127.0.0.1:1")

    def test_file_that_is_named(self):
        self.write_user('endpoints = "127.0.0.1:1";\n')
        path = self.write('endpoints = "127.0.0.1:2";\n')
        self.assertIn("127.0.0.1:2:", self.where("--config", path))
        self.environment["LOQUET_CONFIG"] = path
        self.assertIn("127.0.0.1:2:", self.where())
        other = self.write('endpoints = "127.0.0.1:3";\n', "other.conf")
        self.assertIn("127.0.0.1:3:", self.where("--config=" + other))
        self.environment["LOQUET_CONFIG"] = ""
        self.assertIn("127.0.0.1:1:", self.where())

    def test_acquire_needs_a_lease_from_somewhere(self):
        self.lease = None
        self.assertSays(self.loquet("acquire", "k"), 64, "acquire needs --lease", "nothing renews")

    def test_lease_and_wait(self):
        self.lease = None

        def script(peer):
            peer.grant(peer.request())
            peer.idle()

        for words, wait, lease in (((), 3, 60), (("--wait", "0", "--lease", "7"), 0, 7), (("-n",), 0, 60), (("-w", "1"), 1, 60)):
            with self.subTest(words), FakeServer(script) as server:
                self.write_user('endpoints = "%s"; wait = 2.5; lease = 60;\n' % server.endpoint)
                self.assertEqual(self.loquet("acquire", "k", *words)[0], 0)
                self.assertEqual((math.ceil(server.heard[0].wait), server.heard[0].lease), (wait, lease))

    def test_times_with_units(self):
        self.lease = None
        with FakeServer(well_behaved) as server:
            self.write_user('endpoints = "%s"; wait = "1.5 min"; lease = "2m";\n' % server.endpoint)
            self.assertEqual(self.loquet("acquire", "k")[0], 0)
            self.assertEqual((math.ceil(server.heard[0].wait), server.heard[0].lease), (90, 120))

    def test_json(self):
        self.write_user("json = true;\n")
        status, out, err = self.loquet("status", "--admin", "127.0.0.1:1")
        self.assertEqual((status, out[:1], err), (69, "{", ""))
        out = self.loquet("status", "--no-json", "--admin", "127.0.0.1:1")[1]
        self.assertTrue(out.startswith("ADMIN"), out)

    def test_what_is_wrong_is_said_whatever_is_needed(self):
        for text, line, *said in (
            ("lease = 0;", 1, "lease", "at least 1 second"),
            ("\n\nlease = 86401;", 3, "lease", "maximum is one day"),
            ("lease = 0.5;", 1, "lease", "at least 1 second"),
            ("lease = true;", 1, "lease", "expected seconds"),
            ("lease = 4294967326;", 1, "lease", "expected seconds"),
            ("# lease = 3\nlease =\n 4294967326;", 2, "lease", "expected seconds"),
            ("lease = 90000L;", 1, "lease", "maximum is one day"),
            ("lease = 030;", 1, "begins with 0"),
            ("lease = 30;\n/* wait = 5;", 2, "never closed"),
            ("wait = -1;", 1, "wait", "expected seconds"),
            ("wait = [1];", 1, "wait", "expected seconds"),
            ('wait = "soon";', 1, "wait", "30s, 10m or 2h"),
            ('name = "";', 1, "name", "1 to 1024 bytes"),
            ('name = "a\\nb";', 1, "name", "line feed"),
            ('json = "yes";', 1, "json", "true or false"),
            ("json = 1;", 1, "json", "true or false"),
            ('endpoints = "";', 1, "endpoints"),
            ('endpoints = "h:0";', 1, "endpoints"),
            ("endpoints = 7311;", 1, "endpoints"),
            ('admin = "h:x";', 1, "admin"),
            ('endpoint = "h";', 1, "endpoint:", "unknown key", "endpoints"),
            ("lease = 3;\nlease = 4;", 2, "duplicate"),
            ("lease 3;", 1, "key = value;"),
            ("lease 3;\nwait = 1m;", 1, "key = value;"),
            ("lease = 10m\n\nwait = 5", 1, "double quotes", 'lease = "'),
            ("name = 08-web;", 1, "double quotes", 'name = "'),
        ):
            with self.subTest(text):
                path = self.write_user(text)
                outcome = self.loquet("ping", "--endpoints", "127.0.0.1:1")
                self.assertSays(outcome, 64, *said)
                self.assertRegex(outcome[2], r"^loquet: %s:%d: " % (path, line))

    def test_forms_of_a_file(self):
        self.write('# endpoints = "h"\r\nendpoints = "127.0.0.1:1"; // lease = 3\r\n', "part.conf")
        for text in (
            '@include "part.conf"\nlease = 30L',
            '\ufefflease = 0x1E; /* lease = 4294967326 */\r\n  @include\t"%s/part.conf"' % self.folder,
            '# lease = 4294967326\rendpoints\u00a0= "127.0.0.1:1"\r# end',
        ):
            with self.subTest(text):
                self.assertIn("127.0.0.1:1:", self.where("--config", self.write(text)))
        path = self.write('@include "part.conf"\nendpoints = "127.0.0.1:2";')
        self.assertSays(self.loquet("ping", "--config", path), 64, path + ":2: endpoints", "already set")

    def test_what_needs_no_configuration_does_not_read_it(self):
        self.write_user("wrong")
        for words in (("version",), ("ping", "--help"), ("--help",)):
            self.assertEqual(self.loquet(*words)[0], 0, words)

    def test_files_that_are_none(self):
        long = self.write("#" * 70000)
        for path, said in (
            (os.path.join(self.folder, "missing"), "No such file"),
            (self.folder, "directory"),
            (long, "65536"),
            (self.write("lease = 3;\0"), "text"),
            ("", "/dev/null"),
        ):
            with self.subTest(path):
                self.assertSays(self.loquet("ping", "--config", path), 64, path, said)

    def test_json_of_a_file_that_is_wrong(self):
        path = self.write_user("lease = 0;")
        answer = self.ask("acquire", "k", code=64)
        self.assertEqual((answer["result"], answer["key"], answer["exit"]), ("invalid", "k", 64))
        self.assertIn(path + ":1: lease", answer["message"])

    def test_file_of_the_system(self):
        """In a mount namespace with an /etc of its own."""
        path = self.write('endpoints = "127.0.0.1:4"; json = true;\n')
        script = 'mount -t tmpfs none /etc && mkdir /etc/loquet && cat "$1" >/etc/loquet/loquet.conf && exec "$2" ping'
        words = ["unshare", "--map-root-user", "--mount", "sh", "-c"]
        if subprocess.run([*words, "mount -t tmpfs none /etc"], capture_output=True).returncode != 0:
            self.skipTest("no mount namespace can be had")

        def ping():
            result = subprocess.run(
                [*words, script, "sh", path, program()], env=self.environment, capture_output=True, text=True
            )
            return result.returncode, result.stdout + result.stderr

        status, said = ping()
        self.assertEqual((status, said[:1]), (69, "{"), said)
        self.assertIn("127.0.0.1:4:", said)
        self.write_user('endpoints = "127.0.0.1:5";\n')
        self.assertIn("127.0.0.1:5:", ping()[1])
        self.assertEqual(ping()[1][:1], "{", "the rest of the system's file counts")
        self.write("wait = -1;\n")
        status, said = ping()
        self.assertEqual(status, 64, said)
        self.assertIn("/etc/loquet/loquet.conf:1: wait", said)
