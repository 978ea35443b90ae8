// Feeds the client's events into OpenTelemetry spans, and checks that each event reaches the span of its own request.
import assert from 'node:assert/strict';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base';
import { Client, HeldError } from 'loquet';

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
const spans = new InMemorySpanExporter();
const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] });
const kinds = ['acquired', 'acquire_failed', 'released'];
const client = new Client({
  onEvent: ({ kind, key }) => kinds.includes(kind) && trace.getActiveSpan().addEvent(kind, { key }),
});

await Promise.all(['a', 'b'].map((key) => provider.getTracer('application').startActiveSpan(key, async (span) => {
  await client.using(key, () => assert.rejects(client.acquire(key), HeldError));
  span.end();
})));
await client.close();
await provider.forceFlush();

assert.equal(spans.getFinishedSpans().length, 2);
for (const { name, events } of spans.getFinishedSpans()) {
  assert.deepEqual(events.map((event) => [event.name, event.attributes.key]), kinds.map((kind) => [kind, name]));
}
