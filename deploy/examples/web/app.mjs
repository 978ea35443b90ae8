// A handler that adds to a balance under a lock. See "Express" in docs/programs/web-apps.md.
// Install loquet, pg and Express 5, and run `node app.mjs`.
// Express 4 does not catch the errors of an async handler, so there, catch them yourself and call next(error).
import express from 'express';
import { Client } from 'loquet';
import pg from 'pg';

const app = express();
const client = new Client();
const pool = new pg.Pool().on('error', console.error);
pool.on('connect', (db) => db.on('error', console.error)); // a broken connection must not end the process
const times = { wait: 15_000, lease: 10_000, maxHold: 12_000 };

app.post('/accounts/:id/deposit/:amount', async (request, response) => {
  const id = Number(request.params.id);
  const amount = Number(request.params.amount);
  if (![id, amount].every(Number.isSafeInteger)) return response.sendStatus(400);

  const caller = new AbortController(); // ends the wait if the caller hangs up
  response.on('close', () => caller.abort());
  await client.using(`accounts/${id}`, { ...times, signal: caller.signal }, async (lock) => {
    const db = await pool.connect();
    try {
      await db.query('BEGIN');
      await db.query('SELECT fence($1, $2)', [lock.key, lock.token]);
      const { rows } = await db.query('SELECT balance FROM account WHERE id = $1', [id]);
      await db.query('UPDATE account SET balance = $1 WHERE id = $2', [BigInt(rows[0].balance) + BigInt(amount), id]);
      await db.query('COMMIT');
      db.release();
    } catch (error) {
      db.release(true); // closes the connection, which rolls back
      throw error;
    }
  });
  response.end();
});

app.use((error, request, response, next) => {
  if (error.name === 'AbortError' && response.destroyed) return; // the caller is gone
  const status = { LOQUET_HELD: 409, LOQUET_BUSY: 503, LOQUET_UNAVAILABLE: 503, LOQUET_UNKNOWN: 503 }[error.code];
  if (!status) return next(error);
  response.status(status).set('Retry-After', '5').end();
});

app.listen(8000, '127.0.0.1');
