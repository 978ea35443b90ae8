// Validates the options of `scheduled`, and reads `at` ("Due times" in docs/internals/protocol.md). Performs no I/O.
'use strict';

const { Buffer } = require('./builtins').builtins().buffer;
const { checkOptions, checkParams, invalid } = require('./arguments');
const { Days } = require('./days');
const { InvalidError } = require('./errors');
const limits = require('./limits');
const { isKnownZone } = require('./periods');

const { DAY_MS } = limits;
const WORDS = /[^ \t\n\v\f\r]+/g;
const SPAN = /^([01]?\d|2[0-3]):([0-5]\d)(?:-([01]?\d|2[0-3]):([0-5]\d))?$/;
const ZONE = /^(?:UTC|[a-z]+(?:\/[\w+-]+)+)$/i;

/**
 * @import {Due, Span} from './periods'
 * @typedef {ReturnType<typeof checkSchedule>} ScheduleParams
 * @typedef {{first: number, end?: number}} Written a time, or with `end` a range, in milliseconds since midnight
 */

/** @param {string} word @returns {Written[] | undefined} undefined if the word is malformed */
function readTimes(word) {
  const times = [];
  for (const part of word.split(',')) {
    const [, hour, minute, endHour, endMinute] = SPAN.exec(part) ?? [];
    if (!hour) return undefined;
    times.push({ first: timeOf(hour, minute), end: endHour ? timeOf(endHour, endMinute) : undefined });
  }
  return times;
}

/** @param {string} hour @param {string} minute */
const timeOf = (hour, minute) => (Number(hour) * 60 + Number(minute)) * 60_000;

/** @param {string[]} words those before the times */
function checkDays(words) {
  const days = new Days();
  const wrong = words.find((word) => !days.add(word.toLowerCase()));
  if (wrong === undefined) return days;
  throw invalid('the days of at', "at most one word each of months, dates and weekdays, such as 'Jan,Jul', '1st,last' "
    + "and 'Mon-Fri'", words.join(' '));
}

/** @param {string[]} words those after the times */
function checkZone(words) {
  const zone = words.join(' ');
  if (!ZONE.test(zone)) {
    throw invalid('the time zone after the times of at', "UTC or a name with a slash, as in '02:00 Europe/Paris'", zone);
  }
  if (isKnownZone(zone)) return zone;
  throw new InvalidError(`the time zone '${zone}' of at is unknown: correct its name, or update Node.js`);
}

/** @param {Written[]} times @param {number} period @param {Days} days @param {string} at @returns {Span[]} */
function checkSpans(times, period, days, at) {
  if (times.length === 1 && times[0].end === undefined && period < DAY_MS) {
    if (days.hasDates) {
      throw new InvalidError('a single time in at repeats every oncePer, so the job would be due all day on its dates. '
        + "A monthly job has a oncePer of one day. To repeat it, write a range, as in '1st 00:00-23:59 UTC'");
    }
    if (DAY_MS % period !== 0) {
      throw new InvalidError(`a single time in at repeats around the clock, so oncePer must divide a day, `
        + `which ${period} ms does not. List the times, or for an interval timer use at: 'any'`);
    }
    const first = times[0].first % period;
    return [{ first, last: first + DAY_MS - period }];
  }
  if (times.some(({ first, end = first }, index) => end < first || times[index + 1]?.first <= end)) {
    throw invalid('the times of at', "in ascending order, as in '00:00-06:00,22:00-23:00' for a range across midnight", at);
  }
  if (times.some(({ first, end = Infinity }) => end - first < period)) {
    throw invalid('each range of at', `at least as long as oncePer (${period} ms), at which it repeats`, at);
  }
  return times.map(({ first, end = first }) => ({ first, last: end - (end - first) % period }));
}

