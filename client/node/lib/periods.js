// The "Due times" of docs/internals/protocol.md. Performs no I/O. Times are in milliseconds since 1970: in UTC, or if
// `local` on the zone's calendar.
'use strict';

const { DAY_MS, DUE_LEAD_MS } = require('./limits');

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
/** 1970 began on a Thursday. */
const WEEKDAYS = ['thursday', 'friday', 'saturday', 'sunday', 'monday', 'tuesday', 'wednesday'];
const AT = /^(?:([a-z]+)\s+)?([01]?\d|2[0-3]):([0-5]\d)\s+(UTC|[a-z]+(?:\/[\w+-]+)+)$/i;

/** @typedef {{hasWeekday: boolean, phase: number, zone: string}} Due `phase` counts from (Thursday's) midnight */

/** @type {Map<string, Intl.DateTimeFormat>} Creating a format takes longer than a whole call. */
const formats = new Map();

/** @param {string} at @returns {Due | undefined} undefined if `at` has another form */
function parseDue(at) {
  const [, weekday, hour, minute, zone] = AT.exec(at.trim()) ?? [];
  const day = weekday ? WEEKDAYS.findIndex((name) => [name, name.slice(0, 3)].includes(weekday.toLowerCase())) : 0;
  if (!zone || day < 0) return undefined;
  return { hasWeekday: Boolean(weekday), phase: day * DAY_MS + Number(hour) * HOUR_MS + Number(minute) * MINUTE_MS, zone };
}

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
  while (time + offsetAt(zone, time) < local) time += MINUTE_MS;
  return time;
}

/** @param {Due} due @param {number} period @param {number} called @returns {import('./run-record').Window} */
function windowAround({ phase, zone }, period, called) {
  const lead = Math.min(DUE_LEAD_MS, Math.floor(period / 12));
  const time = called + lead;
  const offset = offsetAt(zone, time);
  /** @param {number} each */
  const instantOf = (each) => (period <= HOUR_MS ? each - offset : firstInstant(zone, each));
  let local = phase + Math.floor((time + offset - phase) / period) * period;
  while (instantOf(local + period) <= time) local += period; // The clocks were set back across a due time.
  const launched = instantOf(local);
  return { from: Math.max(launched - lead, 0), to: instantOf(local + period) - lead, launched: Math.max(launched, 1) };
}

module.exports = { isKnownZone, parseDue, windowAround };
