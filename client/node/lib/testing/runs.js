// The run records of a FakeServer ("Runs" in docs/internals/protocol.md). It compares no clocks, and has room for every
// key.
'use strict';

const { Kind, Status, Verdict, isWithin } = require('../run-record');

/** @typedef {{launched: number, attempts: number, status: number, token: bigint, name: string}} RunRecord */

/** @type {RunRecord} */
const NO_RECORD = Object.freeze({ launched: 0, attempts: 0, status: 0, token: 0n, name: '' });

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
  if (name === undefined) return [Verdict.NOT_HOLDER, record];
  if (isOwn) return [hasStatus ? Verdict.UNFINISHED : Verdict.OK, record];
  if (isThisRun && step.kind === Kind.BEGIN) return [Verdict.UNFINISHED, record];
  const { launched, attempts } = isThisRun ? record : { launched: step.launched, attempts: 0 };
  return [Verdict.OK, { launched, attempts: attempts + 1, status: Status.NONE, token, name }];
}

module.exports = { applyStep };
