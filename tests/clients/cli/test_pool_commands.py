"""Tests pools, counts and `loquet check`. tests/unit/cli/test_cli_pool_option.c has the syntax of a pool."""

import json
import pathlib
import time

from tests.clients.cli.clicase import CliCase, program
from tests.support.lqcluster import Cluster
from tests.support.lqscripted import FakeServer

GPUS = ("--pool", "gpu0,gpu1,gpu2", "gpus")
SHOW = ("sh", "-c", 'echo "${LOQUET_SLOT-unset} ${LOQUET_ITEM-unset}"')


class Pools(CliCase):
    def test_acquire_prints_the_token_and_the_item(self):
        self.assertRegex(self.output("acquire", *GPUS), r"^\d+ gpu0\n$")
        answer = self.ask("acquire", *GPUS)
        self.assertEqual((answer["slot"], answer["item"]), (1, "gpu1"))
        self.assertRegex(self.output("acquire", "--pool", "1024", "ids"), r"^\d+ 0\n$")
        answer = self.ask("acquire", "--pool", "1024", "ids")
        self.assertEqual((answer["slot"], "item" in answer), (1, False))
        self.assertFalse({"slot", "item"} & set(self.ask("acquire", "--limit", 3, "plain")))

    def test_waiters_get_the_freed_item_in_order(self):
        tokens = [self.ask("acquire", *GPUS)["token"] for _ in range(3)]
        self.assertSays(self.loquet("run", *GPUS, "true"), 75, "is held by")
        client, runs = self.connect(), []
        for wait in ("forever", "1m"):
            runs.append(self.start("run", "--json", "--wait", wait, *GPUS, *SHOW))
            self.until(lambda: client.look(b"gpus").waiters == len(runs), "it waits")
        self.output("release", "gpus", tokens[1])
        ends = [run.end() for run in runs]
        self.assertEqual([end[:2] for end in ends], [(0, "1 gpu1\n")] * 2)
        first, second = (json.loads(end[2]) for end in ends)
        self.assertEqual((first["slot"], first["item"]), (1, "gpu1"))
        self.assertLess(first["token"], second["token"])

    def test_a_nested_run_has_only_its_own_slot(self):
        self.output("acquire", *GPUS)
        for inner, shown in (((), "unset unset\n"), (("--limit", 2), "unset unset\n"), (("--pool", 5), "0 0\n")):
            self.assertEqual(self.output("run", *GPUS, program(), "run", *inner, "inner", *SHOW), shown)

    def test_every_spelling_of_a_list_is_the_pool_of_the_libraries(self):
        self.assertEqual(self.connect().claim(b"gpus", 1, b"c" * 16, limit=3, pool=0x9bde52d414ebf979).op, "G")
        for text in ("gpu0,gpu1,gpu2", " gpu0, gpu1 ,gpu2, ", "gpu0\r\ngpu1\r\ngpu2\r"):
            self.assertEqual(self.output("run", "--pool", text, "gpus", *SHOW), "1 gpu1\n")

    def test_another_pool_is_refused_at_once(self):
        self.output("acquire", *GPUS)
        for other in ("gpu1,gpu0,gpu2", "3"):
            self.assertSays(self.loquet("run", "-E", 0, "--quiet", "--wait", "forever", "--pool", other, "gpus", "true"), 78,
                            "'gpus' was not acquired: pool mismatch", "order")
        self.assertEqual(self.ask("acquire", "--pool", "gpu1", "gpus", code=78)["result"], "pool_mismatch")

    def test_a_mismatch_is_retried_until_the_wait_ends(self):
        grant, other = self.output("acquire", *GPUS), ("--retry-mismatch", "--pool", "gpu0,new", "gpus")
        for wait, lines in ((0, 1), (0.5, 2)):
            status, _, err = self.loquet("run", "-E", 0, "--wait", wait, *other, "true")
            self.assertEqual((status, err.count("pool mismatch")), (78, lines), err)
        canceled, *waiting = (self.start("acquire", "--wait", wait, *other) for wait in (60, 60, "forever"))
        for job in (canceled, *waiting):
            self.assertRegex(job.stderr.readline(), "slot 1 is 'new' in this list, but 'gpu1' .*; retrying\n")
        canceled.terminate()
        self.assertSays(canceled.end(), 143, "stopped waiting")
        self.output("release", "gpus", grant)
        self.assertEqual({job.end()[1].split()[1] for job in waiting}, {"gpu0", "new"})

    def test_a_wait_that_ends_before_the_list_is_resent_reports_the_mismatch(self):
        def script(peer):
            other_pool, needs_list = 16, 17
            peer.refuse(peer.request(), other_pool)
            retry = peer.request()
            time.sleep(0.5)  # the whole wait
            peer.refuse(retry, needs_list)
            peer.idle()

        with FakeServer(script) as server:
            self.ask("acquire", "--endpoints", server.endpoint, "--retry-mismatch", "--wait", 0.5, *GPUS, code=78)

    def test_a_list_that_the_shell_split_is_explained(self):
        for words in (("gpu0,", "gpu1,", "no-gpu2", "gpus", "--"), ("gpu0", "gpu1", "no-gpus"), ("a,b,", "c", "no-gpus", "--")):
            outcome = self.loquet("run", "--pool", *words, "true")
            self.assertSays(outcome, 127, "--pool takes its items as one argument")
            self.assertNotIn("--also", outcome[2])
        self.assertNotIn("--pool", self.loquet("run", *GPUS, "--", "no-such-command")[2])

    def test_a_count_takes_several_items(self):
        pairs = pathlib.Path(self.folder, "pairs")
        pairs.write_text("0,1\n2,3\n4,5\n")
        pool = ("--pool-file", pairs, "pairs")
        first, _ = (self.output("acquire", *pool) for _ in range(2))
        self.assertSays(self.loquet("run", "--count", 2, *pool, "true"), 75, "is held by")
        self.output("release", "pairs", first)
        status, out, err = self.loquet("run", "--json", "--count", 2, *pool, "sh", "-c", 'echo "$LOQUET_SLOT $LOQUET_ITEM $LOQUET_ITEMS"')
        self.assertEqual((status, out), (0, "0,2 0,1,4,5 0,1\n4,5\n"))
        self.assertEqual([json.loads(err)[name] for name in ("slot", "item", "slots", "items")], [0, "0,1", [0, 2], ["0,1", "4,5"]])
        self.assertRegex(self.output("acquire", "--pool", 99, "--count", 3, "ids"), r"^\d+ 0,1,2\n$")
        answer = self.ask("acquire", "--pool", 99, "--count", 64, "ids")
        self.assertEqual((answer["slots"], "items" in answer), (list(range(3, 67)), False))

    def test_a_file_of_one_number_is_a_list(self):
        path = pathlib.Path(self.folder, "serials")
        path.write_text("4711\n")
        with path.open() as file:
            self.assertEqual(self.loquet("run", "--pool-file", "-", "k", *SHOW, stdin=file), (0, "0 4711\n", ""))

    def test_commands_accept_what_acquire_printed(self):
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()
        for pool in (("--pool", "Pixel 8,b", "--count", 2), ("--pool", 4)):
            grant = self.output("acquire", *pool, "k")
            for command in ("renew", "check", "why"):
                self.output(command, "k", grant)
            self.output("fence", "--state", self.folder + "/fence", grant, "true")
            self.output("force-release", "--dry-run", "k", grant)
            self.output("check", "k", *grant.split())
            self.assertSays(self.loquet("renew", "k", grant.split()[0], "10m"), 64, "too many", "in quotes")
            self.assertSays(self.loquet("release", "k", *grant.split() * 2), 64, "too many")
            self.output("release", "k", *grant.split())
            self.assertSays(self.loquet("release", "k", grant), 76)

    def test_a_minimum_hold_keeps_the_item(self):
        self.assertEqual([self.output("run", "--keep-at-least", "10m", *GPUS, *SHOW) for _ in range(2)], ["0 gpu0\n", "1 gpu1\n"])