/** @param {Days} days @param {Span[]} spans @param {number} period */
function checkGaps(days, spans, period) {
  const withinDay = Math.min(...spans.slice(1).map(({ first }, index) => first - spans[index].last));
  const spread = spans[spans.length - 1].last - spans[0].first;
  if (period <= Math.min(withinDay, DAY_MS - spread)) return; // It fits whatever the days are, so no call scans the years.
  const gap = Math.min(withinDay, days.shortestGap() * DAY_MS - spread);
  if (period <= gap) return;
  throw new InvalidError(`oncePer (${period} ms) is longer than the shortest gap between the due times of at, which is `
    + `${gap} ms. Lower oncePer. A weekly or monthly job names its day in at, as in 'Mon 02:00 UTC' or '1st 02:00 UTC'`);
}

/** @param {unknown} at @param {number} period @returns {Due | undefined} undefined for `any` */
function checkDue(at, period) {
  const words = typeof at === 'string' && at.match(WORDS);
  if (!words) {
    throw invalid('at', "the job's schedule, such as '02:00 UTC' or 'Mon-Fri 09:00 Europe/Paris', or 'any' for an "
      + 'interval timer', at);
  }
  if (Buffer.byteLength(at) > limits.AT_MAX) throw invalid('at', `at most ${limits.AT_MAX} bytes long`, at);
  if (/[*@]/.test(at)) throw invalid('at', "a schedule such as 'Mon-Fri 02:00 UTC' (it takes no cron expression)", at);
  if (words.length === 1 && words[0].toLowerCase() === 'any') return undefined;
  const index = words.findIndex((word) => word.includes(':'));
  const times = readTimes(words[index] ?? '');
  if (!times || /^[ap]m$/i.test(words[index + 1] ?? '')) {
    throw invalid('at', "'any', or have 24-hour times without blanks, as in '02:00 UTC' or '09:00-12:00,17:30 UTC'", at);
  }
  const days = checkDays(words.slice(0, index));
  const zone = checkZone(words.slice(index + 1));
  if (days.isMisleading) {
    throw invalid('the dates beside a weekday in at', "at least seven, as in '1st-7th Mon' for the first Monday", at);
  }
  const spans = checkSpans(times, period, days, at);
  if (days.isRare) throw new InvalidError(`the days of at hardly ever come: correct '${words.slice(0, index).join(' ')}'`);
  checkGaps(days, spans, period);
  return { days, spans, zone };
}

/** @param {unknown} value @returns {value is number} */
const isPeriod = (value) => typeof value === 'number' && value >= limits.ONCE_PER_MIN_MS && value <= limits.HOLD_MAX_MS;

/** @param {string} key @param {import('../index').ScheduleOptions} options */
function checkSchedule(key, options) {
  checkOptions(options, ['oncePer', 'at', 'overdueAfter', 'takeOver', 'wait', 'lease', 'maxHold', 'signal']);
  const { oncePer, at, overdueAfter = limits.OVERDUE_AFTER_MS, takeOver = false, ...rest } = options;
  const range = `a number of milliseconds from ${limits.ONCE_PER_MIN_MS} to ${limits.HOLD_MAX_MS} (366 days)`;
  if (!isPeriod(oncePer) || oncePer % 1000 !== 0) throw invalid('oncePer', `whole seconds, as ${range}`, oncePer);
  if (!isPeriod(overdueAfter) && overdueAfter !== 'never') {
    throw invalid('overdueAfter', `'never' or ${range}`, overdueAfter);
  }
  if (typeof takeOver !== 'boolean') throw invalid('takeOver', 'true or false', takeOver);
  const { wait, lease, signal } = checkParams(key, rest);
  if (key.includes('\0')) throw invalid('the key of a scheduled job', 'a string without NUL', key);
  const hasWait = rest.wait !== undefined;
  return {
    key, oncePer, takeOver, lease, signal, maxHold: rest.maxHold,
    due: checkDue(at, oncePer),
    overdueAfter: overdueAfter === 'never' ? Infinity : Math.ceil(overdueAfter / 1000) * 1000,
    wait: hasWait ? wait : Math.min(oncePer / 2, limits.SCHEDULED_WAIT_MAX_MS),
    takeOverWait: hasWait ? wait : oncePer * limits.SAME_RUN_FRACTION, // once the run has begun
  };
}

module.exports = { checkSchedule };
