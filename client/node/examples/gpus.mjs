// Takes two items from a pool, and checks the fencing token.
import { Client } from 'loquet';

const client = new Client();
await client.using('gpus', { pool: ['gpu0', 'gpu1', 'gpu2'], count: 2, wait: 60_000 }, async ({ items, token }) => {
  console.log(`training on ${items.join()}`);
  console.log(`still held: ${await client.check('gpus', token) !== null}`); // any process with the token may ask
});
