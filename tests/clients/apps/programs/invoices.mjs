// What deploy/examples/queues/worker.mjs leaves to the reader. As a program, it submits the jobs on standard input.
import { appendFileSync, existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue } from 'bullmq';

function record(event, invoice) {
  const entry = { event, key: '', pid: process.pid, time: Date.now() / 1000, ...invoice };
  appendFileSync(process.env.LEDGER, `${JSON.stringify(entry)}\n`);
}

/** Works for the invoice's seconds, and then for as long as its gate exists. */
export async function sendInvoice(invoice, { signal }) {
  record('enter', invoice);
  try {
    await sleep(1000 * invoice.seconds);
    for (let step = 0; step < 3000 && existsSync(`gate${invoice.number}`); step++) await sleep(20, null, { signal });
    record('done', invoice);
  } finally {
    record('leave', invoice);
  }
}

if (process.argv[1].endsWith('invoices.mjs')) {
  const queue = new Queue('bills', { connection: { url: process.env.REDIS_URL } });
  for await (const line of createInterface({ input: process.stdin })) {
    const invoice = JSON.parse(line);
    await queue.add('bill', { tenant: invoice.tenant, customer: invoice.customer, invoice });
  }
  await queue.close();
}
