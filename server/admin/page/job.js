// A scheduled job: its line in a list of jobs, and its runs in the view of its key.

import { byId, el, render } from "./dom.js";
import { icon, legend, plot, strip } from "./strip.js";
import { date, duration, foreign, minute, number } from "./text.js";
import { client, keyLink, table } from "./widgets.js";

/** @typedef {import("./strip.js").Mark} Mark */

const TONES = { running: "busy", succeeded: "good", failed: "bad", lost: "warn", missed: "warn", started: "", overdue: "bad" };
/** Why a job is not watched: in a few words, and in full. */
const UNWATCHED = {
  level: ["cluster below level 8", "The cluster is below feature level 8, so it keeps no past runs either. Run loquet cluster raise."],
  never: ["overdue-after is never", "Its overdue-after is “never”."],
  shedlock: ["ShedLock has no schedule", "ShedLock tells Loquet neither the schedule nor the result."],
  no_schedule: ["schedule not known yet",
    "Its latest run began before the feature level was raised, before a restore, or on an old client."],
};
const LOST = "“Lost” means that the job no longer held its lock, and has reported no exit code. " +
  "Its host may have crashed, or be cut off and still running the job.";
const MISSED = "“Missed” stands for every due time from then until the next run.";

/** @param {string} word */
const capital = word => word[0].toUpperCase() + word.slice(1);

/** @param {keyof typeof TONES} state */
const badge = (state, label = capital(state)) => el(`span.state.${TONES[state]}`, label);

/** @param {Run} run @returns {Mark[]} its attempts and gaps, newest first */
const rowsOf = run => [{ ...run, count: 1, first_ms: run.launched_ms }, ...run.past || []];

/** @param {Run} run @param {AsOf} now @returns {Mark[]} oldest first, and last the run that is overdue */
function marksOf(run, now) {
  const marks = rowsOf(run).reverse();
  // A job that hangs for over a day is overdue even before its next run is due.
  if (run.overdue && run.next_ms && run.next_ms <= now.wall_ms) {
    marks.push({ state: "overdue", count: 1, first_ms: run.next_ms, launched_ms: run.next_ms });
  }
  return marks;
}

/** @param {{exit?: number, name?: string | null}} row */
function outcomeOf({ exit, name }) {
  const host = (name || "").replace(/^\S+ /, "");
  return [!!exit && `exit code ${exit} `, host && ["on ", foreign(host)]].flat();
}

/**
 * Without seconds beyond a minute, so that a list of jobs does not flicker.
 * @param {number} ms
 */
const roughly = ms => duration(ms < 60000 ? ms : ms - ms % 60000);

/** @param {Run} run @param {AsOf} now */
const runningFor = (run, now) => run.started_ms ? `for ${roughly(Math.max(0, now.wall_ms - run.started_ms))} ` : "";

/** @param {Run} run @param {AsOf} now */
function stateOf(run, now) {
  if (run.overdue && run.state === "succeeded") {
    return [badge("overdue"), el("small", "no host has started it")];
  }
  return [
    run.overdue ? badge("overdue", `${capital(run.state)}, overdue`) : badge(run.state),
    run.state !== "succeeded" && el("small", run.state === "running" && runningFor(run, now), outcomeOf(run)),
    // Nothing else in its line would show that such a job has stopped.
    !run.next_ms && el("small", `due ${minute(run.launched_ms)}`),
  ];
}

/** @param {Run} run @param {AsOf} now */
function nextOf({ next_ms: nextMs, unwatched, overdue }, now) {
  if (!nextMs) {
    return [el("span.quiet", "not watched"), el("small", UNWATCHED[unwatched || "level"][0])];
  }
  const distance = roughly(Math.abs(nextMs - now.wall_ms));
  return [minute(nextMs), el("small", nextMs > now.wall_ms ? `in ${distance}` : `${distance} ago${overdue ? "" : ", not yet overdue"}`)];
}

