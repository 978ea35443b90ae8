// The steps that read or change the record of a scheduled job, and their answers ("Runs" in docs/internals/protocol.md).
// Performs no I/O. Times are Unix times in milliseconds.
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { RUN_ANSWER_BYTES } = require('./limits');

const Kind = Object.freeze({ BEGIN: 1, TAKE_OVER: 2, FINISH: 3 });
const Verdict = Object.freeze({ OK: 0, SUCCEEDED: 1, UNFINISHED: 2, LATER: 3, NOT_HOLDER: 4, CLOCKS_DIFFER: 5, FULL: 6 });
/** FAILED and STOPPED are what `loquet run` records for a failing command and for SIGTERM. */
const Status = Object.freeze({ SUCCEEDED: 0, FAILED: 1, STOPPED: 143, NONE: 256 });

const SHORT_STEP_BYTES = 26;
const LONG_STEP_BYTES = 42;
/** The offset of a schedule that has no zone. */
const NO_OFFSET = -(2 ** 31);

/**
 * @typedef {{next: number, grace: number, offset: number}} Outlook what a long step adds; the last two are in seconds
 * @typedef {Outlook & {from: number, to: number, launched: number}} Window
 * @typedef {Window & {kind: number, status: number, isShort: boolean}} Step
 * @typedef {{verdict: number, clock: number, launched: number, attempts: number, status: number}} Answer the fields that
 *   a client uses
 */

/** @param {Buffer} bytes @param {number} at */
const readTime = (bytes, at) => Number(bytes.readBigUInt64BE(at));

/** @param {number} kind @param {number} status @param {Window} window */
function encodeStep(kind, status, { from, to, launched, next, grace, offset }) {
  const bytes = Buffer.allocUnsafe(LONG_STEP_BYTES);
  bytes[0] = kind;
  bytes[1] = status;
  [from, to, launched, next].forEach((time, index) => bytes.writeBigUInt64BE(BigInt(time), 2 + 8 * index));
  bytes.writeUInt32BE(grace, 34);
  bytes.writeInt32BE(offset, 38);
  return bytes;
}

/** @param {Uint8Array} bytes Returns the short form of a step. */
const cutStep = (bytes) => bytes.subarray(0, SHORT_STEP_BYTES);

/** @param {Buffer} bytes @returns {Step} A short step has no next run, and no offset. */
function decodeStep(bytes) {
  const isShort = bytes.length === SHORT_STEP_BYTES;
  const outlook = isShort ? { next: 0, grace: 0, offset: NO_OFFSET }
    : { next: readTime(bytes, 26), grace: bytes.readUInt32BE(34), offset: bytes.readInt32BE(38) };
  const [from, to, launched] = [2, 10, 18].map((at) => readTime(bytes, at));
  return { kind: bytes[0], status: bytes[1], isShort, from, to, launched, ...outlook };
}

/** @param {Answer} answer */
function encodeAnswer({ verdict, clock, launched, attempts, status }) {
  const bytes = Buffer.alloc(RUN_ANSWER_BYTES);
  bytes[0] = verdict;
  bytes.writeBigUInt64BE(BigInt(clock), 1);
  bytes.writeBigUInt64BE(BigInt(launched), 9);
  bytes.writeUInt32BE(attempts, 33);
  bytes.writeUInt16BE(status, 37);
  return bytes;
}

/** @param {Buffer} bytes @returns {Answer} */
const decodeAnswer = (bytes) => ({
  verdict: bytes[0], clock: readTime(bytes, 1), launched: readTime(bytes, 9), attempts: bytes.readUInt32BE(33),
  status: bytes.readUInt16BE(37),
});

/** @param {Window} window @param {number} time 0, which stands for no record, is in no window */
const isWithin = ({ from, to }, time) => time > 0 && time >= from && time < to;

module.exports = {
  Kind, NO_OFFSET, Status, Verdict, cutStep, decodeAnswer, decodeStep, encodeAnswer, encodeStep, isWithin,
};
