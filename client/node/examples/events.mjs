// Logs to the console, and prints how long a lock took to acquire and was held.
import { Client } from 'loquet';

const client = new Client({
  logger: console,
  onEvent({ kind, key, duration }) {
    if (kind === 'acquired' || kind === 'released') console.log(`${kind} ${key} ${Math.round(duration)} ms`);
  },
});
await client.using('orders', () => {});
