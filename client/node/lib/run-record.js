// The steps that read or change the record of a scheduled job, and their answers ("Runs" in docs/internals/protocol.md).
// Performs no I/O. Times are Unix times in milliseconds.
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { RUN_ANSWER_BYTES } = require('./limits');

const Kind = Object.freeze({ BEGIN: 1, TAKE_OVER: 2, FINISH: 3 });
const Verdict = Object.freeze({ OK: 0, SUCCEEDED: 1, UNFINISHED: 2, LATER: 3, NOT_HOLDER: 4, CLOCKS_DIFFER: 5, FULL: 6 });
/** FAILED and STOPPED are what `loquet run` records for a failing command and for SIGTERM. */
const Status = Object.freeze({ SUCCEEDED: 0, FAILED: 1, STOPPED: 143, NONE: 256 });

const STEP_BYTES = 26;

/**
 * @typedef {{from: number, to: number, launched: number}} Window
 * @typedef {Window & {kind: number, status: number}} Step
 * @typedef {{verdict: number, launched: number, attempts: number, status: number}} Answer the fields that a client uses
 */

/** @param {Buffer} bytes @param {number} at */
const readTime = (bytes, at) => Number(bytes.readBigUInt64BE(at));

/** @param {number} kind @param {number} status @param {Window} window */
function encodeStep(kind, status, { from, to, launched }) {
  const bytes = Buffer.allocUnsafe(STEP_BYTES);
  bytes[0] = kind;
  bytes[1] = status;
  [from, to, launched].forEach((time, index) => bytes.writeBigUInt64BE(BigInt(time), 2 + 8 * index));
  return bytes;
}

/** @param {Buffer} bytes @returns {Step} */
const decodeStep = (bytes) => (
  { kind: bytes[0], status: bytes[1], from: readTime(bytes, 2), to: readTime(bytes, 10), launched: readTime(bytes, 18) });

/** @param {Answer} answer */
function encodeAnswer({ verdict, launched, attempts, status }) {
  const bytes = Buffer.alloc(RUN_ANSWER_BYTES);
  bytes[0] = verdict;
  bytes.writeBigUInt64BE(BigInt(launched), 9);
  bytes.writeUInt32BE(attempts, 33);
  bytes.writeUInt16BE(status, 37);
  return bytes;
}

/** @param {Buffer} bytes @returns {Answer & {clock: number}} */
const decodeAnswer = (bytes) => ({
  verdict: bytes[0], clock: readTime(bytes, 1), launched: readTime(bytes, 9), attempts: bytes.readUInt32BE(33),
  status: bytes.readUInt16BE(37),
});

/** @param {Window} window @param {number} time 0, which stands for no record, is in no window */
const isWithin = ({ from, to }, time) => time > 0 && time >= from && time < to;

module.exports = { Kind, Status, Verdict, decodeAnswer, decodeStep, encodeAnswer, encodeStep, isWithin };
