// One key: its reservations, its runs, its pool, its holders, its queue and its history.

import { maySee } from "./access.js";
import { Feed } from "./api.js";
import { byId, el, field, render, replace } from "./dom.js";
import { historyOf } from "./history.js";
import { showJob } from "./job.js";
import { POOL_PAGE, openPool, resetPool, showPool } from "./pool.js";
import { releaseButton } from "./release.js";
import { RESERVATION_COLUMNS, reservationCells, reserveButton } from "./reservations.js";
import { count, duration, foreign, literal, number, span } from "./text.js";
import { asOf, client, failure, hasSlot, leaseLeft, pager, slotsOf, table, valueOf } from "./widgets.js";

const PAGE = 20;
const HISTORY_REST_MS = 2000;
// From server/admin/openapi.yaml.
const MAX_OFFSET = 20000;
const MAX_EVENTS = 250;
const READER_LIMIT = 65535;
// From client/limits.toml.
const FIRST_LEASE_MS = 60000;

/** @type {Feed<OneLock>} */
const lockFeed = new Feed("lock", showLock, why => ["holders", "queue"].forEach(id => render(id, failure(why))));
/**
 * An answer has one offset for both lists. This is for a queue on another page than the holders.
 * @type {Feed<OneLock>}
 */
const queueFeed = new Feed("lock", showQueue, why => render("queue", failure(why)));
/** @type {Feed<LockHistory>} */
const historyFeed = new Feed("history", past => render("history", historyOf(past)), why => render("history", failure(why)));

let key = "";
let pages = { holders: 0, queue: 0 };

/** @param {number | null} limit @param {boolean} isPool */
function kindOf(limit, isPool) {
  if (isPool) {
    return `a pool of ${count(limit || 0, "slot")}`;
  }
  if (limit === READER_LIMIT) {
    return "a shared lock";
  }
  return limit === 1 ? "an exclusive lock" : `a semaphore with limit ${limit}`;
}

/** @param {"holders" | "queue"} list @param {number} length */
function showPager(list, length) {
  const end = (pages[list] + 1) * PAGE;
  render(`${list}-pages`, pager(`Pages of the ${list}`, { page: pages[list], more: end < length && end <= MAX_OFFSET }, page => {
    pages[list] = page;
    poll();
  }));
}

/** @param {OneLock} lock */
function showHolders(lock) {
  const hasSlots = lock.holding.some(hasSlot);
  const columns = {
    ...hasSlots && (lock.holding.some(holder => holder.items) ? { Items: "" } : { Slot: "count" }),
    Holder: "lead", Token: "", "Held for": "time", "Lease left": "time", Renewed: "time", Action: "action",
  };
  const rows = lock.holding.map(holder => {
    const without = holder.held_ms === null ? "unknown" : "never";
    const renewed = holder.renewed_ago_ms === null ? without : `${span(holder.renewed_ago_ms, lock.as_of)} ago`;
    const left = [leaseLeft(holder), holder.lease_ms !== null && el("small", `of ${duration(holder.lease_ms)}`)];
    const slot = hasSlots ? [hasSlot(holder) ? slotsOf(holder) : el("span.quiet", "none")] : [];
    return {
      id: holder.token,
      cells: [...slot, [...client(holder), valueOf(holder)], el("code", holder.token), span(holder.held_ms, lock.as_of), left, renewed,
        releaseButton(lock, holder, lock.as_of)],
    };
  });
  render("holders", table("Holders", columns, rows) || el("p.quiet", lock.holders ? "No holders on this page." : "No holders."));
  showPager("holders", lock.holders);
}

