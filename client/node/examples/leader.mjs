// Campaigns until it is stopped, and works whenever it is the leader. Run several instances.
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'loquet';

const stop = new AbortController();
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stop.abort());

const client = new Client();
const election = client.election('leader', { lease: 10_000 });
try {
  await election.run(`${hostname()}:8080`, { signal: stop.signal }, async ({ token, signal }) => {
    console.log(`leading with token ${token}`);
    for (;;) await sleep(1000, null, { signal }); // the leader's work
  });
} catch (error) {
  if (error !== stop.signal.reason) throw error;
} finally {
  await client.close();
}
