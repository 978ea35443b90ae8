"""Uses the fake server to simulate a held key and a lost lock."""

from loquet.testing import FakeServer

with FakeServer() as server:
    client = server.client()  # or async_client()
    with server.hold("report"):
        assert client.try_lock("report") is None
    lock = client.lock("report")
    server.expire("report")
    print("held:", lock.held)
