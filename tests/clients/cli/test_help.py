"""The overview, the help of commands, actions and topics, and the suggestions for mistyped words."""

import json
import os
import pathlib
import re
import subprocess

from tests.clients.cli.clicase import PATIENCE, CliCase, program
from tests.clients.cli.help_text import commands_of, options_of, section, terms, topics_of

COMMANDS = {"acquire", "release", "renew", "check", "run", "who", "ping", "status", "member", "transfer", "cluster",
            "bench", "token", "version", "locks", "show", "why", "top", "force-release", "snapshot", "fence", "leader",
            "watch", "revoke", "unrevoke", "revocations", "reserve", "unreserve", "forget", "runs"}  # fmt: skip


class HelpCase(CliCase):
    serverless = True

    def page(self, *words):
        text = self.output(*words)
        self.assertLessEqual(max(map(len, text.splitlines())), 80, words)
        return text


class Overview(HelpCase):
    def test_fits_two_screens(self):
        text = self.page("--help")
        self.assertLessEqual(len(text.splitlines()), 50)
        self.assertCountEqual(commands_of(text), COMMANDS)
        self.assertEqual(options_of(text), {"--endpoints", "--admin", "--json"})
        self.assertEqual(len(section(text, "Examples")), 2)
        for word in ("LOQUET_ENDPOINTS", "127.0.0.1:7311", "loquet help COMMAND"):
            self.assertIn(word, text)

    def test_every_way_to_ask(self):
        text = self.page("--help")
        for words in (("-h",), ("help",), ("--help", "frob"), ("--endpoints", "127.0.0.1:1", "help")):
            self.assertEqual(self.output(*words), text, words)
        for words in (("tls",), ("member", "add")):
            self.assertEqual(self.output("--help", *words), self.output("help", *words))
        self.assertEqual(self.loquet(), (64, "", "loquet: no command given\n" + text))


class Commands(HelpCase):
    def test_each_command(self):
        waiting = ("acquire", "run", "member", "transfer", "cluster", "snapshot", "fence", "revoke", "unrevoke", "forget")
        for command in sorted(COMMANDS):
            with self.subTest(command):
                text = self.page(command, "--help")
                for words in (("--help", command), (command, "-h"), ("help", command)):
                    self.assertEqual(self.output(*words), text, words)
                self.assertTrue(text.startswith(f"usage: loquet {command} "), text)
                self.assertIn("--json", text)
                self.assertEqual("--wait TIME" in text, command in waiting)
                self.assertEqual("--shared" in text, command in ("acquire", "run", "fence"))
                self.assertEqual("--keep-at-least TIME" in text, command == "run")
                self.assertIn(f"loquet {command} ", section(text, "Examples")[0])
                self.assertIn("loquet help exit-codes", text)

    def test_each_action(self):
        for command in ("member", "cluster", "snapshot"):
            actions = terms(self.page("help", command), "Actions")
            self.assertGreater(len(actions), 1)
            for action in actions:
                with self.subTest(command=command, action=action):
                    text = self.page(command, action, "--help")
                    self.assertEqual(self.output("help", command, action), text)
                    self.assertEqual(self.output(command, "--help", action), text)
                    self.assertEqual(re.findall(r"^usage: loquet (\S+ \S+)", text, re.M), [f"{command} {action}"] * actions.count(action))
                    self.assertEqual({tuple(line.split()[1:3]) for line in section(text, "Examples")}, {(command, action)})

    def test_an_action_has_only_its_options(self):
        self.assertEqual(terms(self.page("help", "cluster", "init"), "Options"), ["--wait", "--no-wait", "--quarantine"])
        self.assertEqual(terms(self.page("help", "member", "list"), "Options"), [])

    def test_an_unknown_action_gets_the_help_of_its_command(self):
        self.assertEqual(self.output("member", "frob", "--help"), self.output("member", "--help"))

    def test_an_option_has_only_the_meaning_for_this_command(self):
        self.assertIn("--count N               print N reports, then exit\n", self.page("help", "top"))
        self.assertNotIn("forever", self.page("help", "member"))

    def test_examples_are_valid(self):
        """A command reads its configuration after it has accepted its arguments, and before it connects.
        docs/reference/commands.md is generated from the help, so this also covers its examples."""
        missing = os.path.join(self.folder, "missing.conf")
        environment = {**self.environment, "LOQUET_CONFIG": missing, "token": "1798150000000042"}
        environment["PATH"] = os.path.dirname(program()) + ":" + environment["PATH"]
        for words in ((), *((name,) for name in sorted({*COMMANDS, "help", "completion"}))):
            for example in section(self.output("help", *words), "Examples"):
                with self.subTest(example):
                    done = subprocess.run(
                        ["bash", "-c", example], env=environment, cwd=self.folder, capture_output=True, text=True, timeout=PATIENCE
                    )
                    self.assertTrue(done.returncode == 0 or missing in done.stdout + done.stderr, done.stderr)


