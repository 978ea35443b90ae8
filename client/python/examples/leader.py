"""Campaigns until SIGTERM, and works whenever it is the leader. Run several instances."""

import signal

import loquet


def lead(leadership: loquet.Leadership) -> None:
    print("leading with token", leadership.token, flush=True)
    while not leadership.lost.wait(1):
        pass  # the leader's work, once a second
    print("no longer leading", flush=True)


with loquet.Client() as client:
    election = client.election("scheduler", lease=10)
    signal.signal(signal.SIGTERM, lambda *_: election.cancel())
    election.run("app-1.example:8080", lead)  # returns once lead() has
