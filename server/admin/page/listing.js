// The lists of the overview: the longest queues, and the search over all locks, idle pools and reservations.

import { scopeOf } from "./access.js";
import { Feed } from "./api.js";
import { announce, byId, el, field, render, replace, set } from "./dom.js";
import { pollBrief, resetBrief } from "./jobs.js";
import { releaseButton } from "./release.js";
import { RESERVATION_COLUMNS, reservationCells } from "./reservations.js";
import { Search } from "./search.js";
import { count, literal, number, span } from "./text.js";
import { asOf, client, failure, fragmentOf, keyLink, leaseLeft, pager, slotsPhrase, table, valueOf } from "./widgets.js";

const QUEUES = 5;
const PAGE = 20;
const RESERVATIONS = 10;
const VALUE_CHARACTERS = 60;
// A listing of queues has to look at each of them. It is repeated so seldom that this many a second are looked at.
const SEARCHED_PER_S = 50000;

/** @type {Feed<Listing>} */
const queues = new Feed("locks", showQueues, why => render("queues", failure(why)));
/** @type {Search<Listing>} */
const locks = new Search({
  form: "search", region: "results", route: "locks", submit, show: showResults, fail: why => render("locks", failure(why)),
});
/** @type {Feed<Reservations>} */
const reservations = new Feed("reservations", showReservations, why => render("reservations", failure(why)));

let search = { prefix: "", show: "" };
// `after` of each page up to the present one.
let cursors = [""];
let reservationsPage = 0;
let size = { keys: 0, waiters: 0 };
let announced = true;

/** @param {Listed} lock @param {AsOf} now */
function cellsOf({ key, holder, holders, waiters }, now) {
  return [
    keyLink(key),
    holder === null ? el("span.state.bad", "Reserved") : [
      ...client(holder), holder.slots !== null && el("small", holder.items ? "with " : "in ", slotsPhrase(holder)),
      valueOf(holder, VALUE_CHARACTERS), holders > 1 && el("small", `and ${count(holders - 1, "other")}`)],
    waiters ? el("span.state.warn", number(waiters)) : el("span.quiet", "0"),
    holder !== null && span(holder.held_ms, now),
  ];
}

/**
 * The keys of a page, with or without a holder.
 * @param {Listing} listing @param {boolean} isByWaiters
 */
const keysOf = (listing, isByWaiters) => [...listing.unheld, ...listing.locks].sort((a, b) => isByWaiters ? b.waiters - a.waiters : 0);

/** @param {Listing} listing */
function showQueues(listing) {
  const columns = { Key: "lead", "Held by": "", Waiters: "count", "Held for": "time", Action: "action" };
  const now = listing.as_of;
  const rows = keysOf(listing, true)
    .map(lock => ({ id: lock.key, cells: [...cellsOf(lock, now), lock.holder !== null && releaseButton(lock, lock.holder, now)] }));
  const scope = scopeOf(search.prefix);
  render("queues", table("Longest queues", columns, rows) || el("p.quiet", "No clients are waiting for a lock."),
    rows.length > 0 && el("p.note", "A queue can be normal: in an election, the candidates wait for as long as the leader holds the key."),
    !!scope && el("p.note", "Keys that start with ", literal(scope), "."),
    listing.next !== null && el("p.note", "More locks have waiters. Use the search below."));
}

function nothingFound() {
  if (cursors.length > 1) {
    return el("p.quiet", "No more locks.");
  }
  const text = search.show ? "No clients are waiting for a lock" : "No locks are held";
  if (!search.prefix && scopeOf("")) {
    return el("p.quiet", `${text} under `, literal(scopeOf("") || ""), ".");
  }
  return el("p.quiet", search.prefix ? [`${text} with this prefix. See the history of the exact key `, keyLink(search.prefix)] : text, ".");
}

/** @param {IdlePools} idle */
function idlePools({ pools, total }) {
  const rows = pools.map(pool => ({ id: pool.key, cells: [keyLink(pool.key), number(pool.size), number(pool.reserved)] }));
  return [table("Idle pools", { "Idle pool": "lead", Items: "count", Reserved: "time.last" }, rows),
    total > rows.length && el("p.note", `These are the first ${rows.length} of ${number(total)}. Type a longer prefix.`)];
}

/** @param {Listed[]} listed @param {AsOf} now */
function lockTable(listed, now) {
  const columns = { Key: "lead", "Held by": "", Waiters: "count", "Held for": "time", "Lease left": "time.last" };
  const rows = listed.map(lock => ({ id: lock.key, cells: [...cellsOf(lock, now), lock.holder !== null && leaseLeft(lock.holder)] }));
  return table("Locks", columns, rows);
}

