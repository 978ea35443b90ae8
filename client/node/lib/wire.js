// Encodes and decodes the frames of docs/protocol.md. Uses no sockets and no clock.
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { BASIC_MAX_MS, CLAIM_BYTES, COUNT_MAX, ITEM_MAX, TEXT_MAX, VALUE_MAX } = require('./limits');

const LF = 0x0a;
const PROBE = 0x6c6f717565743f32n; // "loquet?2"
const PROBE_3 = 0x6c6f717565743f33n; // "loquet?3"

/** The opcodes of all acquires. */
const ACQUIRES = 'QJASV';
/** Those of the acquires with a claim. */
const ATTEMPTS = 'QJ';
/** The reason of an F that asks for the list of a pool. */
const NEEDS_LIST = 17;

/** The slot in the response to a check, if the token has none. */
const NO_SLOT = 65_535;

// The modes of a watch.
const WATCH_CHANGES = 0;
const WATCH_FORCED = 1;
const WATCH_ONCE = 2;

/**
 * `id` matches a response to its request. It is an owner ID, token, nonce, holder index or watch ID. `text` is the key,
 * in frames that have one.
 * @typedef {{op: string, text: string, id?: bigint, wait?: number, lease?: number, limit?: number, mode?: number,
 *   value?: Uint8Array, name?: string, claim?: Uint8Array, attempt?: number, pool?: bigint, token?: bigint,
 *   count?: number, hasList?: number, list?: string, kind?: number, slots?: number[], items?: string[]}} Frame
 * @typedef {{op: 'O', id: bigint, text: string, instance: bigint, revision: bigint, holders: number, name: string,
 *   value: Buffer}} WatchEvent
 * @typedef {{op: 'W' | 'Y', id: bigint, text: string, holders: number, limit: number, waiters: number,
 *   held: bigint, left: number, name: string, reservation?: string, slots?: number[], items?: string[]}} WhoResponse
 * @typedef {{op: 'A', id: bigint, text: string, token: bigint, slots?: number[]}
 *   | {op: 'G', id: bigint, text: string, token: bigint, slot: number}
 *   | {op: 'J', id: bigint, text: string, token: bigint, slots: number[]}
 *   | {op: 'M', id: bigint, text: string, name: string}
 *   | {op: 'H', id: bigint, text: string, isHeld: number, left: number, slot: number}
 *   | {op: 'T' | 'B' | 'R' | 'N' | 'K' | 'X' | 'P' | 'Z', id: bigint, text: string}
 *   | {op: 'F', id: bigint, text: string, failed: number, reason: number}
 *   | WhoResponse | WatchEvent} Response
 * @typedef {{op: 'E', text: string, code: number} | {op: 'I', text: string, level: number, ready: number}
 *   | {op: 'D', text: string, id: bigint}} Notification
 */

/** @param {Record<string, Record<string, number>>} table for each op, its fields and their sizes in bytes */
function layoutsOf(table) {
  return new Map(Object.entries(table).map(([op, sizes]) => [op, {
    fields: Object.entries(sizes).map(([name, size]) => ({ name, size })),
    headerSize: Object.values(sizes).reduce((sum, size) => sum + size, 1),
  }]));
}

const REQUESTS = layoutsOf({
  A: { wait: 1, lease: 1, id: 8 },
  S: { wait: 4, lease: 4, limit: 2, id: 8 },
  V: { wait: 4, lease: 4, limit: 2, id: 8, valueSize: 2 },
  Q: { wait: 4, lease: 4, limit: 2, id: 8, claim: CLAIM_BYTES, attempt: 4, pool: 8, valueSize: 2 },
  J: {
    wait: 4, lease: 4, limit: 2, id: 8, claim: CLAIM_BYTES, attempt: 4, pool: 8, count: 1, hasList: 1,
    listSize: 2, valueSize: 2,
  },
  Z: { id: 8, claim: CLAIM_BYTES, attempt: 4 },
  H: { token: 8, id: 8 },
  K: { lease: 1, id: 8 },
  L: { lease: 4, id: 8 },
  X: { lease: 4, id: 8 },
  R: { id: 8 },
  C: { id: 8 },
  P: { id: 8 },
  W: { id: 2 },
  Y: { kind: 1, id: 2 },
  O: { mode: 1, id: 8 },
  U: { id: 8 },
  I: {},
});

const RESPONSES = layoutsOf({
  A: { token: 8, id: 8 },
  G: { token: 8, id: 8, slot: 2 },
  J: { token: 8, id: 8, slotsSize: 2 },
  M: { id: 8, nameSize: 2 }, // The name is the text that says where the pools differ.
  H: { id: 8, isHeld: 1, left: 4, slot: 2 },
  T: { id: 8 },
  B: { id: 8 },
  R: { id: 8 },
  N: { id: 8 },
  K: { id: 8 },
  X: { id: 8 },
  Z: { id: 8 },
  D: { id: 8 },
  P: { id: 8 },
  E: { code: 1 },
  I: { level: 1, ready: 1 },
  F: { failed: 1, reason: 1, id: 8 },
  W: { id: 2, holders: 2, limit: 2, waiters: 4, held: 8, left: 4, nameSize: 1 },
  Y: {
    id: 2, holders: 2, limit: 2, waiters: 4, held: 8, left: 4, reservations: 2,
    nameSize: 1, reservationSize: 1, slotsSize: 2,
  },
  O: { id: 8, instance: 8, revision: 8, holders: 2, nameSize: 1, valueSize: 2 },
});

