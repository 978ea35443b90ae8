"""Tests `loquet run --also`, which holds several keys."""

import json
import os
import signal

from tests.clients.cli.clicase import KILL, PATIENCE, CliCase, program
from tests.support.lqscripted import FakeServer

KEYS = ("b", "--also", "c", "--also=a")


class KeysCase(CliCase):
    def setUp(self):
        super().setUp()
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()
        self.client = self.connect()

    def held(self):
        return "".join(key for key in "abc" if self.client.look(key.encode()).holders)

    def until_queued(self, key, count=1):
        self.until(lambda: self.client.look(key.encode()).waiters == count, "it waits for " + key)

    def force(self, key):
        self.output("force-release", "-y", key)


class Keys(KeysCase):
    def test_environment_and_json(self):
        odd = "-a b=$'\"*\t é"
        status, out, err = self.loquet("run", "--json", "--also", odd, "z", "--also", "m", "--also=z", "--", "env", "-0")
        variables = dict(pair.split("=", 1) for pair in out.split("\0")[:-1])
        locks = [(variables["LOQUET_KEY_%d" % n], int(variables["LOQUET_TOKEN_%d" % n])) for n in (1, 2, 3, 4)]
        self.assertEqual((status, variables["LOQUET_KEY_COUNT"], [key for key, _ in locks]), (0, "4", ["z", odd, "m", "z"]))
        self.assertEqual((variables["LOQUET_KEY"], int(variables["LOQUET_TOKEN"])), locks[0])
        self.assertTrue(locks[1][1] < locks[2][1] < locks[0][1] == locks[3][1], "acquired in sorted order")
        answer = json.loads(err)
        self.assertEqual((answer["key"], answer["token"]), locks[0])
        self.assertEqual(answer["locks"], [{"key": key, "token": token, "release": "released"} for key, token in locks])

    def test_one_key_keeps_the_order_of_the_json_fields(self):
        self.assertEqual(list(self.ask("run", "a", "true")), ["command", "result", "key", "token", "status", "release", "exit"])

    def test_a_nested_run_has_only_its_own_keys(self):
        script = "echo $LOQUET_KEY_COUNT $LOQUET_KEY_1 $LOQUET_KEY_2$LOQUET_TOKEN_2"
        self.assertEqual(self.output("run", *KEYS, program(), "run", "inner", "sh", "-c", script), "1 inner\n")

    def test_a_second_word_is_still_the_command(self):
        self.assertEqual(self.output("run", "a", "echo", "b", "--", "c"), "b -- c\n")

    def test_a_list_of_keys_gets_a_hint(self):
        self.assertSays(self.loquet("run", "a", "no-such-key", "--", "true"), 127, "was not found", "use --also")
        self.assertNotIn("--also", self.loquet("run", "a", "--", "no-such-command", "x")[2])

    def test_an_unset_variable_does_not_become_a_key_or_value(self):
        for option in ("--also", "--value"):
            for following in ("--", "--no-renew", "--wait=5"):
                self.assertSays(self.loquet("run", "a", option, following, "true"), 64, "requires a value", option + "=" + following)
        self.assertEqual(self.output("run", "a", "--also=--", "--also", "--x", "--name", "--", "printenv", "LOQUET_KEY_2"), "--\n")

    def test_a_program_does_not_become_the_key(self):
        for words in (("--", "nice", "echo", "ran"), ("--once-per", "1d", "--at", "any", "--", "/bin/sh", "-c", "echo ran")):
            self.assertSays(self.loquet("run", *words), 64, "it is a program", "put -- after it")
        self.assertEqual(self.output("run", "--", "nice", "--", "printenv", "LOQUET_KEY"), "nice\n")
        self.assertEqual(self.output("run", "--", "-k", "printenv", "LOQUET_KEY"), "-k\n")
        self.assertSays(self.loquet("run", "--", "k", "--"), 64, "too few arguments")

    def test_a_key_from_a_windows_file_is_refused_but_can_be_freed(self):
        for words in (("run", "k\r", "true"), ("run", "a", "--also=k\r", "true"), ("acquire", "k\r")):
            self.assertSays(self.loquet(*words), 64, "carriage return", "Unix line endings")
        self.assertIn("Windows", self.ask("release", "k\r", self.take("k\r")[1])["warning"])

    def test_warns_of_each_suspicious_key(self):
        self.assertIn("the key 'b ' starts or ends", self.loquet("run", "a", "--also=b ", "--verbose", "true")[2])
        self.assertRegex(self.ask("run", "a", "--also=b\t", "true")["warning"], "^a key of --also starts or ends")
        self.take("b ")
        self.assertIn("whitespace", self.ask("run", "b ", "--also=a", "true", code=75)["warning"])

    def test_the_most_keys(self):
        also = ["--also=%01024d" % n for n in range(63)]
        self.assertEqual(self.output("run", "a", *also, "--value=v", "printenv", "LOQUET_KEY_64"), "%01024d\n" % 62)
        self.assertEqual(self.ask("locks")["locks"], [])

    def test_opposite_orders_do_not_deadlock(self):
        taken = [(key, *self.take(key)) for key in "abc"]
        orders = ("abc", "cba", "bca", "ca", "ac")
        runs = [self.start("run", "--wait=forever", order[0], *("--also=" + key for key in order[1:]),
                           "sh", "-c", "mkdir inside && rmdir inside", cwd=self.folder) for order in orders]
        self.until_queued("a", len(orders))
        for key, connection, token in taken:
            connection.release(key.encode(), token)
        self.assertEqual([run.end() for run in runs], [(0, "", "")] * len(orders))

    def test_names_the_key_that_is_held(self):
        self.take("c")
        self.assertSays(self.loquet("run", *KEYS, "true"), 75, "'c' is held by")
        answer = self.ask("run", *KEYS, "--wait=0.2", "true", code=75)
        self.assertEqual((answer["key"], answer["holders"], self.held()), ("c", 1, "c"))

    def test_a_signal_during_the_wait_releases_all(self):
        self.take("c")
        for wait in ("60", "forever"):
            run = self.start("run", *KEYS, "--wait", wait, "true")
            self.until_queued("c")
            self.assertEqual(self.held(), "abc")
            run.send_signal(signal.SIGTERM)
            self.assertSays(run.end(), 143, "stopped waiting for 'c'")
            self.assertEqual((self.held(), self.client.look(b"c").waiters), ("c", 0))

    def test_a_loss_during_the_wait(self):
        self.take("c")
        run = self.start("run", *KEYS, "--wait=60", "true")
        self.until_queued("c")
        self.force("a")
        self.assertSays(run.end(), 76, "the lock 'a' was lost during the wait", "not started")
        self.assertEqual(self.held(), "c")

    def test_all_are_renewed_during_the_wait_and_the_run(self):
        self.take("c", lease=3)
        self.assertEqual(self.loquet("run", *KEYS, "--wait=60", "--lease=2", "sleep", 2.2), (0, "", ""))

    def test_the_loss_of_one_key_ends_the_command(self):
        run = self.start("run", *KEYS, "--json", "--lease=3m", *self.holder())
        self.held_by()
        self.force("c")
        status, _, err = run.end()
        answer = json.loads(err)
        self.assertEqual((status, answer["result"], answer["key"], self.held()), (76, "lost", "c", ""))
        self.assertIn("the lock 'c' was lost", answer["message"])
        self.assertEqual([lock["release"] for lock in answer["locks"]], ["released", "not_held", "released"])

    def test_the_others_stay_held_while_the_command_continues(self):
        run = self.start("run", *KEYS, "--on-lost=warn", "--lease=3m", *self.holder())
        self.held_by()
        self.force("a")
        self.assertIn("the lock 'a' was lost", run.stderr.readline())
        self.assertEqual(self.held(), "bc")
        run.terminate()
        self.assertEqual((run.end(), self.held()), ((76, "", ""), ""))

    def test_crashes_release_all(self):
        for victim in (lambda run: run.pid, lambda run: run.keeper()):
            run = self.start("run", *KEYS, "--lease=3m", "sleep", 60, cwd=self.folder)
            self.until_runs()
            os.kill(victim(run), KILL)
            run.end()
            self.until(lambda: self.held() == "", "all are released")

    def test_the_minimum_hold_counts_from_the_last_grant(self):
        self.take("c", lease=2)
        self.output("run", *KEYS, "--wait=60", "--keep-at-least=100", "true")
        left = [self.ask("who", key)["held_by"][0]["left_ms"] for key in "cba"]
        self.assertGreater(min(left), left[0] - 500)
        self.assertGreater(left[0], 100_000 - 1000 * PATIENCE)


