// Throughput, latency and hot keys. The server only counts; rates and percentiles come from two of its answers.

import { el, render, set } from "./dom.js";
import { count, duration, number } from "./text.js";
import { keyLink } from "./widgets.js";

const CHART_MS = 60000;
// Percentiles are of this much time. Answers that lie further apart are not compared.
const WINDOW_MS = 5000;

/** @typedef {Record<"keys" | "grants" | "expiries" | "lost" | "wait" | "commit", number | null>} Values null: not known */

/**
 * The answers of the last WINDOW_MS, oldest first.
 * @type {Activity[]}
 */
let recent = [];
/** @type {(Values & {at: number})[]} */
let samples = [];

/**
 * Per second, between the last two answers.
 * @param {keyof Activity["counters"]} name
 */
function rate(name) {
  const [before, now] = recent.slice(-2);
  return now ? 1000 * (now.counters[name] - before.counters[name]) / (now.uptime_ms - before.uptime_ms) : null;
}

/**
 * The bound, in ms, within which that share of the recent values lies; null if there were none.
 * @param {"wait" | "commit" | "journal"} name @param {number} share
 */
function percentile(name, share) {
  const { [name]: now, bounds_us: bounds } = recent[recent.length - 1].latency;
  const before = recent[0].latency[name];
  if (!now || !before) {
    return null;
  }
  let total = 0;
  const upTo = now.counts.map((n, at) => total += n - before.counts[at]);
  const ms = (bounds[upTo.findIndex(n => n >= share * total)] || Infinity) / 1000;
  // Waits are measured in whole milliseconds.
  return total > 0 ? Math.max(ms, name === "wait" ? 1 : 0) : null;
}

/** @param {Activity} activity */
function record(activity) {
  const at = performance.now();
  const last = recent[recent.length - 1];
  if (last && (activity.uptime_ms <= last.uptime_ms || activity.counters.acquires < last.counters.acquires)) {
    recent = []; // the server was started anew
  }
  recent = [...recent.filter(old => activity.uptime_ms - old.uptime_ms <= WINDOW_MS), activity];
  const sample = {
    at, keys: recent.length > 1 ? activity.keys : null, grants: rate("grants"), expiries: rate("expiries"),
    lost: rate("lost_locks"), wait: percentile("wait", 0.99), commit: percentile("commit", 0.99),
  };
  samples = [...samples.filter(old => at - old.at <= CHART_MS), sample];
  return sample;
}

/**
 * A line with gaps where nothing is known.
 * @param {keyof Values} name @param {(value: number) => string} format
 */
function chart(name, format) {
  const peak = Math.max(0, ...samples.map(sample => Number(sample[name])).filter(Number.isFinite));
  const end = samples[samples.length - 1].at;
  /** @type {number[][][]} */
  const runs = [[]];
  for (const { at, [name]: value } of samples) {
    if (value === null) {
      runs.unshift([]);
    } else {
      runs[0].push([100 - 100 * (end - at) / CHART_MS, 100 - 100 * Math.min(1, value / (peak || 1))]);
    }
  }
  const shapes = runs.filter(run => run.length > 1).flatMap(run => [
    set(el("polygon"), { points: `${run[0][0]},100 ${run.join(" ")} ${run[run.length - 1][0]},100` }),
    set(el("polyline"), { points: run.join(" ") }),
  ]);
  return el("div.chart",
    set(el("svg", shapes), { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": true }),
    el("small.axis", el("span", duration(CHART_MS)), peak > 0 && el("span", `peak ${format(peak)}`)));
}

/** @param {number | null} value */
const amount = value => value === null ? "–" : number(value);

/** @param {number | null} ms */
function bound(ms) {
  if (ms === Infinity) {
    return "off the scale";
  }
  return ms === null ? "–" : `≤ ${duration(ms)}`;
}

/** @param {string} title @param {string} value @param {string} remark @param {Node} picture */
const figure = (title, value, remark, picture) =>
  el("div", el("dt", title), el("dd", el("b", value), el("small", remark), picture));

/**
 * Only a leader times commits; the others show how many leases run out.
 * @param {Activity} activity @param {Values} now
 */
function roleFigure({ as_of: { role } }, now) {
  return role === "leader"
    ? figure("Commit latency, p99", bound(now.commit), `disk write ${bound(percentile("journal", 0.99))}`, chart("commit", duration))
    : figure("Expirations per second", amount(now.expiries), "including minimum holds", chart("expiries", number));
}

/** @param {Activity["hot"]} hot */
function showHot({ keys, exact, window_ms: windowMs }) {
  const items = keys.map(({ key, acquires }) =>
    set(el("li.bar", el("span", keyLink(key)), el("span", number(acquires))), { "data-id": key }));
  const none = exact ? "No recent requests." : "No hot keys.";
  render("hot", el("ol", items), keys.length
    ? el("p.note", `Requests in the last ${duration(windowMs)}${exact ? "" : ", estimated"}.`)
    : el("p.quiet", none));
}

/** @param {Activity} activity */
export function showActivity(activity) {
  const now = record(activity);
  const median = now.wait === null ? "no recent grants here" : `median ${bound(percentile("wait", 0.5))}`;
  render("figures",
    figure("Locks held", number(activity.keys), `${count(activity.waiters, "request")} waiting`, chart("keys", number)),
    figure("Grants per second", amount(now.grants), `${amount(rate("acquires"))} requested`, chart("grants", number)),
    figure("Time to grant, p99", bound(now.wait), median, chart("wait", duration)),
    roleFigure(activity, now),
    figure("Locks lost by live holders", number(activity.counters.lost_locks), "since startup; crashes are not counted",
      chart("lost", perSecond => `${number(perSecond)}/s`)));
  showHot(activity.hot);
}
