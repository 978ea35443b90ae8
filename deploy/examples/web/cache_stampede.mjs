// Fills a missing cache entry once, however many requests miss it.
//
// With a plain lock, the waiters would pass through the lock one at a time, only to read the cache. Instead, each request tries the lock
// once, and the winner fills the cache. The others wait for a shared lock, which they all get together when the winner releases the
// key. If the winner fails or is killed, they find the cache still empty. They then wait a second time, for the plain lock, and the
// first of them builds the report.
//
// Paste this into app.mjs, above app.use, and give the client the keys reports/*. You supply buildReport, and a cache that all replicas
// share, whose get resolves to null for a missing entry. It must ask the shared cache each time, and not remember a miss for the rest
// of the request.
//
// While the Loquet servers are down, cached reports are still served, and a miss gets a 503. This lock only saves work, so you may build
// the report without it then, if your database can bear the load.
import { buildReport, cache } from './reports.mjs';

async function fillCache(key) {
  const fill = async () => {
    let report = await cache.get(key); // the previous holder may have filled it
    if (report === null) {
      report = await buildReport(key);
      await cache.set(key, report);
    }
    return report;
  };
  try {
    return await client.using(key, { ...times, wait: 0 }, fill);
  } catch (error) {
    if (error.code !== 'LOQUET_HELD') throw error;
  }
  await client.using(key, { ...times, shared: true }, () => {});
  return await cache.get(key) ?? client.using(key, times, fill);
}

app.get('/reports/:name', async (request, response) => {
  const key = `reports/${encodeURIComponent(request.params.name)}`;
  response.json(await cache.get(key) ?? await fillCache(key));
});
