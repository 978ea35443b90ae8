// The pool of one key: its slots in order, each free, held or reserved.

import { mayAdminister } from "./access.js";
import { Feed } from "./api.js";
import { byId, el, field, render, replace } from "./dom.js";
import { reasonOf, reserveButton, unreserveButton } from "./reservations.js";
import { count, literal, number, span } from "./text.js";
import { client, failure, pager, table } from "./widgets.js";

export const POOL_PAGE = 32;
// From server/admin/openapi.yaml.
const MAX_SIZE = 65535;

/** @type {Feed<Pool>} */
const feed = new Feed("pool", showSlots, why => render("pool", failure(why)));

let key = "";
let page = 0;
let size = 0;
let isKeyReserved = false;
// The server knows of no pool, so the size is the reader's.
let isUnsized = false;

/** @param {Pool} pool @param {Slot} row */
function cellsOf(pool, { slot, item, holder, reservation }) {
  const name = pool.numbered ? String(slot) : item || (reservation && reservation.item);
  const state = reservation || isKeyReserved ? el("span.state.bad", "Reserved") : !holder && el("span.state.good", "Free");
  const numberedSize = pool.numbered ? pool.size : undefined;
  return [
    String(slot),
    ...pool.numbered ? [] : [name === null ? el("span.quiet", "unknown") : literal(name)],
    [holder !== null && el("span.state", "Held"), " ", state],
    [holder !== null && el("p", client({ ...holder, node: null }), el("small", `held for ${span(holder.held_ms, pool.as_of)}`)),
      reservation !== null && el("p", reasonOf(reservation))],
    reservation ? unreserveButton(key, reservation) : name !== null && reserveButton({ key, item: name, pool: numberedSize }),
  ];
}

/** @param {Pool} pool */
function showSlots(pool) {
  const columns = { Slot: "count", ...!pool.numbered && { Item: "item" }, State: "badges", Details: "lead", Action: "action" };
  const rows = pool.slots.map(row => ({ id: String(row.slot), cells: cellsOf(pool, row) }));
  const lacksNames = !pool.numbered && pool.slots.some(row => row.item === null);
  render("pool", table("Pool", columns, rows) || el("p.quiet", "No slots on this page."),
    lacksNames && el("p.note", "The server does not know this pool's items. To reserve one, use ",
      el("code", "loquet reserve --pool"), "."));
  render("pool-pages", pager("Pages of the pool", { page, more: (page + 1) * POOL_PAGE < pool.size }, turn));
}

/** @param {number} wanted */
function turn(wanted) {
  page = Math.max(0, Math.min(wanted, Math.ceil(size / POOL_PAGE) - 1));
  const offset = page * POOL_PAGE;
  if (isUnsized) {
    const free = { item: null, holder: null, reservation: null };
    const slots = Array.from({ length: Math.min(POOL_PAGE, size - offset) }, (_, at) => ({ ...free, slot: offset + at }));
    showSlots({ size, numbered: true, slots });
  } else {
    feed.poll({ key, limit: POOL_PAGE, offset });
  }
}

function showTypedPool() {
  const typed = Number(field("size").value);
  size = Number.isInteger(typed) && typed > 0 && typed <= MAX_SIZE ? typed : 0;
  feed.reset();
  byId("pool-section").hidden = size === 0;
  byId("slot-label").hidden = size <= POOL_PAGE;
  render("pool-summary", `${count(size, "slot")}, by the size that you entered. `,
    "While a slot is reserved, clients that give another size are refused.");
  turn(page);
}

/**
 * Shows the pool of `lock`, if it has one, and asks for its slots.
 * @param {OneLock} lock
 */
export function showPool({ pool, reserved, reservations, holders, holding, run }) {
  isKeyReserved = reservations.length > 0 && reservations[0].item === null;
  isUnsized = pool === null && holders === 0 && run === null;
  byId("unsized-section").hidden = !isUnsized || !mayAdminister(key);
  if (isUnsized) {
    showTypedPool();
    return;
  }
  byId("pool-section").hidden = pool === null;
  if (pool === null) {
    return;
  }
  size = pool.size;
  const hasOthers = holders > 0 && (pool.held === 0 || holding.some(holder => holder.slots === null));
  byId("slot-label").hidden = size <= POOL_PAGE;
  render("pool-summary", `${count(size, pool.items ? "item" : "slot")}: ${number(pool.held)} held, `,
    isKeyReserved ? "all reserved with the key." : `${number(reserved)} reserved.`,
    hasOthers && " The key has a holder without a slot, so a free one may not be available.");
  turn(page);
}

/** @param {string} wanted the key to show from now on */
export function openPool(wanted) {
  key = wanted;
  page = 0;
  field("slot").value = field("size").value = "";
  byId("pool-section").hidden = byId("unsized-section").hidden = true;
  ["pool", "pool-pages"].forEach(id => replace(id));
}

export const resetPool = () => feed.reset();

byId("size").addEventListener("input", showTypedPool);
byId("slot").addEventListener("input", () => turn(Math.floor(Number(field("slot").value) / POOL_PAGE)));
