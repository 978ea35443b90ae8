"""Tests exports.py. `@client.locked` binds to its client at import, so the test attaches that client to a fake server."""

from exports import client, export
from loquet.testing import FakeServer


def test_export_waits_for_its_table() -> None:
    with FakeServer() as server:
        server.attach(client)
        server.hold("tables/orders", lease=0.1)  # another process is exporting it
        export("orders")
        assert server.holders("tables/orders") == []