class Topics(HelpCase):
    def test_each_topic(self):
        topics = topics_of(self.output("--help"))
        self.assertEqual(terms(self.page("help", "help"), "Topics"), topics)
        for topic in topics:
            self.assertRegex(self.page("help", topic), r"\A[A-Z].*:\n", topic)

    def test_options_has_those_of_every_command(self):
        options = set().union(*(options_of(self.output("help", command)) for command in COMMANDS))
        self.assertEqual(options_of(self.output("help", "options")), options)

    def test_exit_codes(self):
        codes = terms(self.output("help", "exit-codes"), "Exit codes")
        self.assertEqual(codes, "0 64 65 69 70 71 73 74 75 76 77 78 79 126 127 128+n".split())

    def test_environment_has_every_variable_that_the_help_names(self):
        text = self.output("help", "options") + self.output("help", "run")
        listed = re.findall(r"^  (LOQUET_\w+)", self.output("help", "environment"), re.M)
        self.assertEqual({re.sub(r"_\d$", "_n", name) for name in re.findall(r"LOQUET_\w+", text)}, set(listed))


class Suggestions(HelpCase):
    def test_the_nearest_is_suggested(self):
        for line, meant in (
            ("aquire k", "acquire"),
            ("STATUS", "status"),
            ("force k", "force-release"),
            ("unlock k 7", "release"),
            ("lock k", "acquire"),
            ("list", "locks"),
            ("remove 3", "member remove"),
            ("tls", "help tls"),
            ("run --lese 3 k true", "--lease"),
            ("--lese=3 run k true", "--lease"),
            ("acquire -wait 3 k", "--wait"),
            ("acquire --ttl 3 k", "--lease"),
            ("force-release --dry_run k", "--dry-run"),
            ("--verison", "--version"),
            ("member promte 2", "promote"),
            ("member ls", "list"),
            ("cluster inti", "init"),
            ("snapshot safe file", "save"),
            ("help aquire", "acquire"),
            ("help exitcodes", "exit-codes"),
            ("help env", "environment"),
            ("help init", "cluster init"),
            ("help member ad", "add"),
        ):
            with self.subTest(line):
                outcome = self.loquet(*line.split())
                self.assertSays(outcome, 64, f"did you mean '{meant}'? Try: loquet ")
                self.assertEqual((outcome[1], outcome[2].count("\n")), ("", 1))

    def test_nothing_is_suggested_if_nothing_is_near(self):
        for words, said in (
            (("frobnicate",), "see the list of commands"),
            (("",), "unknown command ''"),
            (("acquire" * 1000,), "unknown command"),
            (("ping", "--lese", "3"), "unknown option '--lese'"),  # ping has no --lease
            (("acquire", "-x"), "put -- before a key"),
            (("---",), "unknown option"),
            (("--version", "ping"), "unknown option '--version'"),
            (("member", "frob"), "unknown action 'frob'. Try: loquet member --help"),
            (("snapshot", "restore", "file"), "loquetd --restore"),
            (("help", "frob"), "unknown command or topic 'frob'. Try: loquet --help"),
            (("help", "ping", "add"), "'ping' has no actions"),
            (("help", "tls", "add"), "'tls' has no actions"),
        ):
            with self.subTest(words):
                outcome = self.loquet(*words)
                self.assertSays(outcome, 64, said)
                self.assertNotIn("did you mean", outcome[2])

    def test_json(self):
        status, out, err = self.loquet("--json", "aquire")
        self.assertEqual((status, err), (64, ""))
        self.assertIn("did you mean 'acquire'?", json.loads(out)["message"])

    def test_configuration_key(self):
        path = pathlib.Path(self.folder, "loquet.conf")
        path.write_text("lese = 3;\n", encoding="ascii")
        self.assertSays(self.loquet("ping", "--config", path), 64, "lese: unknown key: did you mean 'lease'?")

    def test_the_word_is_printed_safely(self):
        secret = "lqt_" + "5ec2e7" * 10
        for before in ((), ("help",), ("member",), ("help", "member")):
            self.assertSays(self.loquet(*before, "list\x1b"), 64, "'list\\x1b'")
            self.assertSays(self.loquet(*before, secret), 64, "'[redacted]'")
        self.assertSays(self.loquet("run", "--lese=" + secret), 64, "'--lese=[redacted]': did you mean '--lease'?")
