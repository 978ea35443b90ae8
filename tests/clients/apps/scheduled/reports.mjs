// See reports.py.
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

function note(event) {
  appendFileSync(process.env.LEDGER, `${JSON.stringify({ event, key: process.env.JOB, pid: process.pid, ms: Date.now() })}\n`);
}

export async function sendReport(signal) {
  note('start');
  while (existsSync('busy')) await setTimeout(100, undefined, { signal });
  note('finish');
}

note('ready');
