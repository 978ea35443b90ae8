// The lists of scheduled jobs: the view of all, and the overview's list of those that need a look.
//
// The server sorts the jobs. First come those that need attention, and then those that have recovered from a recent problem.
// Each group is thus a range of one list.

import { scopeLinks, scopeOf } from "./access.js";
import { Feed } from "./api.js";
import { announce, byId, el, field, render, replace, set } from "./dom.js";
import { jobTable } from "./job.js";
import { Search } from "./search.js";
import { count, literal, number } from "./text.js";
import { failure, fragmentOf, pager } from "./widgets.js";

const PAGE = 50;
// The overview keeps room for both groups, so that many failures hide no job that has recovered.
const URGENT_ROWS = 5;
const RECOVERED_ROWS = 3;
// A full page of past runs takes the server some milliseconds, in which it grants no lock.
const LIST_REST_MS = 2000;
const LEVEL_PAST_RUNS = 8;

let hasRecords = false;
let hasPast = false;

// Below that level there are no past runs, and a balancer may pass the request to a node that would refuse the parameter.
const sorted = () => ({ sort: "attention", past: hasPast && 1 });

/**
 * Such a node also counts neither group.
 * @param {Runs} listing
 */
const counted = listing => ({ recovered: 0, unwatched: listing.total, ...listing });

/**
 * Spares a server without jobs the requests for them.
 * @param {Status} status
 */
export function noteJobs({ limits, level }) {
  hasPast = level.active >= LEVEL_PAST_RUNS;
  hasRecords = !!limits.run_records && limits.run_records.used > 0;
  byId("views").hidden = !hasRecords;
}

/** @param {string} prefix @param {string} show */
const addressOf = (prefix, show) => fragmentOf(Object.entries({ view: "jobs", prefix, show }).filter(([, value]) => value));

/**
 * A link to each group, with its size.
 * @param {Required<Runs>} listing @param {string} prefix @param {string} [current]
 */
function groupLinks({ total, attention, recovered, unwatched }, prefix, current) {
  /** @param {string} show @param {string} tone @param {string} label */
  const link = (show, tone, label) =>
    set(el(`a.state.${tone}`, label), { href: addressOf(prefix, show), "aria-current": show === current, "data-id": show });
  const urgent = attention ? `${number(attention)} need${attention === 1 ? "s" : ""} attention` : "None needs attention";
  return [
    link("attention", attention ? "bad" : unwatched < total ? "good" : "", urgent),
    (recovered > 0 || current === "recovered") && link("recovered", "warn", `${number(recovered)} had a recent problem`),
    link("", "", `${total === 1 ? "" : "All "}${count(total, "job")}`),
    unwatched > 0 && el("span.quiet", `${number(unwatched)} not watched`),
  ];
}

// ---- The overview.

/** @type {{scope: string, urgent: Required<Runs> | null, recovered: Job[]}} */
let brief = { scope: "", urgent: null, recovered: [] };

/** @param {string} why */
function failBrief(why) {
  byId("attention-section").hidden = false;
  render("attention", failure(why));
}

/** @type {Feed<Runs>} */
const urgentFeed = new Feed("runs", listing => {
  const urgent = counted(listing);
  brief = { ...brief, urgent, recovered: brief.recovered.slice(0, urgent.recovered) };
  if (urgent.recovered > 0) {
    recoveredFeed.poll({ ...sorted(), prefix: brief.scope, offset: urgent.attention, limit: Math.min(urgent.recovered, RECOVERED_ROWS) });
  } else {
    recoveredFeed.reset();
  }
  showBrief();
}, failBrief);

/** @type {Feed<Runs>} */
const recoveredFeed = new Feed("runs", ({ runs }) => {
  brief.recovered = runs;
  showBrief();
}, failBrief);

function showBrief() {
  const { scope, urgent, recovered } = brief;
  byId("attention-section").hidden = !urgent || urgent.total === 0;
  if (urgent) {
    const first = urgent.runs.slice(0, urgent.attention);
    const jobs = [...first, ...recovered.filter(job => !first.some(({ key }) => key === job.key))];
    const more = urgent.attention + urgent.recovered - jobs.length;
    render("attention-groups", scope && el("span.quiet", "under ", literal(scope)), groupLinks(urgent, scope));
    render("attention", jobTable("Jobs with problems", jobs, urgent.as_of),
      more > 0 && el("p.note", set(el("a", `${count(more, "more job")} with problems`), { href: addressOf(scope, "") })));
  }
}

