"""`loquet run` between a grant that has little lease left and the start of the command."""

import contextlib
import threading

from tests.clients.cli.clicase import CliCase
from tests.support.lqscripted import FakeServer


def answer_after(seconds, peer, request):
    def answer():
        with contextlib.suppress(OSError):
            peer.confirm(request)

    threading.Timer(seconds, answer).start()


class LateGrant(CliCase):
    serverless = True

    def slow_server(self, grant_s, renewal_s):
        def script(peer):
            while (request := peer.request()) is not None:
                answer_after({"Q": grant_s, "X": renewal_s}.get(request.op, 0), peer, request)

        return FakeServer(script)

    def test_the_command_starts_only_with_time_for_a_slow_renewal(self):
        """The renewal is still unconfirmed when the wait ends, and TERM is due at 6.8 s."""
        with self.slow_server(grant_s=5.2, renewal_s=1.5) as server:
            self.output("run", "--wait=6.65", "--lease=10", "--endpoints", server.endpoint, "k", "sleep", "0.5")

    def test_the_command_awaits_only_one_renewal(self):
        """No renewal leaves a third of the lease, but the first leaves enough for a short job."""
        with self.slow_server(grant_s=4, renewal_s=4) as server:
            outcome = self.loquet("run", "--wait=60", "--lease=10", "--endpoints", server.endpoint, "k", "sleep", "1.6", timeout=20)
        self.assertEqual(outcome, (0, "", ""))

    def test_the_command_does_not_start_after_the_loss_of_any_key(self):
        """b is lost while c's renewal is awaited, and never has the lease that ends first."""
        all_granted = threading.Event()

        def grant_last(peer, request):
            all_granted.set()
            peer.grant(request)

        def script(peer):
            while (request := peer.request()) is not None:
                is_lost = request.key == b"b" and all_granted.is_set()
                if request.op == "Q" and request.key == b"c":
                    threading.Timer(4, grant_last, (peer, request)).start()
                elif request.op == "Q":
                    peer.grant(request)
                elif request.op == "O" and is_lost:
                    peer.event(request)
                elif request.op == "X" and request.key == b"c":
                    answer_after(1.5, peer, request)
                elif request.op in "XR":
                    peer.answer("N" if is_lost else request.kind, request)

        with FakeServer(script, sees_watches=True) as server:
            options = ("--wait=60", "--lease=10", "--on-lost=warn", "--endpoints", server.endpoint)
            outcome = self.loquet("run", *options, "a", "--also=b", "--also=c", "echo", "started")
        self.assertSays(outcome, 76, "'b' was lost: the server reports that this client no longer holds it. The command was not started")

    def test_an_unconfirmed_renewal_is_explained(self):
        with self.slow_server(grant_s=1.8, renewal_s=3.5) as server:
            outcome = self.loquet("run", "--wait=60", "--lease=5", "--endpoints", server.endpoint, "k", "echo", "started")
        self.assertSays(outcome, 76, "no renewal was confirmed in time", "The command was not started")