/** @param {number[]} slots @param {string[] | undefined} items set for a Y, in which each slot has one */
function encodeSlots(slots, items) {
  return Buffer.from(slots.flatMap((slot, index) => (
    [slot >> 8, slot & 0xff, ...(items ? [Buffer.byteLength(items[index]), ...Buffer.from(items[index])] : [])])));
}

/** @param {Buffer} bytes @param {string} op Returns the slots of a J or Y, or undefined if the last one is incomplete. */
function decodeSlots(bytes, op) {
  const slots = [];
  const items = [];
  for (let at = 0, end; at < bytes.length; at = end) {
    end = at + (op === 'Y' ? 3 + (bytes[at + 2] ?? 0) : 2);
    if (end > bytes.length) return undefined;
    slots.push(bytes.readUInt16BE(at));
    items.push(bytes.toString('utf8', at + 3, end));
  }
  return op === 'Y' ? { slots, items } : { slots };
}

/** @param {Frame} frame @param {typeof REQUESTS} layouts */
function encode(frame, layouts = REQUESTS) {
  const layout = layouts.get(frame.op);
  if (!layout) throw new TypeError(`unknown opcode ${frame.op}`);
  const nameSize = frame.name ? Buffer.byteLength(frame.name) : 0;
  const valueSize = frame.value?.length ?? 0;
  const part = frame.list ? Buffer.from(frame.list) : frame.slots && encodeSlots(frame.slots, frame.items);
  const partSize = part?.length ?? 0;
  const bodySize = nameSize + partSize + valueSize + Buffer.byteLength(frame.text);
  const bytes = Buffer.allocUnsafe(layout.headerSize + bodySize + 1);
  let at = bytes.writeUInt8(frame.op.charCodeAt(0));
  for (const { name, size } of layout.fields) {
    let value = Reflect.get(frame, name);
    if (name === 'nameSize') value = nameSize;
    if (name === 'valueSize') value = valueSize;
    if (name === 'listSize' || name === 'slotsSize') value = partSize;
    if (size === 8) bytes.writeBigUInt64BE(value, at);
    else if (size === CLAIM_BYTES) bytes.set(value, at);
    else bytes.writeUIntBE(Number(value), at, size);
    at += size;
  }
  if (frame.name) at += bytes.write(frame.name, at);
  if (part) at += part.copy(bytes, at);
  if (frame.value) bytes.set(frame.value, at);
  at += valueSize;
  bytes[at + bytes.write(frame.text, at)] = LF;
  return bytes;
}

/**
 * Decodes the frame at offset `start`. Returns undefined if the frame is incomplete.
 * @param {Buffer} bytes
 * @param {number} start
 * @returns {{frame: Response | Notification, end: number} | {malformed: string} | undefined}
 */
function decode(bytes, start) {
  if (start === bytes.length) return undefined;
  const op = String.fromCharCode(bytes[start]);
  const layout = RESPONSES.get(op);
  // "HTTP/1.1 400" starts like the result of a check, except for `isHeld`. It may be too short for a whole one.
  if (!layout || (op === 'H' && bytes[start + 9] > 1)) return { malformed: 'an unknown opcode' };
  if (bytes.length - start < layout.headerSize) return undefined;

  /** @type {any} the fields come from the layout table */
  const frame = { op };
  let at = start + 1;
  for (const { name, size } of layout.fields) {
    frame[name] = size === 8 ? bytes.readBigUInt64BE(at) : bytes.readUIntBE(at, size);
    at += size;
  }
  if (frame.nameSize !== undefined) {
    if (frame.nameSize > TEXT_MAX) return { malformed: 'a text that is too long' };
    frame.id = BigInt(frame.id);
    frame.name = bytes.toString('utf8', at, at += frame.nameSize);
  }
  if (op === 'Y') frame.reservation = bytes.toString('utf8', at, at += frame.reservationSize);
  if (op === 'J' || op === 'Y') {
    if (frame.slotsSize > COUNT_MAX * (op === 'J' ? 2 : 3 + ITEM_MAX)) return { malformed: 'too many slots' };
    if (at + frame.slotsSize > bytes.length) return undefined;
    const slots = decodeSlots(bytes.subarray(at, at += frame.slotsSize), op);
    if (!slots) return { malformed: 'an incomplete slot' };
    Object.assign(frame, slots);
  }
  if (op === 'O') {
    if (frame.valueSize > VALUE_MAX) return { malformed: 'a value that is too long' };
    frame.value = Buffer.from(bytes.subarray(at, at + frame.valueSize));
    at += frame.valueSize;
  }

  const end = bytes.indexOf(LF, at);
  const max = 'PD'.includes(op) ? 0 : TEXT_MAX;
  if ((end < 0 ? bytes.length : end) - at > max) return { malformed: 'a frame that is too long' };
  if (end < 0) return undefined;
  frame.text = bytes.toString('utf8', at, end);
  if (!'PEID'.includes(op)) {
    if (end === at) return { malformed: 'an empty key' };
    const replaced = frame.text.includes('\ufffd') && !Buffer.from(frame.text).equals(bytes.subarray(at, end));
    if (replaced) return { malformed: 'a key that is not UTF-8' };
  }
  return { frame, end: end + 1 };
}

