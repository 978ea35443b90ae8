// Numbers, times, and what clients wrote, in a form for people.

import { el } from "./dom.js";

// What can't be seen, passes for a blank, or turns the text around.
const UNSEEN = /([\p{C}\p{Default_Ignorable_Code_Point}]|(?! )\p{Z}|^ | $)/u;
// The same without joiners and variation selectors.
const UNSEEN_IN_PROSE = new RegExp(`(?![\\p{Join_Control}\\p{Variation_Selector}])${UNSEEN.source}`, "u");
const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const ROUGH = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });

/** @param {string} character */
const codePoint = character => `U+${Number(character.codePointAt(0)).toString(16).toUpperCase().padStart(4, "0")}`;

/**
 * A key, name or value: all of it visible, and without effect on its neighbours.
 * @param {string} text
 */
export function foreign(text, unseen = UNSEEN) {
  return el("bdi", text.split(unseen).map((part, at) => at % 2 ? el("span.escape", codePoint(part)) : part));
}

/** @param {string} text a key, item or value */
export const literal = text => el("code", foreign(text));

/**
 * A reason identifies nothing, and the server has kept only the invisible characters that its words are spelled with.
 * @param {string} reason
 */
export const quote = reason => el("q", foreign(reason, UNSEEN_IN_PROSE));

/** @param {number} value */
export const number = value => (value < 10 ? ROUGH : WHOLE).format(value);

/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/**
 * A line never breaks between a number and its unit.
 * @param {number} value @param {string} unit
 */
const quantity = (value, unit) => `${number(value)}\u00a0${unit}`;

/** @param {number} value */
export function bytes(value) {
  const power = Math.min(Math.floor(Math.log2(value || 1) / 10), 3);
  return quantity(value / 1024 ** power, ["B", "KiB", "MiB", "GiB"][power]);
}

/** @param {number | null} ms */
export function duration(ms) {
  if (ms === null) {
    return "unknown";
  }
  if (ms < 10000) {
    return ms < 1000 ? quantity(ms, "ms") : quantity(ms / 1000, "s");
  }
  const s = ms / 1000;
  const values = [s / 86400, s / 3600 % 24, s / 60 % 60, s % 60].map(Math.floor);
  const first = values.findIndex(Boolean);
  const parts = ["d", "h", "min", "s"].map((unit, at) => values[at] ? quantity(values[at], unit) : "");
  return parts.slice(first, first + 2).join(" ").trim();
}

/**
 * A duration in cluster time, which stands still while all nodes are down. If it reaches back beyond what the node vouches for,
 * it is a lower bound.
 * @param {number | null} ms @param {AsOf | undefined} now @param {number} agoMs when it ended
 */
export function span(ms, now, agoMs = 0) {
  const isBound = ms !== null && now !== undefined && now.steady_ms !== undefined && agoMs + ms > now.steady_ms;
  return `${isBound ? "at least " : ""}${duration(ms)}`;
}

/**
 * The day in the reader's zone, as in ISO 8601.
 * @param {number} wallMs
 */
export function day(wallMs) {
  const at = new Date(wallMs);
  return [at.getFullYear(), at.getMonth() + 1, at.getDate()].map(part => String(part).padStart(2, "0")).join("-");
}

/**
 * The time of day in the reader's zone, as in "02:00:01 UTC+0100".
 * @param {number} wallMs
 */
const timeOfDay = wallMs => new Date(wallMs).toTimeString().slice(0, 17).replace("GMT", "UTC");

/**
 * The time of day, behind its date unless that is today.
 * @param {number} wallMs
 */
export const clock = wallMs => `${day(wallMs) === day(Date.now()) ? "" : `${day(wallMs)} `}${timeOfDay(wallMs)}`;

/**
 * A due time in the reader's zone, as in "Fri 2027-01-08 02:00". Whoever shows it names the zone.
 * @param {number} wallMs
 */
export const minute = wallMs => [new Date(wallMs).toDateString().slice(0, 3), day(wallMs), timeOfDay(wallMs).slice(0, 5)].join(" ");

/**
 * The day, and under it the time of day.
 * @param {number} wallMs
 */
export const date = wallMs => [day(wallMs), el("small", timeOfDay(wallMs))];
