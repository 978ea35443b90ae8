// Times calls through Loquet's library or redlock. See ../../call_timer.py for the protocol.
//
// usage: node callers.js loquet ADDRESS LIBRARY_FOLDER, or node callers.js redis ADDRESS
'use strict';

const readline = require('node:readline');

function loquetCalls(address, folder) {
  const client = new (require(folder).Client)(address);
  return {
    lock: async (keys) => (await client.acquire(keys[0])).release(),
    contended: async (keys) => (await client.acquire(keys[0], { wait: 30_000 })).release(),
    set: async (keys) => (await client.lockAll(keys)).release(),
    scheduled: async (keys) => {
      const options = { oncePer: 1000, at: 'any', wait: 30_000 };
      if (!(await client.scheduled(keys[0], options, () => true))) throw new Error('the job was skipped');
    },
  };
}

function redisCalls(address) {
  const [Redis, Redlock] = [require('ioredis'), require('redlock')];
  const redlock = new Redlock([new Redis(`redis://${address}`)]);
  const lock = async (keys) => (await redlock.lock(keys, 30_000)).unlock();
  return { lock, set: lock };
}

async function timeCalls(calls, line) {
  const words = line.split(' ');
  const [name, prefix] = [words[0], words[6]];
  const [keys, callers, spinners, seconds, most] = words.slice(1, 6).map(Number);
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
  console.log(`${count} ${elapsed()}`);
}

async function main(side, ...rest) {
  const calls = { loquet: loquetCalls, redis: redisCalls }[side](...rest);
  for await (const line of readline.createInterface({ input: process.stdin })) await timeCalls(calls, line);
  process.exit(0);
}

main(...process.argv.slice(2));
