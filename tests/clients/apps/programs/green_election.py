"""Campaigns and observes in greenlets, which must not block each other."""

import importlib
import sys

if sys.argv[1] == "gevent":
    importlib.import_module("gevent.monkey").patch_all()
else:
    importlib.import_module("eventlet").monkey_patch()

import queue
import threading

import loquet

client, terms, leaders = loquet.Client(), queue.Queue(), queue.Queue()
election = client.election("k", lease=200)


def lead(leadership):
    terms.put(leadership.token)
    leadership.lost.wait()


def follow():
    for state in election.observe():
        leaders.put(state.leader and state.leader.text)


greenlets = [threading.Thread(target=election.run, args=("v", lead)), threading.Thread(target=follow)]
for each in greenlets:
    each.start()
token = terms.get(timeout=20)
while leaders.get(timeout=20) != "v":
    pass
client.adopt("k", token, lease=200, renew=False).release()
assert terms.get(timeout=20) > token  # Only the early notice can report the loss this soon.
election.cancel()
for each in greenlets:
    each.join()
assert election.leader().leader is None
