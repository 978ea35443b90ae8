"""Takes two items from a pool, and checks the fencing token."""

import loquet

client = loquet.Client()
with client.lock("gpus", pool=["gpu0", "gpu1", "gpu2"], count=2, wait=60) as lock:
    print("training on", ",".join(lock.items))
    if client.check("gpus", lock.token):  # any process with the token may ask
        print("still held")
