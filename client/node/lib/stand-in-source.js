// The program of the stand-in's thread (see stand-in.js). It is a string that needs only built-in modules, so that
// bundlers neither lose nor rewrite it. eslint.config.js lints it.
//
// The thread's now() is never ahead of the event loop's, so a lease is never counted from too late a time. In Node.js, both
// have the same monotonic clock. In Deno and Bun, and after a suspend, the thread adds its own elapsed time to the
// heartbeats that it sees.
'use strict';

const SOURCE = String.raw`
'use strict';

const { parentPort, workerData: { clock, heartbeat, isUp, headerSizes, limits } } = require('node:worker_threads');

const pages = [];
const clients = new Map();
let timer;
let lastBeat;
let ticksSinceBeat = 0;
let offset = clock.timeOrigin === performance.timeOrigin ? clock.offset : -Infinity;

const now = () => performance.now() + offset;

Atomics.store(isUp, 0, 1);
parentPort.on('message', ({ page, id, settings }) => {
  if (page) pages.push(page);
  clients.get(id)?.links.forEach(close);
  if (settings) clients.set(id, { ...settings, links: new Set(), next: 0, progressAt: -Infinity });
  else clients.delete(id);
  readHeartbeat();
  if (clients.size > 0) timer ??= setTimeout(tick, limits.STAND_IN_TICK_MS);
});

function readHeartbeat() {
  const beat = Number(Atomics.load(heartbeat, 0));
  if (beat === lastBeat) return;
  offset = Math.max(offset, beat - performance.now());
  lastBeat = beat;
  ticksSinceBeat = 0;
}

function tick() {
  timer = clients.size > 0 ? setTimeout(tick, limits.STAND_IN_TICK_MS) : undefined;
  ticksSinceBeat++; // Ticks are counted instead of time, so that a loop that was stopped with this thread goes first.
  readHeartbeat();
  const isBlocked = ticksSinceBeat >= limits.STAND_IN_BLOCKED_TICKS;
  if (!isBlocked && ![...clients.values()].some(({ links }) => links.size > 0)) return;
  for (const client of clients.values()) client.due = [];
  for (const page of pages) page.version.forEach((_, index) => noteIfDue(page, index));
  for (const client of clients.values()) {
    if (client.due.length > 0) {
      if (isBlocked) renew(client);
    } else if (!isBlocked) {
      client.links.forEach(close);
    } else if (client.links.size > 0) {
      client.progressAt = now();
    }
  }
}

function noteIfDue(page, index) {
  const version = Atomics.load(page.version, index);
  if (version % 2 === 0 || page.notHeld[index] === version) return;
  const lease = page.lease[index];
  const renewedAt = page.confirmed[index] === version ? Number(page.sentAt[index]) : -Infinity;
  const renewAt = Math.max(page.renewAt[index], renewedAt + Math.min(lease / 3, limits.RENEW_INTERVAL_MAX_MS));
  const endsAt = Math.max(page.endsAt[index], renewedAt + lease);
  const time = now();
  if (time < renewAt || time >= Math.min(endsAt, page.holdUntil[index])) return;
  clients.get(page.client[index])?.due.push({ page, index, version, endsAt });
}

// While nothing is confirmed, further servers are dialed. Earlier links stay open, since their servers may only be slow.
function renew(client) {
  for (const { page, index, version } of client.due) Atomics.store(page.overdue, index, version);
  client.links.forEach(send);
  const left = client.due.reduce((least, { endsAt }) => Math.min(least, endsAt), Infinity) - now();
  if (now() < client.progressAt + Math.min(left / 5, limits.REDIAL_STAGGER_MAX_MS)) return;
  if (client.links.size > limits.REDIALS_MAX) close([...client.links][0]);
  client.progressAt = now();
  dial(client, client.next++ % client.servers.length);
}

// This must verify a server as Credentials.connect does.
function connect(client, { address, host, port }) {
  const net = require('node:net');
  if (!client.tls) return net.connect(port, address);
  const tls = require('node:tls');
  if (!client.secureContext) {
    client.secureContext = tls.createSecureContext(client.tls.options);
    for (const bundle of client.tls.bundles) client.secureContext.context.addCACert(bundle);
  }
  return tls.connect({
    host: address,
    port,
    servername: net.isIP(host) ? undefined : host,
    secureContext: client.secureContext,
    checkServerIdentity: (name, cert) => tls.checkServerIdentity(name, { ...cert, subject: {} }),
    rejectUnauthorized: true,
  });
}

function dial(client, server) {
  const socket = connect(client, client.servers[server]);
  const link = { client, server, socket, instance: 0n, isReady: false, pongs: 0, pending: new Map() };
  let input = Buffer.alloc(0);
  client.links.add(link);
  for (const event of ['error', 'close']) socket.on(event, () => close(link));
  socket.on(client.tls ? 'secureConnect' : 'connect', () => socket.setNoDelay(true).write(Buffer.concat(client.probes)));
  socket.on('data', (chunk) => {
    input = Buffer.concat([input, chunk]);
    while (input.length > 0 && client.links.has(link)) {
      const op = String.fromCharCode(input[0]);
      const end = input.indexOf('\n', headerSizes[op]) + 1;
      if (!headerSizes[op] || (end || input.length) > headerSizes[op] + limits.TEXT_MAX + 1) close(link);
      else if (end === 0) break;
      else handle(link, op, input.subarray(0, end));
      input = input.subarray(end);
    }
  });
}

function close(link) {
  link.client.links.delete(link);
  link.socket.destroy();
}

// Sends ExtendOnly for the locks that this link's cluster instance has granted.
function send(link) {
  if (!link.isReady || link.pongs < link.client.probes.length) return;
  const frames = [];
  for (const lock of link.client.due) {
    const { page, index, version } = lock;
    const key = page.keys.subarray(index * page.keyRoom, index * page.keyRoom + page.keySize[index]);
    const frame = Buffer.alloc(14 + key.length, '\n');
    frame.write('X');
    frame.writeUInt32BE(page.lease[index], 1);
    frame.writeBigUInt64BE(page.token[index], 5);
    frame.set(key, 13);
    const name = frame.toString('latin1', 5); // A response repeats the token and the key.
    const isForeign = page.instance[index] !== link.instance;
    if (isForeign || link.pending.has(name) || Atomics.load(page.version, index) !== version) continue;
    Atomics.add(page.unanswered, index, 1);
    link.pending.set(name, { ...lock, sentAt: BigInt(Math.floor(now())) });
    frames.push(frame);
  }
  if (frames.length > 0) link.socket.write(Buffer.concat(frames));
}

function handle(link, op, frame) {
  if (op === 'D') {
    link.instance = frame.readBigUInt64BE(1);
  } else if (op === 'I') {
    link.isReady = frame[2] === 1;
    if (!link.isReady) close(link);
  } else if (op === 'P') {
    link.pongs++;
    send(link);
  } else {
    const name = frame.toString('latin1', headerSizes[op] - 8);
    const renewal = link.pending.get(name);
    if (link.pending.delete(name)) conclude(link, op, renewal);
    if (op === 'F') link.isReady = false; // The lock stays due, and the other responses still count.
    if (!renewal || (!link.isReady && link.pending.size === 0)) close(link);
  }
}

function conclude(link, op, { page, index, version, sentAt }) {
  if (Atomics.load(page.version, index) !== version) return;
  Atomics.sub(page.unanswered, index, 1);
  if (op === 'F') return;
  if (op === 'N') {
    Atomics.store(page.notHeld, index, version);
  } else {
    Atomics.store(page.sentAt, index, sentAt);
    Atomics.store(page.confirmed, index, version);
    Atomics.store(page.overdue, index, 0);
  }
  const { client } = link;
  for (const other of client.links) if (other !== link) close(other);
  client.next = link.server;
  client.progressAt = now();
}
`;

module.exports = { SOURCE };
