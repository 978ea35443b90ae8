// The conformance driver for the Node.js client (tests/clients/conformance/README.md).
'use strict';

const { once } = require('node:events');
const readline = require('node:readline');
const { Client, HeldError, LoquetError } = require('../../../../../client/node');

const clients = new Map();
const locks = new Map();
const calls = new Map();
/** For each scheduled call with a waiting job, the function that ends the job. */
const jobs = new Map();

function writeLine(number, word, fields = {}) {
  const pairs = Object.entries(fields).filter(([, value]) => value !== undefined)
    .map(([name, value]) => ` ${name}=${encodeURIComponent(value)}`);
  process.stdout.write(`${number} ${word}${pairs.join('')}\n`);
}

/** Decodes a field. Invalid UTF-8 becomes a lone surrogate, the closest equivalent in a JavaScript string. */
function decode(value) {
  try {
    return decodeURIComponent(value);
  } catch {
    return '\ud800';
  }
}

const poolOf = ({ slots = [], items = [] }) => ({ slots: slots.join(), items: items.join('\n') });

function remember(lock, { lock: name, keep, keys }) {
  if (!lock) return ['none'];
  const { signal, token, tokens, slot, item } = lock;
  const reportLoss = () => keep === '1' && writeLine('*', 'lost', { lock: name, text: signal.reason.message });
  locks.set(name, lock);
  if (signal.aborted) setImmediate(reportLoss);
  else signal.addEventListener('abort', reportLoss);
  if (tokens) return ['ok', { tokens: keys.split('\n').map((key) => tokens.get(key)).join() }];
  return ['ok', { token, slot, item, ...poolOf(lock) }];
}

const holdOf = (fields) => ({ maxHold: Number(fields.max_hold) || undefined });
const leaseOf = (fields) => ({ lease: Number(fields.lease), renew: fields.keep === '1', ...holdOf(fields) });
const valueOf = ({ value = '' }) => Buffer.from(value, 'hex');
const optionsOf = (fields) => ({
  ...leaseOf(fields), wait: Number(fields.wait), limit: fields.limit && Number(fields.limit), value: valueOf(fields),
  pool: fields.items?.split('\n') ?? (fields.pool && Number(fields.pool)), count: fields.count && Number(fields.count),
  ...(fields.keep_at_least && { keepAtLeast: Number(fields.keep_at_least) }),
});
const electionOf = ({ client, key, lease, ...fields }) => clients.get(client)
  .election(key, { lease: lease && Number(lease), ...holdOf(fields) });
const nameOf = ({ identity, name }) => `${identity} ${name}`.trim();

function fieldsOf({ leader, holders, instance, revision }) {
  return { holders, instance, revision, ...(leader && { name: nameOf(leader), value: leader.value.toString('hex') }) };
}

/** Does what the field `job` says. `failure` is the error of its own. */
async function perform(job, failure, { token, signal }, { launched, attempt }, call) {
  writeLine('*', 'started', { call, token, launched: launched.getTime(), attempt });
  if (job === 'fail' || job === 'held') throw failure;
  if (job === 'return') return true;
  if (!signal.aborted) await Promise.race([once(signal, 'abort'), new Promise((resolve) => jobs.set(call, resolve))]);
  jobs.delete(call);
  if (signal.aborted) writeLine('*', 'stopped', { call });
  if (job === 'obey') signal.throwIfAborted();
  return true;
}