class OneKeyFails(CliCase):
    serverless = True

    def run_against(self, refused, *words):
        """Runs against a server that never answers the request `refused`, an op and a key."""

        def script(peer):
            while (request := peer.request()) is not None:
                if request.op == "Q":
                    peer.grant(request)
                elif (request.op, request.key) != refused:
                    peer.confirm(request)

        with FakeServer(script) as server:
            outcome = self.loquet("run", "--endpoints", server.endpoint, "--lease=2", *KEYS, *words)
            self.assertEqual({request.key for request in server.heard if request.op == "R"}, {b"a", b"b", b"c"})
            return outcome

    def test_unconfirmed_renewal(self):
        self.assertSays(self.run_against(("X", b"c"), "sleep", 60), 76, "the lock 'c' was lost")

    def test_unconfirmed_minimum_hold(self):
        outcome = self.run_against(("R", b"a"), "--keep-at-least=4m", "no-such-command")
        self.assertRegex(outcome[2], "the release of 'a' is not confirmed: .* may stay held for (2\\d\\d s|4 min)")

    def test_unconfirmed_release(self):
        outcome = self.run_against(("R", b"a"), "true")
        self.assertSays(outcome, 0, "the release of 'a' is not confirmed: ")
        self.assertEqual(outcome[2].count("\n"), 1)