/** @param {string | undefined} scope the prefix that the caller may list, if any */
export function pollBrief(scope) {
  if (!hasRecords || scope !== brief.scope) {
    resetBrief();
    brief = { scope: scope || "", urgent: null, recovered: [] };
    showBrief();
  }
  if (hasRecords && scope !== undefined) {
    urgentFeed.poll({ ...sorted(), prefix: scope, limit: URGENT_ROWS });
  }
}

export const resetBrief = () => [urgentFeed, recoveredFeed].forEach(feed => feed.reset());

// ---- The view of all jobs.

/** @type {Search<Runs>} */
const list = new Search({
  form: "job-search", region: "job-results", route: "runs", submit, fail: why => render("job-list", failure(why)),
  show: (listing, exact) => showJobs(listing && counted(listing), exact),
});

let search = { prefix: "", show: "" };
// Where each page up to the present one begins in its group. The server cuts a page short if it is large.
let offsets = [0];
// Where the group began in the last answer.
let groupStart = 0;
let announced = true;

/** @param {Required<Runs>} listing @returns {number[]} where the group that is shown begins and ends */
function rangeOf({ total, attention, recovered }) {
  if (search.show === "recovered") {
    return [attention, attention + recovered];
  }
  return [0, search.show === "attention" ? attention : total];
}

/** @param {Runs | null} listing */
function nothingFound(listing) {
  if (!listing) {
    return search.prefix ? "You lack the permission to list this prefix." : "Select one of your keys.";
  }
  if (listing.total > 0) {
    return offsets.length > 1 ? "No more jobs." : "No job is in this group.";
  }
  return search.prefix ? "No job has this prefix." : "No job has run yet. A job appears here with its first scheduled run.";
}

/** @param {Required<Runs> | null} listing @param {OneLock | null} exact */
function showJobs(listing, exact) {
  const [start, end] = listing ? rangeOf(listing) : [0, 0];
  if (start !== groupStart) {
    groupStart = start;
    poll();
    return;
  }
  const offset = offsets[offsets.length - 1];
  const listed = listing ? listing.runs.slice(0, Math.max(0, end - start - offset)) : [];
  const found = exact && exact.run && !search.show ? [{ ...exact.run, key: exact.key }] : [];
  const jobs = [...offset === 0 ? found : [], ...listed.filter(job => !found.some(({ key }) => key === job.key))];
  const answer = listing || exact;
  const known = [...offsets, offset + listed.length];
  render("job-groups", listing !== null && listing.total > 0 && groupLinks(listing, search.prefix, search.show));
  render("job-list", (answer && jobTable("Jobs", jobs, answer.as_of)) || el("p.quiet", nothingFound(listing)));
  render("job-pages", pager("Job list pages", { page: offsets.length - 1, more: start + offset + listed.length < end }, page => {
    offsets = known.slice(0, page + 1);
    byId("jobs-title").scrollIntoView();
    byId("jobs-title").focus();
    poll();
  }));
  if (!announced) {
    announce("jobs-found", `${count(Math.max(end - start, jobs.length), "job")} found.`, "spoken");
    announced = true;
  }
}

function poll() {
  const prefix = search.prefix || scopeOf("") || "";
  byId("job-scopes").hidden = scopeOf("") === "";
  render("job-scopes", "You may see:", scopeLinks({ view: "jobs" }));
  list.poll({ ...sorted(), prefix, limit: PAGE, offset: groupStart + offsets[offsets.length - 1] }, search.prefix, LIST_REST_MS);
}

/**
 * Makes that the search, and the place to come back to.
 * @param {typeof search} wanted
 */
function choose(wanted) {
  if (wanted.prefix !== search.prefix || wanted.show !== search.show) {
    search = wanted;
    offsets = [0];
    announced = false;
    replace("job-pages");
  }
  replace("back-label", "All jobs");
  set(byId("back"), { href: addressOf(search.prefix, search.show) });
}

function submit() {
  choose({ prefix: field("job-prefix").value, show: "" });
  history.replaceState(null, "", addressOf(search.prefix, ""));
  poll();
}

/** @type {import("./main.js").View} */
export const jobsView = {
  id: "jobs",
  open(place) {
    const show = place.get("show");
    field("job-prefix").value = place.get("prefix") || "";
    choose({ prefix: field("job-prefix").value, show: show === "attention" || show === "recovered" ? show : "" });
    return "Jobs";
  },
  poll,
  reset: () => list.reset(),
};
