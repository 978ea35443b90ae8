// Hands a lock to a worker thread, which needs a client of its own.
import { Worker, isMainThread, workerData } from 'node:worker_threads';
import { Client } from 'loquet';

const client = new Client();
if (isMainThread) {
  const lock = await client.acquire('video/42');
  new Worker(new URL(import.meta.url), { workerData: await lock.detach() });
} else {
  const lock = await client.adopt('video/42', workerData);
  console.log(`released by the worker: ${await lock.release()}`);
}