/** @param {Listing | null} listing @param {OneLock | null} exact */
function showResults(listing, exact) {
  const fits = exact !== null && exact.waiters + (search.show ? 0 : exact.holders) > 0;
  const first = exact !== null && fits && cursors.length === 1 ? [{ ...exact, holder: exact.holding[0] || null }] : [];
  const others = listing ? keysOf(listing, search.show === "queues").filter(lock => !exact || lock.key !== exact.key) : [];
  const hasLink = exact !== null && !fits && (!listing || others.length > 0);
  render("exact", exact !== null && hasLink && el("p.quiet", "The exact key ", keyLink(exact.key),
    exact.holders ? " has no waiters." : " is not held."));
  if (listing) {
    showLocks(listing, [...first, ...others]);
    return;
  }
  pollReservations(0);
  render("locks", exact !== null && lockTable(first, exact.as_of),
    el("p.quiet", search.prefix ? "You lack the permission to list this prefix." : "Select one of your keys."));
  render("locks-pages");
  render("idle-pools");
}

/** @param {Listing} listing @param {Listed[]} rows */
function showLocks(listing, rows) {
  size = listing;
  pollReservations(listing.reserved);
  const idle = listing.idle_pools || { pools: [], total: 0 };
  const more = listing.next !== null;
  const known = [...cursors, listing.next || ""];
  render("locks", lockTable(rows, listing.as_of) || nothingFound(), el("p.note", asOf(listing.as_of)));
  render("idle-pools", idlePools(idle));
  render("locks-pages", pager("Lock list pages", { page: cursors.length - 1, more }, page => turn(known.slice(0, page + 1))));
  if (!announced) {
    const pools = idle.total ? ` and ${count(idle.total, "idle pool")}` : "";
    announce("found", `${more ? "More than " : ""}${count(rows.length, "lock")}${pools} found.`, "spoken");
    announced = true;
  }
}

/** @param {Reservations} listing */
function showReservations(listing) {
  const rows = listing.reservations
    .map(row => ({ id: `${row.slot} ${row.key}`, cells: [keyLink(row.key), ...reservationCells(row.key, row)] }));
  const place = { page: reservationsPage, more: (reservationsPage + 1) * RESERVATIONS < listing.total };
  render("reservations", table("Reservations", { Key: "lead", ...RESERVATION_COLUMNS }, rows), pager("Reservation pages", place, page => {
    reservationsPage = page;
    pollReservations(listing.total);
  }));
}

const listedPrefix = () => search.prefix || scopeOf("") || "";

/** @param {number} total how many the listed prefix had last */
function pollReservations(total) {
  if (total === 0) {
    reservations.reset();
    render("reservations");
    return;
  }
  reservationsPage = Math.min(reservationsPage, Math.ceil(total / RESERVATIONS) - 1);
  reservations.poll({ prefix: listedPrefix(), limit: RESERVATIONS, offset: reservationsPage * RESERVATIONS });
}

/** @param {number} searched how many keys the server may have to look at */
const restMs = searched => 1000 * Math.floor(searched / SEARCHED_PER_S);

function pollLocks() {
  const { show } = search;
  const prefix = listedPrefix();
  const after = cursors[cursors.length - 1];
  const query = { prefix, waiting: show === "waiting", sort: show === "queues" && "waiters", limit: PAGE, after };
  locks.poll(query, search.prefix, show ? restMs(size.waiters) : 0);
}

function pollQueues() {
  const prefix = scopeOf(search.prefix);
  if (prefix === undefined) {
    queues.reset();
    render("queues", el("p.quiet", "You may see only single keys, which are listed below."));
  } else {
    queues.poll({ prefix, sort: "waiters", limit: QUEUES }, restMs(size.waiters));
  }
}

/** @param {string[]} wanted */
function turn(wanted) {
  cursors = wanted;
  pollLocks();
}

/** Makes what the form says the search, and the place to come back to. Returns its fragment. */
function readForm() {
  const wanted = { prefix: field("prefix").value, show: field("show").value };
  if (wanted.prefix !== search.prefix || wanted.show !== search.show) {
    search = wanted;
    cursors = [""];
    reservationsPage = 0;
    announced = false;
    replace("locks-pages");
  }
  const href = fragmentOf(Object.entries(search).filter(([, value]) => value));
  replace("back-label", "All locks");
  set(byId("back"), { href });
  return href;
}

function submit() {
  history.replaceState(null, "", readForm());
  pollLocks();
}

byId("show").addEventListener("change", () => locks.submit());

/** @type {import("./main.js").View} */
export const overview = {
  id: "overview",
  open(place) {
    const show = place.get("show");
    field("prefix").value = place.get("prefix") || "";
    field("show").value = show === "waiting" || show === "queues" ? show : "";
    readForm();
    return "";
  },
  poll() {
    pollBrief(scopeOf(search.prefix));
    pollQueues();
    pollLocks();
  },
  reset() {
    [queues, locks, reservations].forEach(feed => feed.reset());
    resetBrief();
  },
};
