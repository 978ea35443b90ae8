// A BullMQ worker that runs one job per customer at a time, and at most two per tenant, across all workers.
//
// Install loquet, bullmq and ioredis, which BullMQ 6 does not bring with it. Give the client the keys customers/* and
// tenants/*, set REDIS_URL, and run `node worker.mjs`. Send a job to the queue "bills" with
// `queue.add('bill', { tenant, customer, invoice })`. `loquet who tenants/acme` then lists the workers that are busy with
// that tenant.
//
// You supply sendInvoice. It must be safe to repeat, because a job runs again if its worker is killed or loses a lock.
// Let it pass on lock.signal, and fence its writes with lock.token.
//
// A job that cannot start returns to the queue for about a second, so a backlog of 1,000 jobs makes up to 1,000 attempts
// per second. If yours can grow that large, lengthen the delay. These attempts do not use up the job's `attempts`.
//
// BullMQ sends a killed worker's job again once it counts as stalled, which lockDuration and stalledInterval decide. It
// fails a job that stalls more often than maxStalledCount. The customer's other jobs wait only for the lease.
import { DelayedError, Worker } from 'bullmq';
import { Client } from 'loquet';
import { sendInvoice } from './invoices.mjs';

const wait = 0; // To wait for a turn in the worker instead of retrying, set this to 60_000.
const lease = 10_000; // how long a killed worker blocks its customer, and one of its tenant's slots
const jobsPerTenant = 2;
const temporary = ['LOQUET_HELD', 'LOQUET_BUSY', 'LOQUET_UNAVAILABLE', 'LOQUET_UNKNOWN', 'LOQUET_LOST'];

const client = new Client();

async function bill(job, jobToken) {
  const { tenant, customer, invoice } = job.data;
  try {
    // The customer comes first, so that a job whose customer is busy takes none of the tenant's slots.
    await client.using(`customers/${tenant}/${customer}`, { wait, lease }, (lock) =>
      client.using(`tenants/${tenant}`, { limit: jobsPerTenant, wait, lease }, () => sendInvoice(invoice, lock)));
  } catch (error) {
    if (!temporary.includes(error.code)) throw error;
    await job.moveToDelayed(Date.now() + 500 + Math.round(1000 * Math.random()), jobToken);
    throw new DelayedError();
  }
}

const worker = new Worker('bills', bill, { connection: { url: process.env.REDIS_URL }, concurrency: 3 });
worker.on('error', console.error);
worker.on('failed', (job, error) => console.error(`job ${job?.id} failed:`, error));
process.once('SIGTERM', async () => {
  await worker.close(); // waits for the running jobs, which release their locks
  await client.close();
});
