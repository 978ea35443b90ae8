// The DAYS of `at` ("Due times" in docs/internals/protocol.md). Performs no I/O. A day is a number that counts from 1970.
'use strict';

const { DAY_MS } = require('./limits');

/** The years from 2021 to 2028, in which a schedule must be due twice, and which give its shortest gap. */
const FIRST_DAY = Date.UTC(2021, 0, 1) / DAY_MS;
const END_DAY = Date.UTC(2029, 0, 1) / DAY_MS;
/** The number of the date `last`. */
const LAST = 31;
/** The number of the weekday on which 1970 began. */
const THURSDAY = 3;

/** @typedef {{size: number, numbers: Map<string, number>}} Kind the names of months, dates or weekdays, numbered from 0 */

/** @param {string} text @returns {Kind} */
function wholeOrShort(text) {
  const names = text.split(' ');
  return { size: names.length, numbers: new Map(names.flatMap((name, each) => [[name, each], [name.slice(0, 3), each]])) };
}

/** @param {number} date */
const ordinal = (date) => date + (date > 10 && date < 14 ? 'th' : ['th', 'st', 'nd', 'rd'][date % 10] ?? 'th');
const DATES = [...Array.from({ length: LAST }, (_, each) => ordinal(each + 1)), 'last'];

const KINDS = [
  wholeOrShort('january february march april may june july august september october november december'),
  { size: DATES.length, numbers: new Map(DATES.map((name, each) => [name, each])) },
  wholeOrShort('monday tuesday wednesday thursday friday saturday sunday'),
];

/** @param {Kind} kind @param {string} word @returns {Set<number> | undefined} undefined if the word is of no such names */
function readList({ size, numbers }, word) {
  const listed = new Set();
  for (const range of word.split(',')) {
    const ends = range.split('-');
    const [first, last] = [numbers.get(ends[0]), numbers.get(ends[ends.length - 1])];
    if (first === undefined || last === undefined || ends.length > 2) return undefined;
    for (let each = first; each !== last; each = (each + 1) % size) listed.add(each);
    listed.add(last);
  }
  return listed;
}

class Days {
  /** @type {(Set<number> | undefined)[]} by kind; a kind that has no word allows every day */ #lists = [];

  /** @param {string} word in lower case. Returns false if it names no days, or repeats a kind. */
  add(word) {
    return KINDS.some((kind, index) => !this.#lists[index] && (this.#lists[index] = readList(kind, word)));
  }

  get hasDates() {
    return Boolean(this.#lists[1]);
  }

  /** `1st Mon` looks like the first Monday, but would match only a 1st that is a Monday. */
  get isMisleading() {
    const [, dates, weekdays] = this.#lists;
    return Boolean(weekdays && dates && dates.size < 7);
  }

  /** Unless this is true, `seek` needs no limit. */
  get isRare() {
    return this.seek(this.seek(FIRST_DAY, 1, END_DAY) + 1, 1, END_DAY) >= END_DAY;
  }

  /** Returns the fewest days from one match to the next. */
  shortestGap() {
    const [months, dates] = this.#lists;
    const end = months || dates ? END_DAY : FIRST_DAY + 14; // Two weeks show every gap between weekdays.
    let gap = Infinity;
    for (let day = this.seek(FIRST_DAY, 1), next; (next = this.seek(day + 1, 1)) < end; day = next) {
      gap = Math.min(gap, next - day);
    }
    return gap;
  }

  /**
   * Returns the nearest match, beginning with `day` itself.
   * @param {number} day
   * @param {1 | -1} step the direction
   * @param {number} end the search gives up there, and returns a day that is no earlier
   */
  seek(day, step, end = Infinity) {
    if (this.#lists.length === 0) return day;
    const [months, dates, weekdays] = this.#lists;
    const start = new Date(day * DAY_MS);
    const year = start.getUTCFullYear();
    for (let month = start.getUTCMonth(); day < end; month += step) {
      const [first, last] = [Date.UTC(year, month, 1) / DAY_MS, Date.UTC(year, month + 1, 0) / DAY_MS];
      if (months && !months.has((month % 12 + 12) % 12)) day = step > 0 ? last + 1 : first - 1;
      for (; day >= first && day <= last; day += step) {
        const isDate = !dates || dates.has(day - first) || (day === last && dates.has(LAST));
        if (isDate && (!weekdays || weekdays.has(((day + THURSDAY) % 7 + 7) % 7))) return day;
      }
    }
    return day;
  }
}

module.exports = { Days };