/** Each command returns a result word and fields, or undefined for a plain "ok". */
const commands = {
  open({ client, endpoints, name, tls, cert, key, ca, log }) {
    const usesTls = tls === '1' || cert || key || ca;
    const warn = (text) => writeLine('*', 'warning', { client, text });
    const logger = log === '1' ? { info() {}, warn, error: warn } : undefined;
    clients.set(client, new Client({ endpoints, name, logger, tls: usesTls ? { cert, key, ca } : undefined }));
  },
  close: ({ client }) => clients.get(client).close(),
  async acquire(fields, signal) {
    return remember(await clients.get(fields.client).acquire(fields.key, { ...optionsOf(fields), signal }), fields);
  },
  async try(fields) {
    return remember(await clients.get(fields.client).tryAcquire(fields.key, optionsOf(fields)), fields);
  },
  async adopt(fields) {
    return remember(await clients.get(fields.client).adopt(fields.key, fields.token, leaseOf(fields)), fields);
  },
  async acquire_all(fields, signal) {
    const keys = fields.keys === '' ? [] : fields.keys.split('\n');
    return remember(await clients.get(fields.client).lockAll(keys, { ...optionsOf(fields), signal }), fields);
  },
  async campaign(fields, signal) {
    return remember(await electionOf(fields).campaign(valueOf(fields), { signal }), { ...fields, keep: '1' });
  },
  lead: (fields, signal, call) => electionOf(fields).run(valueOf(fields), { signal }, async (term) => {
    writeLine('*', 'elected', { call, token: term.token });
    if (!term.signal.aborted) await once(term.signal, 'abort');
    writeLine('*', 'deposed', { call });
  }),
  leader: async (fields) => ['ok', fieldsOf(await electionOf(fields).leader())],
  async observe(fields, signal, call) {
    for await (const state of electionOf(fields).observe({ signal })) {
      writeLine('*', 'event', { call, ...fieldsOf(state), reset: Number(state.reset) });
    }
  },
  async scheduled({ client, key, job, wait, lease, overdue_after: overdue, ...fields }, signal, call) {
    const options = {
      oncePer: Number(fields.once_per), at: fields.at, takeOver: fields.take_over === '1', signal, ...holdOf(fields),
      wait: wait && Number(wait), lease: lease && Number(lease),
      overdueAfter: overdue === 'never' ? overdue : overdue && Number(overdue),
    };
    const failure = new (job === 'held' ? HeldError : Error)('the job failed');
    try {
      const ran = await clients.get(client).scheduled(key, options, (lock, run) => perform(job, failure, lock, run, call));
      return ran ? ['ok'] : ['none', { text: 'skipped' }];
    } catch (error) {
      if (error !== failure) throw error;
      return ['failed', { text: error.message }];
    }
  },
  end: ({ call }) => jobs.get(call)?.(),
  cancel: ({ call }) => calls.get(call)?.abort(),
  async release({ lock: name }) {
    const lock = locks.get(name);
    await (lock.resign?.() ?? lock.release());
  },
  renew: ({ lock, lease }) => locks.get(lock).renew({ lease: Number(lease) }),
  check({ lock }) {
    const { remaining, check } = locks.get(lock);
    check();
    return ['ok', { left: remaining }];
  },
  async check_token({ client, key, token }) {
    const holder = await clients.get(client).check(key, token);
    return ['ok', holder ? { held: 1, left: holder.remaining, slot: holder.slot } : { held: 0 }];
  },
  async block({ lock, time, step }) {
    for (let left = Number(time); left > 0; left -= Number(step)) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(step));
      await new Promise(setImmediate);
      locks.get(lock).check();
    }
  },
  async who({ client, key }) {
    const { holder, ...counts } = await clients.get(client).who(key);
    if (!holder) return ['ok', counts];
    return ['ok', { ...counts, ...holder, ...poolOf(holder), name: nameOf(holder), reservation: holder.reservation ?? '' }];
  },
  async pairs({ client, key, callers, time }) {
    const end = performance.now() + Number(time);
    let pairs = 0;
    await Promise.all(Array.from({ length: Number(callers) }, async (_, caller) => {
      for (; performance.now() < end; pairs++) await (await clients.get(client).acquire(key + caller)).release();
    }));
    return ['ok', { pairs }];
  },
  async hold({ client, lock, key, count, callers, lease }) {
    const many = [];
    let next = 0;
    await Promise.all(Array.from({ length: Number(callers) }, async () => {
      while (next < Number(count)) many.push(await clients.get(client).acquire(key + next++, { lease: Number(lease) }));
    }));
    locks.set(lock, many);
  },
  held: ({ lock }) => ['ok', { count: locks.get(lock).filter((each) => each.held).length }],
};

function wordOf(error, signal) {
  if (error === signal.reason) return 'cancelled';
  if (!(error instanceof LoquetError)) throw error;
  const word = { LOQUET_TLS: 'denied', LOQUET_POOL_MISMATCH: 'mismatch' }[error.code];
  return word ?? error.code.replace('LOQUET_', '').toLowerCase();
}

async function run(line) {
  const [number, command, ...pairs] = line.split(' ');
  const fields = Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/s, 2).map(decode)));
  const call = new AbortController();
  calls.set(number, call);
  try {
    writeLine(number, ...await commands[command](fields, call.signal, number) ?? ['ok']);
  } catch (error) {
    writeLine(number, wordOf(error, call.signal), { text: error.message });
  }
  calls.delete(number);
}

// A client without a logger warns the process.
process.removeAllListeners('warning')
  .on('warning', (warning) => warning.name === 'LoquetWarning' || console.error(warning));
readline.createInterface({ input: process.stdin }).on('line', run).on('close', () => process.exit(0));
