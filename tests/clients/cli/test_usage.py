"""Arguments and the exit code 64."""

import itertools
import json
import os

from tests.clients.cli.clicase import CliCase
from tests.support.lqports import free_endpoint


class Usage(CliCase):
    serverless = True

    def test_version(self):
        self.assertRegex(self.loquet("version")[1], r"^loquet \d+\.\d+\.\d+\n$")
        self.assertEqual(self.loquet("--version"), self.loquet("version"))
        self.assertRegex(self.ask("version")["version"], r"^\d+\.\d+\.\d+$")

    def test_what_is_wrong_is_said(self):
        for words, said in (
            ((), "no command"),
            (("frobnicate",), "frobnicate"),
            (("--frob", "ping"), "--frob"),
            (("ping", "--frob=3"), "--frob"),
            (("ping", "-x"), "-x"),
            (("ping", "--wait", "3"), "--wait"),
            (("--wait", "3", "ping"), "ping"),
            (("ping", "--json=yes"), "--json"),
            (("ping", "extra"), "ping"),
            (("acquire",), "KEY"),
            (("acquire", "a", "b"), "KEY"),
            (("acquire", "k", "--wait"), "--wait"),
            (("acquire", "k", "--wait", "25h"), "maximum is one day"),
            (("acquire", "k", "--wait", "-1"), "expected seconds"),
            (("acquire", "k", "--wait", "inf"), "also accept forever"),
            (("acquire", "k", "--wait", "7d"), "also accept forever"),
            (("token", "a\x9bb"), "U+009B"),
            (("token", "a\u202eb"), "RIGHT-TO-LEFT OVERRIDE"),
            (("token", "web\u00a0"), "NO-BREAK SPACE"),
            (("token", "\ufeffweb"), "U+FEFF"),
            (("acquire", "k", "--wait", "1e1"), "'1e1'"),
            (("acquire", "k", "--wait", "99999999999999999999"), "maximum is one day"),
            (("acquire", "k", "--wait=soon"), "such as 90, 0.5, 30s, 10m or 2h"),
            (("acquire", "k", "--wait=forever and ever"), "such as 90"),
            (("member", "list", "--wait=forever"), "only acquire and run support --wait forever"),
            (("acquire", "k", "--value", "é" * 513), "at most 1024 bytes"),
            (("acquire", "k", "--also", "b"), "not supported by this command"),
            (("run", "k", "--also", "", "true"), "invalid key '': it is empty"),
            (("run", "k", "--also", "a\nb", "true"), "line feed"),
            (("run", "k", *["--also=b"] * 64, "true"), "64 keys in all"),
            (("watch",), "KEY"),
            (("leader", "a", "b"), "KEY"),
            (("acquire", "k", "--lease", "0"), "at least 1 second"),
            (("acquire", "k", "--lease", "0.999"), "at least 1 second"),
            (("acquire", "k", "--lease", "86401"), "maximum is one day"),
            (("acquire", "k", "--limit", "0"), "1 to 65535"),
            (("acquire", "k", "--limit", "65536"), "1 to 65535"),
            (("acquire", "k", "--limit", "2.5"), "1 to 65535"),
            (("acquire", "k", "--limit", "3", "--shared"), "--shared and --limit are mutually exclusive"),
            (("run", "--shared", "--limit", "1", "k", "true"), "--shared and --limit are mutually exclusive"),
            (("acquire", "k", "--name", ""), "1 to 1024 bytes"),
            (("acquire", "k", "--name", "a\nb"), "line feed"),
            (("acquire", "k", "--name", b"\xff"), "UTF-8"),
            (("acquire", "k", "--keep-at-least", "3"), "not supported by this command"),
            (("run", "--keep-at-least", "0", "k", "true"), "at least 1 second"),
            (("who",), "KEY"),
            (("who", "a", "b"), "KEY"),
            (("who", "k", "--lease", "3"), "--lease"),
            (("acquire", ""), "1 to 1024"),
            (("acquire", "a\nb"), "1 to 1024"),
            (("acquire", "k" * 1025), "1 to 1024"),
            (("acquire", b"\xff"), "UTF-8"),
            (("release", "k"), "TOKEN"),
            (("release", "k", "-5"), "-5"),
            (("release", "k", "12x"), "12x"),
            (("release", "k", "18446744073709551616"), "token"),
            (("renew", "k", ""), "token"),
            (("run", "k"), "COMMAND"),
            (("run", "k", "--"), "COMMAND"),
            (("--endpoints", "h:0", "ping"), "--endpoints"),
            (("--endpoints", "", "ping"), "--endpoints"),
            (("--endpoints", "::1", "ping"), "brackets"),
            (("bench", "--seconds", "0"), "1 to 1000"),
            (("bench", "--seconds", "1.5"), "1 to 1000"),
            (("bench", "--connections", "1001"), "1 to 1000"),
            (("bench", "--key-prefix", ""), "1 to 900"),
            (("bench", "--key-prefix", "k" * 901), "1 to 900"),
            (("bench", "--endpoints", "h:0"), "--endpoints"),
            (("bench", "k"), "takes none"),
            (("ping", "--seconds", "1"), "--seconds"),
            (("status", "x"), "takes none"),
            (("transfer", "--endpoints", "h:1"), "--endpoints"),
            (("ping", "--admin", "h:1"), "--admin"),
            (("status", "--admin", ""), "--admin"),
            (("status", "--admin", "h:0"), "--admin"),
        ):
            with self.subTest(words):
                status, out, err = self.loquet(*words)
                self.assertEqual((status, out), (64, ""), err)
                self.assertIn(said, err)
                self.assertTrue(err.startswith("loquet: "), err)

    def test_bad_endpoints_of_the_environment(self):
        self.environment["LOQUET_ENDPOINTS"] = "127.0.0.1:port"
        self.assertSays(self.loquet("ping"), 64, "LOQUET_ENDPOINTS", "port")

    def test_json_of_what_is_wrong_with_options(self):
        """Wherever --json stands, unless it belongs to the command of run."""
        for words, command in (
            (("--json", "ping", "--frob"), "ping"),
            (("ping", "--frob", "--json"), "ping"),
            (("ping", "--wait", "5", "--json"), "ping"),
            (("acquire", "--lease", "0", "--json", "k"), "acquire"),
            (("acquire", "--json"), "acquire"),
            (("acquire", "--json", ""), "acquire"),
            (("status", "--json", "x"), "status"),
            (("--json",), None),
            (("frobnicate", "--json"), None),
        ):
            with self.subTest(words):
                status, out, err = self.loquet(*words)
                answer = json.loads(out)
                self.assertEqual((status, err, answer["exit"]), (64, "", 64))
                self.assertEqual((answer["command"], answer["result"]), (command, "invalid"))
                self.assertTrue(answer["message"])
        for words in (
            ("run", "--frob", "k", "cmd", "--json"),
            ("--no-json", "run", "--frob", "k"),
            ("acquire", "--endpoints", "--json", "--frob", "k"),
        ):
            self.assertSays(self.loquet(*words), 64, "--frob")

    def test_json_of_the_configuration_counts(self):
        path = os.path.join(self.folder, "loquet.conf")
        with open(path, "w", encoding="ascii") as file:
            file.write("json = true;\n")
        self.environment["LOQUET_CONFIG"] = path
        self.assertEqual(json.loads(self.loquet("ping", "--frob")[1])["result"], "invalid")
        self.assertSays(self.loquet("ping", "--no-json", "--frob"), 64, "--frob")

    def test_json_of_what_is_wrong_with_values(self):
        self.assertEqual(self.ask("ping", "--endpoints", "x:y", code=64)["result"], "invalid")
        answer = self.ask("release", "k", "x", code=64)
        self.assertEqual((answer["result"], answer["key"], answer["exit"]), ("invalid", "k", 64))

    def test_errors_repeat_no_secret(self) -> None:
        body = "MIGHAgEAMBMG" + "c2VjcmV0" * 6 + "\n" + "c2VjcmV0/" * 7
        pem = f"-----BEGIN PRIVATE KEY-----\n{body}\n-----END PRIVATE KEY-----"
        self.environment["LOQUET_ENDPOINTS"] = free_endpoint()
        for secret, form in itertools.product((pem, body, "lqt_" + "5ec2e7" * 10), ("--json", "--no-json")):
            for words, variables in (
                (("ping",), {"LOQUET_TLS": secret}),
                (("ping",), {"LOQUET_ENDPOINTS": secret}),
                (("status", "--admin", secret), {}),
                (("acquire", "--lease", secret, "k"), {}),
                (("release", "--", secret, "x"), {}),
            ):
                with self.subTest(words=words, variables=variables, form=form):
                    status, out, err = self.loquet(form, *words, env={**self.environment, **variables})
                    self.assertEqual(status, 64)
                    self.assertNotRegex(out + err, "MIGH|c2Vj|5ec2")
