// Releases a read lock at the end of its block. `await using` needs Node.js 24 or TypeScript.
import { Client } from 'loquet';

await using client = new Client();
{
  await using lock = await client.acquire('report', { shared: true });
  console.log(`reading with token ${lock.token}`);
}