class Usage(CliCase):
    def test_mistakes_are_explained(self):
        for options, words in ((("--pool", "0"), "from 1 to 65535"), (("--pool", "1,024"), "thousands separator"),
                               (("--pool", "a,b,a"), "item 3, 'a'"), (("--pool", "a,\x1b[2J"), r"\x1b[2J"),
                               (("--pool=",), "expected a size"),
                               (("--pool", "--wait", "5"), "requires a value"), (("--pool", "a", "--pool", "b"), "only one"),
                               (("--pool", "a,b", "--limit", "2"), "--limit"), (("--shared", "--pool", "2"), "--shared"),
                               (("--pool", "a,b", "--also", "x"), "--pool to the inner")):
            with self.subTest(options):
                self.assertSays(self.loquet("run", *options, "gpus", "true"), 64, "--pool", words)
        self.assertSays(self.loquet("check", "gpus", "1.7e15"), 64, "floating-point")
        self.assertSays(self.loquet("check", "gpus", 0), 64, "never 0")

    def test_mistakes_with_counts_and_files_are_explained(self):
        for options, words in ((("--count", 2), "needs --pool"), (("--pool", "a,b", "--count", 3), "exceeds the size of the pool, 2"),
                               (("--pool", 99, "--count", 65), "64"), (("--pool", 2, "--count", 0), "at least 1"),
                               (("--pool-file", self.folder + "/none"), "No such file"), (("--pool-file", self.folder), "directory"),
                               (("--pool-file", "/dev/zero"), "larger than"), (("--pool-file", "-"), "no items"),
                               (("--pool-file", "-n"), "requires a value"), (("--pool", 2, "--pool-file", "-"), "only one")):
            with self.subTest(options):
                self.assertSays(self.loquet("run", *options, "gpus", "true"), 64, words)

    def test_an_unset_variable_does_not_make_the_key_the_pool(self):
        for name in ("env", "/bin/sh"):
            self.assertSays(self.loquet("run", "--pool", "gpus", "--", name, "true"), 64, "value of an option may be missing")
        for words in (("gpu0", "--", "gpus"), ("gpu0", "env", "--"), ("gpu0,", "--", "env", "--")):
            self.assertEqual(self.output("run", "--pool", *words, *SHOW), "0 gpu0\n")

    def test_an_unset_variable_does_not_make_an_option_the_pool(self):
        for words in (("-n",), ("-w", "5"), ("-E0",), ("--",)):
            self.assertSays(self.loquet("run", "--pool", *words, "gpus", "true"), 64, "--pool", "requires a value")

    def test_a_wrong_number_of_arguments_is_traced_to_the_pool(self):
        self.assertSays(self.loquet("acquire", "--pool", "a,", "b", "gpus"), 64, "too many", "--pool takes its items as one argument")
        for words in (("acquire", "--pool", "a,b"), ("run", "--pool", "gpus", "--", "true")):
            self.assertSays(self.loquet(*words), 64, "too few", "both items and a key")

    def test_a_faulty_list_is_not_blamed_on_its_line_breaks_or_letters(self):
        for text in ("a\r\nb\r\na", "é,a,a", "".join("gpu%d\n" % n for n in range(5000)) + "a\na"):
            outcome = self.loquet("run", "--pool", text, "gpus", "true")
            self.assertSays(outcome, 64, "twice", "'a'")
            self.assertNotIn("contains", outcome[2])
        self.assertSays(self.loquet("run", "--pool", "a\uff0cb", "gpus", "true"), 64, "FULLWIDTH COMMA")

    def test_a_key_or_token_that_asks_for_help_is_not_held(self):
        for word in ("--help", "-h"):
            for key, token in (("gpus", word), (word, "7"), (word, ""), (word, word), ("--verbose", word)):
                self.assertSays(self.loquet("check", key, token), 64, "not a token")
            self.assertIn("usage: loquet check", self.output("--verbose", "check", word))


