// What deploy/examples/web/cache_stampede.mjs leaves to the reader.
// An account's balance counts how often its report was built.
import pg from 'pg';

const pool = new pg.Pool();

export const cache = {
  get: async (key) => (await pool.query('SELECT value FROM cache WHERE key = $1', [key])).rows[0]?.value ?? null,
  set: (key, value) => pool.query('INSERT INTO cache VALUES ($1, $2)', [key, value]),
};

export async function buildReport(key) {
  const [, id] = key.split('/');
  await pool.query('SELECT pass_gate($1)', [id]); // A killed worker's UPDATE would still commit.
  await pool.query('UPDATE account SET balance = balance + 1 WHERE id = $1', [id]);
  return `report ${id}`;
}
