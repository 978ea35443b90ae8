// The pieces that several views are made of.

import { el, set } from "./dom.js";
import { clock, duration, foreign, literal, number } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/**
 * People type these addresses and paste keys into them, so unlike in a query, a plus is no blank.
 * @param {Record<string, string> | string[][]} place
 */
export const fragmentOf = place => `#${new URLSearchParams(place)}`.replace(/\+/g, "%20");

/**
 * An ampersand also stands for itself, except in front of a search's fields.
 * @param {string} fragment
 */
export const placeOf = fragment => new URLSearchParams(fragment.slice(1).replace(/\+|&(?!(prefix|show)=)/g, encodeURIComponent));

/** @param {string} key */
export const keyLink = key => set(el("a", literal(key)), { href: fragmentOf({ key }) });

/**
 * What a client calls itself, and under it where it is.
 * @param {Client} who
 */
export function client({ name, node, remote_address: remote }) {
  const [address, ...words] = (name || "unknown").split(" ");
  const called = words.join(" ");
  const at = remote ? [" at ", foreign(remote)] : [];
  return [foreign(called || address), el("small", called && foreign(address), ...at, node !== null && ` via node ${node}`)];
}

/**
 * The value of a holder or waiter, or false if it has none.
 * @param {Valued} who
 * @param {number} max the number of characters beyond which the value is truncated
 */
export function valueOf({ value, value_base64: encoded }, max = Infinity) {
  const characters = [...value || encoded || ""];
  const shown = literal(characters.slice(0, max).join(""));
  return characters.length > 0 && el("small.value", encoded ? "value (base64): " : "value: ", shown, characters.length > max && "…");
}

/** @param {Holder} holder */
export const hasSlot = holder => holder.slot !== null;

/**
 * The items of a holder or event, or else the numbers of its slots.
 * @param {Slotted} who
 */
export const slotsOf = ({ slots, items }) =>
  items ? items.flatMap((item, at) => [at > 0 && ", ", literal(item)]) : [(slots || []).join(", ")];

/**
 * The same with a noun, or false without slots.
 * @param {Slotted} who
 */
export const slotsPhrase = who =>
  who.slots !== null && [`${who.items ? "item" : "slot"}${who.slots.length > 1 ? "s" : ""} `, ...slotsOf(who)];

/** @param {Holder} holder */
export const leaseLeft = holder => holder.left_ms === 0 ? "expired" : duration(holder.left_ms);

/** @param {AsOf} moment */
export const asOf = moment => `As of ${clock(moment.wall_ms)}, index ${number(moment.index)}.`;

/** @param {string} why */
export const failure = why => el("p.quiet", `Failed to load: ${why}.`);

/**
 * @param {Content} label
 * @param {(() => void) | false} action without one it is disabled, but can keep the focus
 */
export function button(label, action) {
  return Object.assign(set(el("button", label), { "aria-disabled": !action }), { onclick: action || null });
}

/**
 * Nothing if there are no rows.
 * @param {string} label
 * @param {Record<string, string>} columns the class of each, by its title
 * @param {{id: string, cells: Content[]}[]} rows
 */
export function table(label, columns, rows) {
  const kinds = Object.entries(columns);
  const head = kinds.map(([title, kind]) => el(`th.${kind}`, kind === "action" ? el("span.spoken", title) : title));
  const body = rows.map(({ id, cells }) => {
    const row = el("tr", kinds.map(([title, kind], at) => set(el(`td.${kind}`, cells[at]), { "data-title": title })));
    return set(row, { "data-id": id });
  });
  return rows.length > 0 && set(el("table", el("thead", el("tr", head)), el("tbody", body)), { "aria-label": label });
}

/**
 * Nothing if there is a single page.
 * @param {string} label
 * @param {{page: number, more: boolean}} place pages count from 0
 * @param {(page: number) => void} turn
 */
export function pager(label, { page, more }, turn) {
  const previous = button("Previous", page > 0 && (() => turn(page - 1)));
  const next = button("Next", more && (() => turn(page + 1)));
  const made = el("nav.buttons", set(el("small", `Page ${page + 1}`), { role: "status" }), previous, next);
  return (page > 0 || more) && set(made, { "aria-label": label });
}
