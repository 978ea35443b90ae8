"""Patches sockets but not threads, as importing grequests does. Nothing here yields to a hub."""

import contextlib
import importlib
import os
import sys
import threading

import loquet

if sys.argv[1] == "gevent":
    importlib.import_module("gevent.monkey").patch_all(thread=False, select=False)
else:
    importlib.import_module("eventlet").monkey_patch(thread=False)
importlib.import_module(sys.argv[1]).sleep(0)  # The main thread has a hub.

client, called = loquet.Client(), threading.Event()
lock = client.lock("k", on_lost=lambda error: called.set())
lost = lock.lost
client.adopt("k", lock.token).release()
with contextlib.suppress(loquet.Lost):
    lock.renew()
assert lost.wait(20) and called.wait(20), "the loss was not reported"

before = len(os.listdir("/proc/self/fd"))
for _ in range(20):
    thread = threading.Thread(target=client.who, args=["k"])
    thread.start()
    thread.join()
assert len(os.listdir("/proc/self/fd")) < before + 20, "each thread left descriptors open"