/** @type {Record<string, string>} for each request opcode, the possible response opcodes besides FAILED */
const RESPONSE_OPS = {
  A: 'ATB', S: 'ATB', V: 'ATB', Q: 'AGTB', Z: 'Z', R: 'RN', K: 'KN', L: 'KN', X: 'KXN', P: 'P', W: 'W', O: 'O', H: 'H',
  J: 'JMTB', Y: 'Y',
};

/** @param {number[]} slots @param {Frame} request */
const fitsPool = (slots, { count = 1, limit = 0 }) => (
  slots.length === count && slots.every((slot, index) => slot < (slots[index + 1] ?? limit)));

/** @param {Response} response @param {Frame} request a request with the same ID */
function isResponseTo(response, request) {
  if (response.text !== request.text) return false;
  if (response.op === 'A' && request.pool) return false;
  if (response.op === 'G' && !(request.pool && fitsPool([response.slot], request))) return false;
  if (response.op === 'J' && !fitsPool(response.slots, request)) return false;
  const asksForList = response.op === 'F' && response.reason === NEEDS_LIST && request.op === 'J';
  if (asksForList && (request.list || !request.hasList)) return false;
  return response.op === 'F'
    ? response.failed === request.op.charCodeAt(0)
    : RESPONSE_OPS[request.op].includes(response.op);
}

// The basic acquire (A) and renew (K) frames are used whenever the values fit, because every server supports them. From
// feature level 4, however, every acquire is a Q. So is any acquire with a pool, which a connection below
// that level refuses. The same goes for J, level 5 and a count above 1.

/** @param {number} ms */
const fitsByte = (ms) => ms > 0 && ms <= BASIC_MAX_MS && ms % 1000 === 0;

/**
 * @param {string} text
 * @param {bigint} id
 * @param {{wait: number, lease: number, limit: number, value?: Uint8Array, pool?: import('./arguments').Pool,
 *   count: number, sendsList: boolean}} params times in ms
 * @param {number} level the server's feature level; the connection fills in the claim of a Q or J
 */
function acquireFrame(text, id, { wait, lease, limit, value, pool, count, sendsList }, level) {
  const digest = pool?.digest ?? 0n;
  if (pool && (level >= 5 || count > 1)) {
    const list = sendsList ? pool.list : '';
    const hasList = pool.list ? 1 : 0;
    return { op: 'J', text, id, wait: Math.ceil(wait), lease, limit, value, pool: digest, count, hasList, list };
  }
  if (level >= 4 || digest) {
    return { op: 'Q', text, id, wait: Math.ceil(wait), lease, limit, value, claim: undefined, attempt: 0, pool: digest };
  }
  if (value) return { op: 'V', text, id, wait: Math.ceil(wait), lease, limit, value };
  return limit === 1 && fitsByte(lease) && wait <= BASIC_MAX_MS
    ? { op: 'A', text, id, wait: Math.ceil(wait / 1000), lease: lease / 1000 }
    : { op: 'S', text, id, wait: Math.ceil(wait), lease, limit };
}

/** @param {string} text @param {bigint} id @param {number} lease in ms; 0 keeps the previous length */
function renewFrame(text, id, lease) {
  return fitsByte(lease) ? { op: 'K', text, id, lease: lease / 1000 } : { op: 'L', text, id, lease };
}

/** @param {string} text @param {bigint} id the index @param {number} level */
const whoFrame = (text, id, level) => (level >= 5 ? { op: 'Y', text, id, kind: 0 } : { op: 'W', text, id });

let lastWatchId = 0n;

/** @param {string} text @param {number} mode Each frame has a fresh ID, so that late events match no other watch. */
const watchFrame = (text, mode) => ({ op: 'O', text, id: ++lastWatchId, mode });

module.exports = {
  ACQUIRES, ATTEMPTS, NEEDS_LIST, NO_SLOT, PROBE, PROBE_3, REQUESTS, RESPONSES, WATCH_CHANGES, WATCH_FORCED, WATCH_ONCE,
  encode, decode, isResponseTo, acquireFrame, renewFrame, whoFrame, watchFrame,
};
