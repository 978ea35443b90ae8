// The latest runs of scheduled jobs: the overview's list, and the run of one key.

import { mayList } from "./access.js";
import { Feed } from "./api.js";
import { byId, el, render } from "./dom.js";
import { date, duration, foreign, number } from "./text.js";
import { client, failure, keyLink, pager, table } from "./widgets.js";

const PAGE = 20;
const COLUMNS = { State: "time", Launched: "time", Host: "", Attempts: "count", "Last success": "time" };
const TONES = { running: "", succeeded: "good", failed: "bad", lost: "bad", started: "" };

/** @type {Feed<Runs>} */
const feed = new Feed("runs", showRuns, why => show(failure(why)));

let hasRecords = false;
let listed = "";
// `after` of each page up to the present one.
let cursors = [""];

/** @param {Run} run */
function lastSuccess(run) {
  if (run.state === "started") {
    return "not reported";
  }
  return run.success_ms === null ? "none" : date(run.success_ms);
}

/** @param {Run} run */
const cellsOf = run => [
  [el(`span.state.${TONES[run.state]}`, run.state[0].toUpperCase(), run.state.slice(1)),
    !!run.exit && el("small", `exit code ${run.exit}`), run.duration_ms !== undefined && el("small", `after ${duration(run.duration_ms)}`)],
  date(run.launched_ms), client({ ...run, node: null }), number(run.attempts), lastSuccess(run),
];

/** @param {import("./dom.js").Content[]} content without any, the list is hidden */
function show(...content) {
  byId("runs-section").hidden = content.length === 0;
  render("runs", ...content);
}

/** @param {Runs} listing */
function showRuns({ runs, next, total }) {
  if (total === 0) {
    show();
    return;
  }
  const rows = runs.map(run => ({ id: run.key, cells: [keyLink(run.key), ...cellsOf(run)] }));
  const known = [...cursors, next || ""];
  show(table("Latest runs", { Key: "lead", ...COLUMNS }, rows) || el("p.quiet", "No more runs."),
    !!listed && el("p.note", "Keys that start with ", el("code", foreign(listed)), "."),
    pager("Run list pages", { page: cursors.length - 1, more: next !== null }, page => {
      cursors = known.slice(0, page + 1);
      pollRuns(listed);
    }));
}

/**
 * Spares a server without records the requests for them.
 * @param {Status} status
 */
export function noteRuns({ limits }) {
  hasRecords = !!limits.run_records && limits.run_records.used > 0;
}

/** @param {string} prefix */
export function pollRuns(prefix) {
  if (prefix !== listed) {
    listed = prefix;
    cursors = [""];
  }
  if (hasRecords && mayList(prefix)) {
    feed.poll({ prefix, limit: PAGE, after: cursors[cursors.length - 1] });
  } else {
    feed.reset();
    show();
  }
}

export const resetRuns = () => feed.reset();

/** @param {Run | null} run */
export function showRun(run) {
  byId("run-section").hidden = !run;
  render("run", !!run && table("Latest run", COLUMNS, [{ id: "run", cells: cellsOf(run) }]));
}
