// Times calls through Loquet's library or redlock. See ../../call_timer.py for the protocol.
//
// usage: node --expose-gc callers.js loquet|redis ADDRESS LIBRARY_FOLDER
'use strict';

const readline = require('node:readline');

const DAY = 86_400_000;
const kept = [];

function loquetCalls(address, folder) {
  const client = new (require(folder).Client)(address);
  const wait = async (keys) => (await client.acquire(keys[0], { wait: 30_000 })).release();
  const at = process.env.CALLERS_AT || undefined;
  const runsJob = (key, oncePer) => client.scheduled(key, { oncePer, at, wait: 30_000 }, () => true);
  return {
    lock: async (keys) => (await client.acquire(keys[0])).release(),
    wait,
    contended: wait,
    set: async (keys) => (await client.lockAll(keys)).release(),
    scheduled: async (keys) => {
      if (!(await runsJob(keys[0], 1000))) throw new Error('the job was skipped');
    },
    skip: async (keys) => {
      if ((await runsJob(keys[0], DAY)) && (await runsJob(keys[0], DAY))) throw new Error('the job ran twice');
    },
  };
}

function redisCalls(address) {
  const [Redis, Redlock] = [require('ioredis'), require('redlock')];
  const redlock = new Redlock([new Redis(`redis://${address}`)]);
  const lock = async (keys) => (await redlock.lock(keys, 30_000)).unlock();
  return { lock, set: lock };
}

function age(calls, { most }) {
  global.gc();
  const recent = [];
  for (let n = 0; n < most; n++) {
    recent[n % 10] = { id: n, tags: [`${n}`] };
    if (n % 10 === 0) kept.push(recent[0]);
  }
  global.gc();
  return [0, 0];
}

async function timeOpenLoop(calls, { callers: perSecond, seconds, prefix }) {
  const [count, began, latencies] = [Math.ceil(perSecond * seconds), performance.now(), []];
  const dueAt = (n) => began + n * 1000 / perSecond;
  await new Promise((resolve) => {
    const call = async (n) => {
      await calls.lock([prefix + n]);
      if (latencies.push(performance.now() - dueAt(n)) === count) resolve();
    };
    let next = 0;
    const timer = setInterval(() => {
      for (const now = performance.now(); next < count && dueAt(next) <= now;) call(next++);
      if (next === count) clearInterval(timer);
    }, 1);
  });
  const elapsed = (performance.now() - began) / 1000;
  latencies.sort((a, b) => a - b);
  return [count, elapsed, ...[0.5, 0.99].map((share) => latencies[Math.floor(share * count)])];
}

async function timeClosedLoop(calls, { name, keys, callers, spinners, seconds, most, prefix }) {
  const [call, began] = [calls[name], performance.now()];
  const elapsed = () => (performance.now() - began) / 1000;
  let [count, isOver] = [0, false];
  const spin = () => {
    if (isOver) return;
    for (const end = performance.now() + 1; performance.now() < end;);
    setImmediate(spin);
  };
  for (let i = 0; i < spinners; i++) setImmediate(spin);
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    const own = Array.from({ length: keys }, (_, i) => `${prefix}${name === 'contended' ? 0 : caller}/${i}`);
    for (let n = caller; n < most; n += callers) {
      await call(name === 'scheduled' ? [prefix + n] : own);
      count++;
      if (elapsed() >= seconds) break;
    }
  }));
  isOver = true;
  return [count, elapsed()];
}

async function main(side, ...rest) {
  const calls = { loquet: loquetCalls, redis: redisCalls }[side](...rest);
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const words = line.split(' ');
    const [name, prefix] = [words[0], words[6]];
    const [keys, callers, spinners, seconds, most] = words.slice(1, 6).map(Number);
    const perform = { age, open: timeOpenLoop }[name] ?? timeClosedLoop;
    console.log((await perform(calls, { name, keys, callers, spinners, seconds, most, prefix })).join(' '));
  }
  process.exit(0);
}

main(...process.argv.slice(2));