class Checks(CliCase):
    def test_held_not_held_and_unknown(self):
        token = self.ask("acquire", "--lease", "10m", "job")["token"]
        self.assertRegex(self.output("check", "job", " %d\r\n" % token), r"^this token holds 'job', lease left \d+ min\n$")
        answer = self.ask("check", "job", token)
        self.assertEqual((answer["result"], answer["token"], "slot" in answer), ("held", token, False))
        self.assertTrue(500_000 < answer["ends_in_ms"] <= 600_000, answer)
        for key, other in (("job", token + 1), ("other", token)):
            self.assertSays(self.loquet("check", key, other), 76, "does not hold")
        self.output("release", "job", token)
        self.assertEqual(self.ask("check", "job", token, code=76)["result"], "not_held")
        self.server.kill()
        self.assertSays(self.loquet("check", "job", token), 69, "the token could not be checked")

    def test_it_reports_the_slot(self):
        token = [self.ask("acquire", *GPUS)["token"] for _ in range(2)][1]
        self.assertIn("holds slot 1 of 'gpus'", self.output("check", "gpus", token))
        self.assertEqual(self.ask("check", "gpus", token)["slot"], 1)

    def test_it_does_not_renew(self):
        token = self.ask("acquire", "--lease", 1, "job")["token"]
        self.until(lambda: self.loquet("check", "job", token)[0] == 76, "the lease expires")


class Replicated(CliCase):
    serverless = True

    def test_through_a_follower_until_the_quorum_is_lost(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.kill)
        cluster.start()
        leader, (entry, other) = cluster.wait_for_leader(), cluster.followers()
        self.environment["LOQUET_ENDPOINTS"] = "%s:%d" % entry.client
        tokens = [self.ask("acquire", "--lease", "10m", *GPUS)["token"] for _ in range(3)]
        self.assertSays(self.loquet("run", "--pool", 3, "gpus", "true"), 78, "pool mismatch")
        run = self.start("run", "--wait", "forever", *GPUS, *SHOW)
        self.until(lambda: entry.status()["table"]["waiters"] == 1, "it waits")
        leader.kill()
        cluster.wait_for_leader()
        self.output("release", "gpus", tokens[1])
        self.assertEqual(run.end()[:2], (0, "1 gpu1\n"))
        self.assertSays(self.loquet("check", "gpus", tokens[1]), 76)
        self.assertEqual(self.ask("check", "gpus", tokens[2])["slot"], 2)
        other.kill()
        self.assertSays(self.loquet("check", "gpus", tokens[2]), 69, "the token could not be checked")
