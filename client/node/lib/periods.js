// Finds the run that a call belongs to ("Due times" in docs/internals/protocol.md). Performs no I/O. Times are in
// milliseconds since 1970: in UTC, or if `local` on the zone's calendar.
'use strict';

const { ANY_NEXT_PERIODS, DAY_MS, DUE_LEAD_MS, OVERDUE_AFTER_MS, SAME_RUN_FRACTION } = require('./limits');
const { NO_OFFSET } = require('./run-record');

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/**
 * @typedef {{first: number, last: number}} Span due times of one day, a period apart, counted from midnight
 * @typedef {{days: import('./days').Days, spans: Span[], zone: string}} Due the spans ascend
 */

/** @type {Map<string, Intl.DateTimeFormat>} Creating a format takes longer than a whole call. */
const formats = new Map();

/** @param {string} zone @param {number} time Returns how far the zone is ahead of UTC. Throws if the zone is unknown. */
function offsetAt(zone, time) {
  if (zone.toUpperCase() === 'UTC') return 0;
  const format = formats.get(zone) ?? new Intl.DateTimeFormat('en-US', {
    timeZone: zone, hourCycle: 'h23', year: 'numeric', month: 'numeric', day: 'numeric', hour: 'numeric', minute: 'numeric',
  });
  formats.set(zone, format);
  const parts = Object.fromEntries(format.formatToParts(time).map(({ type, value }) => [type, Number(value)]));
  const local = Date.UTC(parts.year, parts.month - 1, parts.day, parts.hour, parts.minute);
  return local - Math.floor(time / MINUTE_MS) * MINUTE_MS;
}

/** @param {string} zone */
function isKnownZone(zone) {
  try {
    offsetAt(zone, 0);
    return true;
  } catch {
    return false;
  }
}

/** @param {string} zone @param {number} local Returns when the zone's clocks first reach or pass that time. */
function firstInstant(zone, local) {
  let time = local - Math.max(offsetAt(zone, local - 2 * DAY_MS), offsetAt(zone, local + 2 * DAY_MS));
  for (let reached; (reached = time + offsetAt(zone, time)) < local;) {
    time += Math.min(local - reached, MINUTE_MS - modulo(time, MINUTE_MS)); // Clocks jump only at a whole minute.
  }
  return time;
}

/** @param {number} value @param {number} divisor */
const modulo = (value, divisor) => (value % divisor + divisor) % divisor;

/** @param {Due} due @param {number} period @param {number} local Returns the latest local due time that is no later. */
function dueUntil({ days, spans }, period, local) {
  const day = days.seek(Math.floor((local - spans[0].first) / DAY_MS), -1);
  const time = local - day * DAY_MS;
  const { first, last } = spans.reduce((latest, span) => (span.first <= time ? span : latest));
  return day * DAY_MS + Math.min(last, time - (time - first) % period);
}

/** @param {Due} due @param {number} period @param {number} local a due time. Returns the following one. */
function dueAfter({ days, spans }, period, local) {
  const day = Math.floor(local / DAY_MS);
  const time = local - day * DAY_MS;
  const span = spans.find(({ last }) => last > time);
  if (!span) return days.seek(day + 1, 1) * DAY_MS + spans[0].first;
  return span.first > time ? day * DAY_MS + span.first : local + period;
}

/** @param {Due} due @param {number} period @param {number} time Returns the latest due time at `time`, and the next. */
function dueAround(due, period, time) {
  const offset = offsetAt(due.zone, time);
  let local = dueUntil(due, period, time + offset);
  let after = dueAfter(due, period, local);
  if (after - local === period && period <= HOUR_MS) return [local - offset, after - offset];
  let next;
  while ((next = firstInstant(due.zone, after)) <= time) { // The clocks were set back across a due time.
    [local, after] = [after, dueAfter(due, period, after)];
  }
  return [firstInstant(due.zone, local), next];
}

/** @param {Due} due @param {number} period @param {number} called */
function dueWindow(due, period, called) {
  const lead = Math.min(DUE_LEAD_MS, Math.floor(period / 12));
  const [time, next] = dueAround(due, period, called + lead);
  const launched = Math.max(time, 1);
  const offset = offsetAt(due.zone, launched) / 1000;
  return { from: Math.max(time - lead, 0), to: Math.max(next - lead, launched + 1), launched, next, offset };
}

/** @param {number} period @param {number} launched */
function anyWindow(period, launched) {
  const reach = period * SAME_RUN_FRACTION;
  const next = launched + ANY_NEXT_PERIODS * period;
  return { from: Math.max(launched - reach, 0), to: launched + reach, launched, next, offset: NO_OFFSET };
}

/**
 * @param {{due: Due | undefined, oncePer: number, overdueAfter: number}} schedule `any` has no `due`, and never is Infinity
 * @param {number} called
 * @returns {import('./run-record').Window}
 */
function windowAround({ due, oncePer, overdueAfter }, called) {
  const { from, to, launched, next, offset } = due ? dueWindow(due, oncePer, called) : anyWindow(oncePer, called);
  const isWatched = overdueAfter < Infinity;
  const grace = (isWatched ? overdueAfter : OVERDUE_AFTER_MS) / 1000;
  return { from, to, launched, next: isWatched ? next : 0, grace, offset };
}

module.exports = { isKnownZone, windowAround };
