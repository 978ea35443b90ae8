"""A mutant client that follows the client rules except for one selectable bug, to show that the suite catches it (see mutants.py).

It is not for real use: it opens a connection per request, and has no automatic renewal, holder names or TLS.
"""

import contextlib
import itertools
import math
import socket
from time import monotonic as now
from time import sleep

import lqwire

FINAL = {1: "denied", 2: "invalid", 3: "invalid"}


class CallFailed(Exception):
    """Raised when a call fails. The argument is the result to report to the suite, such as "unknown"."""


class Link:
    def __init__(self, address):
        self.socket = socket.create_connection(address, 1)
        self.parser, self.answers = lqwire.AnswerParser(), []
        self.ready = None  # stays None with a 0.1.0 server, which sends no INFO frame

    def request(self, frame, deadline):
        """Sends `frame` and returns the next response, or None if none arrives before `deadline`."""
        with contextlib.suppress(OSError, lqwire.ProtocolViolation):
            self.socket.sendall(frame)
            while not self.answers:
                self.socket.settimeout(max(0.001, deadline - now()))
                if not (data := self.socket.recv(4096)):
                    return None
                for answer in self.parser.feed(data):
                    if answer.op == "I":
                        self.ready = answer.ready
                    else:
                        self.answers.append(answer)
            return self.answers.pop(0)
        return None


class Client:
    def __init__(self, addresses, mistake):
        self.mistake, self.is_closed = mistake, False
        self.addresses = addresses[:1] if mistake == "one_server" else addresses
        self.round, self.owners, self.left_open = itertools.cycle(self.addresses), itertools.count(1), []

    def dial(self, deadline):
        while now() < deadline and not self.is_closed:
            with contextlib.suppress(OSError):
                link = Link(next(self.round))
                pong = link.request(lqwire.ping_frame(lqwire.PROBE), min(deadline, now() + 1) if len(self.addresses) > 1 else deadline)
                if pong == lqwire.pong(lqwire.PROBE) and (link.ready != 0 or self.mistake == "ignores_ready"):
                    return link
                link.socket.close()
            sleep(0.001 if self.mistake == "no_pause" else 0.1)
        raise CallFailed("unavailable")

    def acquire(self, key, wait, lease):
        deadline = now() + (wait or {"impatient": 2, "too_patient": 8}.get(self.mistake, 5))
        first = 60 if lease > 255 and self.mistake != "long_at_once" else lease
        while True:
            link = self.dial(deadline)
            sent = now()
            answer = self._attempt(link, key, wait, first, deadline)
            if self._is_grant(answer, link, wait, deadline):
                break
            if self.mistake == "new_deadline":
                deadline = now() + wait
        lock = Lock(self, key, answer.token)
        lock.count(sent, first)
        if first != lease:
            lock.renew(lease)
        if now() >= deadline and self.mistake != "takes_late_grant":
            if self.mistake != "forgets_late_grant":
                lock.release()
            raise CallFailed("unknown")
        return lock

    def _attempt(self, link, key, wait, lease, deadline):
        owner = 1 if self.mistake == "same_owner" else next(self.owners)
        left = wait if not wait or self.mistake == "whole_wait" else deadline - now()
        left = math.floor(left) if self.mistake == "rounds_down" else math.ceil(left)
        if lease > 255:
            answer = link.request(lqwire.share_frame(key, owner, left * 1000, int(lease * 1000)), deadline)
        else:
            answer = link.request(lqwire.acquire_frame(key, owner, left, int(lease)), deadline)
        if answer is None and wait and now() >= deadline:
            answer = link.request(b"" if self.mistake == "no_cancel" else lqwire.cancel_frame(key, owner), deadline + 1.25)
        if self.mistake == "no_close":
            self.left_open.append(link)
        else:
            link.socket.close()
        is_ours = answer and (answer.op == "E" or answer.owner == owner and (answer.key == key or self.mistake == "ignores_key"))
        return answer if is_ours else None

    def _is_grant(self, answer, link, wait, deadline):
        """Returns True for a grant and False if the acquire should be retried. Raises CallFailed otherwise."""
        if answer is None or (answer.op == "E" and link.ready is None and self.mistake != "trusts_any_error"):
            if self.mistake == "resends":
                return False
            raise CallFailed({"sure_timeout": "held", "unknown_is_unsent": "unavailable"}.get(self.mistake, "unknown"))
        if answer.op in "TB":
            if now() > deadline and self.mistake == "doubts_late_refusal":
                raise CallFailed("unknown")
            raise CallFailed("held" if answer.op == "T" or self.mistake == "busy_is_held" else "busy")
        if answer.op == "F" and answer.code in FINAL and self.mistake != "nothing_is_final":
            raise CallFailed(FINAL[answer.code])
        if answer.op != "A" and not wait and self.mistake != "second_attempt":
            raise CallFailed("unavailable")
        return answer.op == "A"

    def retry(self, frame):
        """Sends an idempotent request, with retries, and returns the response."""
        deadline = now() + 5
        for _ in range(1 if self.mistake == "asks_once" else 3):
            link = self.dial(deadline)
            with link.socket:
                answer = link.request(frame, deadline)
            if answer and answer.op == "N":
                raise CallFailed("lost")
            if answer and answer.op not in "EF":
                return answer
        raise CallFailed("unknown")

    def who(self, key):
        return self.retry(lqwire.look_frame(key))


class Lock:
    def __init__(self, client, key, token):
        self.client, self.key, self.token, self.ends = client, key, token, 0

    def count(self, sent, lease):
        mistake = self.client.mistake
        self.ends = (now() if mistake == "counts_from_answer" else sent) + lease * (1 if mistake == "perfect_clock" else 0.9)

    def renew(self, lease):
        sent = now()
        self.client.retry(lqwire.prolong_frame(self.key, self.token, int(lease * 1000)))
        self.count(sent, lease)

    def release(self):
        self.ends = 0
        self.client.retry(lqwire.release_frame(self.key, self.token))
