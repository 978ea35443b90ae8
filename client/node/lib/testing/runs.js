// The run records of a FakeServer ("Runs" in docs/internals/protocol.md). It compares no clocks, keeps no past runs,
// and has room for every key.
'use strict';

const { Kind, NO_OFFSET, Status, Verdict, isWithin } = require('../run-record');

const HOUR_MS = 3_600_000;

/**
 * @typedef {{launched: number, attempts: number, status: number, token: bigint, name: string, next: number,
 *   offset: number}} RunRecord
 */

/** @type {RunRecord} */
const NO_RECORD = Object.freeze({ launched: 0, attempts: 0, status: 0, token: 0n, name: '', next: 0, offset: NO_OFFSET });

/** @param {import('../run-record').Step} step @param {RunRecord} record See "Runs in another zone". */
function repeatsOtherZone(step, record) {
  if ([step, record].some(({ next, offset }) => next === 0 || offset === NO_OFFSET)) return false;
  if (record.launched >= step.from || record.next <= step.launched) return false;
  const westward = (record.offset - step.offset) * 1000;
  const excess = record.launched + westward - step.launched;
  const [gap, recordedGap] = [step.next - step.launched, record.next - record.launched];
  return excess >= 0 && (excess % gap === 0 || excess % recordedGap === 0) && (gap > HOUR_MS || westward > 2 * HOUR_MS);
}

/**
 * Returns the verdict of a step, and the record after it.
 * @param {import('../run-record').Step} step
 * @param {bigint} token
 * @param {string | undefined} name that of the token's holder, if it holds the key exclusively
 * @returns {[number, RunRecord]}
 */
function applyStep(step, token, name, record = NO_RECORD) {
  const isThisRun = isWithin(step, record.launched);
  const isOwn = isThisRun && record.token === token;
  const hasStatus = record.status !== Status.NONE;
  if (step.kind === Kind.FINISH) {
    return isOwn ? [Verdict.OK, hasStatus ? record : { ...record, status: step.status }] : [Verdict.NOT_HOLDER, record];
  }
  if (isThisRun && record.status === Status.SUCCEEDED) return [Verdict.SUCCEEDED, record];
  if (record.launched >= step.to) return [Verdict.LATER, record];
  if (repeatsOtherZone(step, record)) return [Verdict.CLOCKS_DIFFER, record];
  if (name === undefined) return [Verdict.NOT_HOLDER, record];
  if (isOwn) return [hasStatus ? Verdict.UNFINISHED : Verdict.OK, record];
  if (isThisRun && step.kind === Kind.BEGIN) return [Verdict.UNFINISHED, record];
  const { launched, attempts } = isThisRun ? record : { launched: step.launched, attempts: 0 };
  const { next, offset } = isThisRun && step.isShort ? record : step;
  return [Verdict.OK, { launched, attempts: attempts + 1, status: Status.NONE, token, name, next, offset }];
}

module.exports = { applyStep };
