// Chooses the view by the address's fragment, and keeps it fresh.
//
// A round asks for the status and, only if that came, for what the view shows. The next one begins a second later, unless
// the page is hidden or paused. So a node in trouble gets one request at a time.

import { showAccess } from "./access.js";
import { showActivity } from "./activity.js";
import { Feed, complaint, get } from "./api.js";
import { byId, render, replace, set, thaw } from "./dom.js";
import { nameTab, showDenial, showHealth, showPause, showSilence } from "./health.js";
import { jobsView, noteJobs } from "./jobs.js";
import { showLimits } from "./limits.js";
import { overview } from "./listing.js";
import { lockView } from "./lock.js";
import { showLeaders, showNodes } from "./nodes.js";
import { showUpkeep } from "./upkeep.js";
import { failure, placeOf } from "./widgets.js";

/**
 * @typedef {object} View
 * @property {string} id of its element
 * @property {(place: URLSearchParams) => string} open returns what to call it in the tab's title
 * @property {() => void} poll
 * @property {() => void} reset drops what is under way; the next poll asks for everything
 */

const ROUND_MS = 1000;
const STATUS_PATIENCE_MS = 4000;

/** @type {Feed<Activity>} */
const activity = new Feed("activity", answer => {
  showActivity(answer);
  showLeaders(answer);
}, why => render("hot", failure(why)));

let view = overview;
let paused = false;
// Until the first status, it is unknown what the caller may ask for.
let hasStatus = false;

/** @type {Map<View, {fragment: string, scrollY: number, focus: Element | null}>} where the reader left each view */
const bookmarks = new Map();

const isWatched = () => !paused && !document.hidden;
const focusTitle = () => byId(`${view.id}-title`).focus();

/** @param {import("./api.js").Answer} answer */
function takeStatus(answer) {
  if (answer.status === 403) {
    showDenial(complaint(answer));
    return;
  }
  if (answer.status !== 200 || !answer.body) {
    showSilence(answer.status ? complaint(answer) : "");
    return;
  }
  hasStatus = true;
  showAccess(answer.body);
  showHealth(answer.body);
  showUpkeep(answer.body);
  showNodes(answer.body);
  showLimits(answer.body);
  noteJobs(answer.body);
  activity.poll({});
  view.poll();
}

async function round() {
  const answer = isWatched() && await get("status", STATUS_PATIENCE_MS);
  setTimeout(round, ROUND_MS);
  if (answer && isWatched()) {
    takeStatus(answer);
  }
}

function openView() {
  const place = placeOf(location.hash);
  view.reset();
  byId(view.id).hidden = true;
  view = place.get("key") ? lockView : place.get("view") === "jobs" ? jobsView : overview;
  [overview, jobsView].forEach(each => set(byId(`to-${each.id}`), { "aria-current": each === view }));
  nameTab({ subject: view.open(place) });
  byId(view.id).hidden = false;
}

/** Returns to where the reader was, if the view still shows the same. The view of a key always starts anew. */
function resume() {
  const mark = bookmarks.get(view);
  const isSame = mark !== undefined && view !== lockView && mark.fragment === location.hash;
  focusTitle();
  if (isSame && mark.focus instanceof HTMLElement && byId(view.id).contains(mark.focus)) {
    mark.focus.focus();
  }
  scrollTo(0, isSame ? mark.scrollY : 0);
}

// A browser would scroll before the view is back, while the page is still too short.
history.scrollRestoration = "manual";
// Unlike hashchange, this comes before a link to "#" has scrolled to the top.
addEventListener("popstate", () => bookmarks.set(view, { fragment: "", scrollY, focus: document.activeElement }));
addEventListener("hashchange", ({ oldURL }) => {
  Object.assign(bookmarks.get(view) || {}, { fragment: new URL(oldURL).hash });
  thaw();
  openView();
  if (hasStatus) {
    view.poll();
  }
  resume();
});
addEventListener("input", thaw);
addEventListener("click", ({ target }) => target instanceof Element && target.closest("main button") && thaw(), true);
byId("pause").addEventListener("click", () => {
  paused = !paused;
  replace("pause", paused ? "Resume" : "Pause");
  if (paused) {
    showPause();
  }
});
byId("action").addEventListener("outcome", () => {
  view.reset();
  view.poll();
});
// The button that opened the dialog may be gone with its grant.
byId("action").addEventListener("close", () => byId(view.id).contains(document.activeElement) || focusTitle());

openView();
round();
