// The latest runs of scheduled jobs: the overview's count and list, and the run of one key.

import { mayList } from "./access.js";
import { Feed } from "./api.js";
import { byId, el, field, render } from "./dom.js";
import { count, date, duration, literal, number } from "./text.js";
import { button, client, failure, keyLink, pager, table } from "./widgets.js";

const PAGE = 20;
const NAMED = 3;
const COLUMNS = { State: "time", Launched: "date", Host: "", Attempts: "count", "Last success": "date" };
const TONES = { running: "", succeeded: "good", failed: "bad", lost: "bad", started: "" };
const LOST = "“Lost” means that the job no longer holds its lock, and has reported no exit code. " +
  "It may have crashed, or be cut off and still running.";

/** @type {Feed<Runs>} */
const feed = new Feed("runs", showRuns, why => show(failure(why)));
/**
 * Unlike the list, this does not follow the search.
 * @type {Feed<Runs>}
 */
const attentionFeed = new Feed("runs", showAttention, why => render("attention", failure(why)));

let hasRecords = false;
let listed = "";
let counted = "";
let page = 0;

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

/** @param {Run[]} runs */
const explainLost = runs => runs.some(run => run.state === "lost") && el("p.note", LOST);

/** Widens the search to all that was counted, and goes to the first page of runs. */
function goToList() {
  page = 0;
  field("prefix").value = counted;
  byId("search").dispatchEvent(new Event("submit", { cancelable: true }));
  byId("runs-section").hidden = false;
  byId("runs-title").focus();
  byId("runs-section").scrollIntoView();
}

/** @param {Runs} listing */
function showAttention({ runs, attention }) {
  const named = runs.slice(0, attention).flatMap((run, at) => [at ? ", " : ": ", keyLink(run.key), ` (${run.state})`]);
  const text = el("span", el("b", `${count(attention, "run")} need${attention === 1 ? "s" : ""} attention`),
    !!counted && [" under ", literal(counted)], named, attention > NAMED && `, and ${number(attention - NAMED)} more`);
  render("attention", attention > 0 && el("p.bad.bar", text, button("Show runs", goToList)));
}

/** @param {Runs} listing */
function showRuns({ runs, total }) {
  if (total === 0) {
    show();
    return;
  }
  const rows = runs.map(run => ({ id: run.key, cells: [keyLink(run.key), ...cellsOf(run)] }));
  show(explainLost(runs), table("Latest runs", { Key: "lead", ...COLUMNS }, rows) || el("p.quiet", "No more runs."),
    !!listed && el("p.note", "Keys that start with ", literal(listed), "."),
    pager("Run list pages", { page, more: (page + 1) * PAGE < total }, wanted => {
      page = wanted;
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
    page = 0;
  }
  if (hasRecords && mayList(prefix)) {
    feed.poll({ prefix, sort: "attention", limit: PAGE, offset: page * PAGE });
  } else {
    feed.reset();
    show();
  }
}

/** @param {string | undefined} scope the prefix that the caller may list, if any */
export function pollAttention(scope) {
  if (hasRecords && scope !== undefined) {
    counted = scope;
    attentionFeed.poll({ prefix: scope, sort: "attention", limit: NAMED });
  } else {
    attentionFeed.reset();
    render("attention");
  }
}

export const resetRuns = () => [feed, attentionFeed].forEach(each => each.reset());

/** @param {Run | null} run */
export function showRun(run) {
  byId("run-section").hidden = !run;
  render("run", !!run && [explainLost([run]), table("Latest run", COLUMNS, [{ id: "run", cells: cellsOf(run) }])]);
}
