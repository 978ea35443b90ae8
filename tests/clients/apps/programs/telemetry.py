"""Feeds the client's events into OpenTelemetry spans and Prometheus metrics, and checks what those libraries export."""

import asyncio
import contextlib
import sys

import loquet
import prometheus_client
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider, export
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

spans, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(export.SimpleSpanProcessor(spans))
tracer = provider.get_tracer("application")
events = prometheus_client.Counter("loquet_events", "Events of the lock client", ["kind"])
waits = prometheus_client.Histogram("loquet_acquire_seconds", "Time to acquire a lock")


def on_event(event):
    events.labels(event.kind).inc()
    if event.kind == "acquired":
        waits.observe(event.duration)
    if event.kind in ("acquired", "acquire_failed", "released"):
        trace.get_current_span().add_event(event.kind, {"key": event.key})


def blocking():
    with loquet.Client(on_event=on_event) as client:
        for key in "ab":
            with tracer.start_as_current_span(key), client.lock(key), contextlib.suppress(loquet.Held):
                client.lock(key)


async def concurrent():
    async def request(key):
        with tracer.start_as_current_span(key):
            async with client.lock(key):
                with contextlib.suppress(loquet.Held):
                    await client.lock(key)

    async with loquet.AsyncClient(on_event=on_event) as client:
        await asyncio.gather(*map(request, "ab"))


if sys.argv[1] == "asyncio":
    asyncio.run(concurrent())
else:
    blocking()

traced = {span.name: [(each.name, each.attributes["key"]) for each in span.events] for span in spans.get_finished_spans()}
assert traced == {key: [("acquired", key), ("acquire_failed", key), ("released", key)] for key in "ab"}, traced
metrics = prometheus_client.generate_latest().decode()
for line in ('loquet_events_total{kind="acquired"} 2.0', 'loquet_events_total{kind="acquire_failed"} 2.0',
             'loquet_events_total{kind="released"} 2.0', 'loquet_events_total{kind="connected"}', "loquet_acquire_seconds_count 2.0"):
    assert line in metrics, metrics
