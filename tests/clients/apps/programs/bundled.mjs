// A program for esbuild to bundle and minify. It runs a job for each key on standard input.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import readline from 'node:readline';
import { Client, HeldError, LostError } from 'loquet';
import { run } from './jobs.js';

async function main() {
  await using client = new Client();
  {
    await using lock = await client.acquire(`self/${process.pid}`);
    const error = await client.acquire(lock.key).catch((caught) => caught);
    assert.ok(error instanceof HeldError);
    assert.equal(error.name, 'HeldError'); // Minifying renames the classes.
  }
  const jobs = [];
  for await (const key of readline.createInterface({ input: process.stdin })) {
    jobs.push(run({ fs, LostError }, client, key));
  }
  await Promise.all(jobs);
}

main();