/** @param {OneLock} lock */
function showQueue(lock) {
  const columns = { Position: "count", Client: "lead", Requested: "", Waited: "time", "Times out within": "time.last" };
  const rows = lock.queue.map(waiter => ({
    id: String(waiter.position),
    cells: [number(waiter.position), [...client(waiter), valueOf(waiter)],
      [waiter.count > 1 && `${waiter.count} slots of `, kindOf(waiter.limit, waiter.wants_slot),
        el("small", `first lease of ${duration(waiter.lease_ms)}`)],
      span(waiter.waited_ms, lock.as_of), duration(waiter.wait_left_ms)],
  }));
  render("queue", table("Queue", columns, rows) || el("p.quiet", lock.waiters ? "No waiters on this page." : "No waiters."),
    lock.queue.some(waiter => waiter.lease_ms === FIRST_LEASE_MS) &&
      el("p.note", "A client that wants a lease above 255 s first asks for 1 min, and extends it once granted."));
  showPager("queue", lock.waiters);
}

/**
 * Those of items are listed here only if the pool's table cannot show them all at once.
 * @param {OneLock} lock
 */
function showReservations({ reservations, reserved, pool, holders, waiters, run }) {
  const isWhole = reservations.some(({ item }) => item === null);
  const rows = reservations.filter(({ item }) => item === null || (pool !== null && pool.size > POOL_PAGE))
    .map(reservation => ({ id: String(reservation.slot), cells: reservationCells(key, reservation) }));
  byId("reserved-section").hidden = rows.length === 0;
  render("reserved", table("Reservations", RESERVATION_COLUMNS, rows),
    reserved > reservations.length && el("p.note", `These are the first ${reservations.length} of ${number(reserved)}.`));
  render("reserve-key", !isWhole && reserveButton({ key, item: null, isUnused: !(holders || waiters || pool || run) }));
}

/** @param {OneLock} lock */
function showLock(lock) {
  const kind = lock.pool && lock.pool.held > 0 ? kindOf(lock.pool.size, true) : kindOf(lock.limit, false);
  const unheld = lock.reserved + lock.waiters > 0
    ? `This key has no holder, ${count(lock.reserved, "reservation")} and ${number(lock.waiters)} waiting. `
    : "This key is free. ";
  const held = `Held as ${kind} by ${count(lock.holders, "client")}, with ${number(lock.waiters)} waiting. `;
  render("summary", lock.holders ? held : unheld, el("span.quiet", asOf(lock.as_of)));
  showReservations(lock);
  showJob(lock);
  showPool(lock);
  showHolders(lock);
  if (pages.queue === pages.holders) {
    showQueue(lock);
  }
}

function pollHistory() {
  if (maySee(key)) {
    historyFeed.poll({ key, lost: field("lost").checked, limit: field("older").checked ? MAX_EVENTS : PAGE }, HISTORY_REST_MS);
  }
}

function poll() {
  ["lock-details", "reserve-key"].forEach(id => { byId(id).hidden = !maySee(key); });
  if (!maySee(key)) {
    render("summary", "You lack the permission to see this key.");
    return;
  }
  lockFeed.poll({ key, limit: PAGE, offset: pages.holders * PAGE });
  if (pages.queue === pages.holders) {
    queueFeed.reset();
  } else {
    queueFeed.poll({ key, limit: PAGE, offset: pages.queue * PAGE });
  }
  pollHistory();
}

field("lost").addEventListener("change", pollHistory);
field("older").addEventListener("change", pollHistory);

/** @type {import("./main.js").View} */
export const lockView = {
  id: "lock",
  open(place) {
    key = place.get("key") || "";
    pages = { holders: 0, queue: 0 };
    field("lost").checked = field("older").checked = false;
    replace("lock-title", literal(key));
    openPool(key);
    showJob(null);
    byId("reserved-section").hidden = true;
    ["summary", "reserve-key", "holders-pages", "queue-pages"].forEach(id => replace(id));
    ["holders", "queue", "history"].forEach(id => replace(id, el("p.quiet", "Loading…")));
    return foreign(key).textContent || "";
  },
  poll,
  reset() {
    [lockFeed, queueFeed, historyFeed].forEach(feed => feed.reset());
    resetPool();
  },
};
