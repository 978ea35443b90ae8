// Pictures of a job's runs: a strip of marks, its legend, and the plot of durations. Each state has a shape of its own.

import { el, set } from "./dom.js";
import { duration, foreign, minute, number } from "./text.js";

/** @typedef {Omit<PastRun, "state"> & {state: keyof typeof SHAPES}} Mark */

// Each shape lies in a cell of this size, above the line that marks a row of several runs.
const WIDTH = 13;
const HEIGHT = 22;
const SHAPES = {
  succeeded: "M4 4h5q2 0 2 2v8q0 2-2 2H4q-2 0-2-2V6q0-2 2-2z",
  failed: "M2.5 1h8q2 0 2 2v14q0 2-2 2h-8q-2 0-2-2V3q0-2 2-2z" +
    "M3.6 5.8 2.3 7.1 5.2 10l-2.9 2.9 1.3 1.3 2.9-2.9 2.9 2.9 1.3-1.3L7.8 10l2.9-2.9-1.3-1.3-2.9 2.9z",
  lost: "M6.5 1 13 10l-6.5 9L0 10z",
  missed: "M6.5 4.2a5.8 5.8 0 1 0 .01 0zM6.5 6.2a3.8 3.8 0 1 0 .01 0z",
  running: "M1.5 3.5 12.5 10l-11 6.5z",
  started: "M6.5 7a3 3 0 1 0 .01 0z",
  overdue: "M4.2 1h4.6l-.9 12H5.1zM6.5 14.6a2.2 2.2 0 1 0 .01 0z",
};
const SEVERAL = "M1 20h11v2H1z";
const WIDEST_BAR_PERCENT = 4;

/** @param {Mark} mark */
function describe({ state, count, first_ms: firstMs, launched_ms: dueMs, exit, duration_ms: tookMs, name }) {
  if (count > 1) {
    return `${number(count)} ${state}, ${minute(firstMs)} to ${minute(dueMs)}`;
  }
  const when = `${state} ${state === "missed" || state === "overdue" ? "from " : ""}${minute(dueMs)}`;
  return [when, !!exit && `exit code ${exit}`, tookMs !== undefined && duration(tookMs), name && foreign(name).textContent]
    .filter(Boolean).join(", ");
}

/** @param {keyof typeof SHAPES} state @param {number} count */
const shape = (state, count) => set(el(`path.${state}`), { d: SHAPES[state] + (count > 1 ? SEVERAL : "") });

/**
 * A shape that stands beside the word for it.
 * @param {keyof typeof SHAPES} state
 */
export const icon = (state, count = 1) =>
  set(el("svg.marks", shape(state, count)), { width: WIDTH, height: HEIGHT, "aria-hidden": true });

/**
 * What a screen reader says: each problem, and how many successes lie between them.
 * @param {Mark[]} marks oldest first
 */
function summary(marks) {
  /** @type {(string | number)[]} */
  const parts = [];
  for (const mark of marks) {
    const newer = parts[0];
    if (mark.state !== "succeeded") {
      parts.unshift(describe(mark));
    } else if (typeof newer === "number") {
      parts[0] = newer + mark.count;
    } else {
      parts.unshift(mark.count);
    }
  }
  return `Newest first: ${parts.map(part => typeof part === "number" ? `${number(part)} succeeded` : part).join("; ")}`;
}

/** @param {Mark} mark @param {string} x */
function placed(mark, x) {
  const path = set(shape(mark.state, mark.count), { transform: `translate(${-WIDTH / 2})` });
  return set(el("svg", el("title", describe(mark)), path), { x });
}

/** @param {Mark[]} marks oldest first */
export function strip(marks) {
  const width = WIDTH * marks.length;
  const cells = marks.map((mark, at) => placed(mark, String(WIDTH * (at + 0.5))));
  return set(el("svg.marks.strip", cells),
    { width, height: HEIGHT, viewBox: `0 0 ${width} ${HEIGHT}`, role: "img", "aria-label": summary(marks) });
}

/** @param {Mark[]} marks those that are shown */
export function legend(marks) {
  const states = /** @type {(keyof typeof SHAPES)[]} */ (Object.keys(SHAPES)).filter(state => marks.some(mark => mark.state === state));
  return el("p.legend", states.map(state => el("span", icon(state), state)),
    marks.some(mark => mark.count > 1) && el("span", icon("succeeded", 2), "several runs"));
}

/**
 * A bar for each run that has a duration, above its mark. Nothing if none has one.
 * @param {Mark[]} marks oldest first
 */
export function plot(marks) {
  const durations = marks.flatMap(mark => mark.duration_ms === undefined ? [] : [mark.duration_ms]);
  const peakMs = Math.max(...durations);
  const step = 100 / marks.length;
  const width = Math.min(0.7 * step, WIDEST_BAR_PERCENT);
  const bars = marks.map((mark, at) => {
    const height = Math.max(1, 100 * (mark.duration_ms || 0) / (peakMs || 1));
    const box = { x: `${step * (at + 0.5) - width / 2}%`, y: `${100 - height}%`, width: `${width}%`, height: `${height}%`, rx: 2 };
    return mark.duration_ms !== undefined && set(el(`rect.${mark.state}`, el("title", describe(mark))), box);
  });
  const label = `Durations of the runs, from ${duration(Math.min(...durations))} to ${duration(peakMs)}. The table lists them.`;
  return durations.length > 0 && set(el("div.plot",
    el("small.scale", el("span", duration(peakMs)), el("span", duration(peakMs / 2)), el("span", "0")),
    el("svg.marks.bars", bars),
    set(el("svg.marks.feet", marks.map((mark, at) => placed(mark, `${step * (at + 0.5)}%`))), { height: HEIGHT }),
    el("small.axis", el("span", minute(marks[0].first_ms)), marks.length > 1 && el("span", minute(marks[marks.length - 1].launched_ms)))),
  { role: "img", "aria-label": label });
}
