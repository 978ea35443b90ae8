"""`loquet renew` without --lease: the lease is as long as it was."""

import time

from tests.clients.cli.clicase import CliCase
from tests.support.lqscripted import FakeServer, Peer


class Renew(CliCase):
    def test_lease_is_as_long_as_it_was(self):
        for given, lease_s in ((5, 5), (121, 121), (1.5, 1.5), ("10m", 600), ("50m", 3000), ("1000", 1000)):
            with self.subTest(given):
                token = self.ask("acquire", str(given), "--lease", given)["token"]
                answer = self.ask("renew", str(given), token)
                self.assertEqual(answer["lease_s"], lease_s)
                self.assertTrue(900 * lease_s < answer["ends_in_ms"] <= 980 * lease_s, answer)
        self.assertIn("\nlease 16 min 40 s, ends ", self.loquet("renew", "1000", token)[1])

    def test_a_slow_answer_makes_it_no_longer(self) -> None:
        def script(peer: Peer) -> None:
            while (request := peer.request()) is not None:
                if request.op == "Y":
                    time.sleep(0.15)
                    peer.tell(request, left=2000)
                else:
                    peer.answer("K", request)

        with FakeServer(script) as server:
            answer = self.ask("renew", "k", 5, "--endpoints", server.endpoint)
        self.assertLessEqual(answer.get("ends_in_ms", 0), 2000 - 150)

    def test_fractions_are_printed_as_given(self) -> None:
        self.assertIn('"lease_s": 1.1,', self.loquet("acquire", "--json", "--lease", "1.1", "k")[1])

    def test_among_several_holders(self):
        """Nobody tells which of the leases is ours."""
        token = self.ask("acquire", "k", "--shared", "--lease", 20)["token"]
        self.ask("acquire", "k", "--shared", "--lease", 40)
        self.assertEqual(self.loquet("renew", "k", token), (0, "renewed k\nthe lease length is unchanged\n", ""))
        answer = self.ask("renew", "k", token)
        self.assertEqual(set(answer), {"command", "result", "key", "token"})
