// Processes the files in jobs/. Run any number of workers: each job is processed by one at a time.
// A job runs again if its worker is killed or paused before removing it, so it must be safe to repeat.
import { existsSync } from 'node:fs';
import { readFile, readdir, rm } from 'node:fs/promises';
import { Client } from 'loquet';

const client = new Client();
for (const name of await readdir('jobs')) {
  const job = `jobs/${name}`;
  const lock = await client.tryAcquire(job);
  if (!lock) continue; // another worker has it
  try {
    if (!existsSync(job)) continue; // another worker has finished it
    console.log(`doing ${await readFile(job, { signal: lock.signal })}`);
    lock.check();
    await rm(job);
  } finally {
    await lock.release();
  }
}
