"""What loquet tells servers about itself, for those who find the lock held."""

import os
import socket
import subprocess

from tests.clients.cli.clicase import CliCase, program
from tests.support.lqscripted import FakeServer, well_behaved


class Self(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.fake = FakeServer(well_behaved)
        self.fake.__enter__()
        self.addCleanup(self.fake.__exit__)
        self.environment["LOQUET_ENDPOINTS"] = self.fake.endpoint
        self.host = socket.gethostname()

    def said(self):
        """The only name that was heard since the last call."""
        names = set(self.fake.names)
        self.fake.names.clear()
        self.assertEqual(len(names), 1, names)
        return names.pop()

    def script(self, name, text, interpreter="/bin/sh"):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write("#!%s\n%s\n" % (interpreter, text))
        os.chmod(path, 0o700)
        return path

    def test_command_of_run(self):
        """Its arguments may be secret, so only its name is told, or that of a script."""
        job = self.script("nightly.sh", "exit 0")
        for words, name in (
            ((job, "--password=secret"), "nightly.sh"),
            (("sh", "-e", job, "secret"), "nightly.sh"),
            (("nice", "-n", "5", job), "nightly.sh"),
            (("sh", "-c", "exit 0; secret"), "sh"),
            (("/bin/echo", job), "echo"),
            (("env", "PASSWORD=secret", "true"), "true"),
            (("timeout", "-s", "INT", "1h", "nice", "sh", job), "nightly.sh"),
        ):
            with self.subTest(words):
                run = self.start("run", "k", "--", *words)
                self.assertEqual(run.end()[0], 0)
                self.assertEqual(self.said(), "%s/%d %s" % (self.host, run.pid, name))

    def test_word_that_is_no_program_is_not_told(self):
        for words, name in ((("PASSWORD=secret", "true"), "loquet"), (("mysql -psecret",), "loquet"), (("nice", "secret"), "nice")):
            with self.subTest(words):
                run = self.start("run", "k", "--", *words)
                self.assertEqual(run.end()[0], 127)
                self.assertEqual(self.said(), "%s/%d %s" % (self.host, run.pid, name))

    def test_script_that_calls(self):
        """acquire, renew and release end at once: the script is the holder, also from within a subshell."""
        for shell in ("sh", "bash"):
            for call in ("%s acquire --lease 30 k", "token=$(%s acquire --lease 30 k)",
                         "(echo; (%s renew k 5; echo))", "%s release k 5; exit"):
                with self.subTest(call, shell=shell):
                    path = self.script("deploy", (call % program()) + "\necho", "/usr/bin/env " + shell)
                    run = subprocess.Popen([path, "secret"], env=self.environment, stdout=subprocess.DEVNULL)
                    self.assertEqual(run.wait(10), 0)
                    self.assertEqual(self.said(), "%s/%d deploy" % (self.host, run.pid))

    def test_given_names(self):
        path = os.path.join(self.folder, "loquet.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write('name = "from the file";\n')
        self.environment["LOQUET_CONFIG"] = path
        self.assertEqual(self.loquet("acquire", "k")[0], 0)
        self.assertEqual(self.said(), "from the file")
        self.environment["LOQUET_NAME"] = "from the variable é"
        self.assertEqual(self.loquet("run", "k", "true")[0], 0)
        self.assertEqual(self.said(), "from the variable é")
        self.assertEqual(self.loquet("run", "--name", "given", "k", "true")[0], 0)
        self.assertEqual(self.said(), "given")
        for name in ("é" * 500, "x" + "é" * 500):  # what is too long is cut between characters
            self.assertEqual(self.loquet("release", "--name=" + name, "k", 5)[0], 0)
            said = self.said()
            self.assertTrue(len(said) > 90 and name.startswith(said), said)

    def test_variable_that_is_no_name(self):
        self.environment["LOQUET_NAME"] = "two\nlines"
        self.assertSays(self.loquet("acquire", "k"), 64, "LOQUET_NAME", "without line feed")
        self.environment["LOQUET_NAME"] = ""
        self.assertEqual(self.loquet("acquire", "k")[0], 0)