/** @param {Run} run */
function problemOf(run) {
  /** @param {Mark["state"]} state @param {string} what @param {number} dueMs */
  const problem = (state, what, dueMs) => [el("span.problem", icon(state), what), el("small", minute(dueMs))];
  if (run.overdue && run.next_ms) {
    return run.state === "running" ? problem("overdue", "Has not ended", run.launched_ms) : problem("overdue", "Not started", run.next_ms);
  }
  const row = rowsOf(run).find(({ state }) => state === "failed" || state === "lost" || state === "missed");
  if (!row) {
    return [el("span.quiet", !run.past || run.unwatched === "level" || run.state === "started" ? "not recorded" : "none")];
  }
  return problem(row.state, `${capital(row.state)}${row.exit ? `, exit code ${row.exit}` : ""}`, row.launched_ms);
}

/**
 * Nothing without jobs.
 * @param {string} label @param {Job[]} jobs @param {AsOf} now
 */
export function jobTable(label, jobs, now) {
  const columns = { Job: "lead.job", State: "verdict", "Next due": "due", "Last problem": "mishap", "Past runs, newest last": "runs" };
  const rows = jobs.map(job =>
    ({ id: job.key, cells: [keyLink(job.key), stateOf(job, now), nextOf(job, now), problemOf(job), strip(marksOf(job, now))] }));
  const zone = el("p", `Times are in ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`);
  return jobs.length > 0 && [table(label, columns, rows), el("div.bar.note", zone, legend(jobs.flatMap(job => marksOf(job, now))))];
}

/** @param {Run} run @param {AsOf} now */
function adviceFor(run, now) {
  if (!run.next_ms) {
    return el("p.quiet", `This job is not watched, so it is never overdue. ${UNWATCHED[run.unwatched || "level"][1]}`);
  }
  if (run.overdue && run.state === "running") {
    return el("p.bad", el("b", "This job may be hung."), ` It has been running ${runningFor(run, now)}`, outcomeOf(run),
      ", and no later run can start until it ends.");
  }
  return !!run.overdue && el("p.bad", el("b", `No host has started the run that was due ${minute(run.next_ms)}.`),
    " Check that cron or its scheduler still calls the job, and that its option ", el("code", "--at"), " matches that schedule. ",
    "Before you start a missed run by hand, check whether its work was done. ",
    "If the job is retired, run ", el("code", "loquet forget"), ".");
}

/** @param {Mark} row @param {number} at */
function runRow(row, at) {
  const isOne = row.count === 1;
  const due = isOne ? date(row.launched_ms) : [minute(row.first_ms), el("small", `to ${minute(row.launched_ms)}`)];
  const details = [!!row.started_ms && date(row.started_ms), row.duration_ms !== undefined && duration(row.duration_ms),
    row.exit !== undefined && String(row.exit), !!row.name && client({ ...row, name: row.name, node: null })];
  return {
    id: `${row.launched_ms} ${at}`,
    cells: [[icon(row.state, row.count), " ", badge(row.state, isOne ? undefined : `${number(row.count)} ${row.state}`)],
      [isOne && row.state === "missed" && "from ", ...due], ...isOne ? details : []],
  };
}

/** @param {Run} run @param {AsOf} now */
function factsOf(run, now) {
  const never = run.state === "started" ? "not reported" : "none";
  const facts = {
    State: [...stateOf(run, now), run.attempts > 1 && el("small", `attempt ${number(run.attempts)}`)],
    "Next due": nextOf(run, now),
    "Last success": run.success_ms === null ? el("span.quiet", never) : minute(run.success_ms),
    "Last problem": problemOf(run),
  };
  return el("dl.facts", Object.entries(facts).map(([title, fact]) => el("div", el("dt", title), el("dd", fact))));
}

/** @param {OneLock | null} lock */
export function showJob(lock) {
  byId("run-section").hidden = !lock || !lock.run;
  if (!lock || !lock.run) {
    ["job-advice", "run"].forEach(id => render(id));
    return;
  }
  const { run, as_of: now } = lock;
  const rows = rowsOf(run);
  const columns = { Run: "lead.badges", Due: "due", Started: "due", Took: "time", "Exit code": "time", Host: "" };
  const picture = plot(marksOf(run, now));
  /** @param {string} state */
  const has = state => rows.some(row => row.state === state);
  render("job-advice", adviceFor(run, now));
  render("run", factsOf(run, now), picture && [el("h3", "Durations, without any time in which all servers were down"), picture],
    table("Runs", columns, rows.map(runRow)),
    has("lost") && el("p.note", LOST), has("missed") && el("p.note", MISSED));
}
