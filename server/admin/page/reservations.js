// Shows, makes and lifts the reservations of keys and of the items of pools.

import { mayAdminister } from "./access.js";
import { post } from "./api.js";
import { ask } from "./dialog.js";
import { el, set } from "./dom.js";
import { count, duration, foreign } from "./text.js";
import { button } from "./widgets.js";

/** @typedef {{key: string, item: string | null}} Target `item` is null for the whole key */

/** @param {Reservation} reservation */
export const reasonOf = ({ reason, by, ago_ms: agoMs }) =>
  [el("q", foreign(reason)), el("small", "reserved", by !== null && [" by ", foreign(by)], `, ${duration(agoMs)} ago`)];

/** @type {import("./dialog.js").Action["decision"]} */
function reserved({ result, holders, standalone }) {
  const sentences = [
    "Reserved.",
    holders > 0 && `It is still held by ${count(holders, "client")}.`,
    standalone && "This server runs in memory, and loses the reservation when it restarts.",
  ];
  return result === "reserved" && { tone: "good", text: sentences.filter(Boolean).join(" ") };
}

/** @type {import("./dialog.js").Action["decision"]} */
function unreserved({ result, changed, reserved: left }) {
  const others = left > 0 ? ` The key still has ${count(left, "other reservation")}.` : "";
  return result === "unreserved" && { tone: "good", text: `The reservation ${changed ? "is" : "was already"} lifted.${others}` };
}

/**
 * @param {"Reserve" | "Unreserve"} verb @param {Target} target
 * @param {Pick<import("./dialog.js").Action, "facts" | "warning" | "decision">} details
 * @param {object} fields further ones for the request's body
 */
function buttonFor(verb, { key, item }, details, fields) {
  const what = foreign(item === null ? `key ${key}` : `${item} of ${key}`).textContent;
  const action = () => ask({
    ...details,
    id: JSON.stringify([verb, key, item]), title: verb, verb, hasReason: verb === "Reserve",
    facts: { Key: el("code", foreign(key)), Item: item !== null && el("code", foreign(item)), ...details.facts },
    send: texts => post(`lock/${verb.toLowerCase()}`, { key }, { item: item === null ? undefined : item, ...fields, ...texts }),
    nothing: "Nothing was changed",
    perhaps: "It may have taken effect, or may still do so.",
  });
  return mayAdminister(key) && set(button(`${verb}${item === null ? " key" : ""}…`, action), { "aria-label": `${verb} ${what}` });
}

/**
 * Nothing if the caller may not reserve that key.
 * @param {Target} target
 * @param {number} [size] of a pool without names, which the server forgets once it is unused
 */
export function reserveButton(target, size) {
  const warning = `No client gets this ${target.item === null ? "key" : "item"} until someone lifts the reservation. ` +
    "A current holder keeps it, and may renew it.";
  return buttonFor("Reserve", target, { facts: {}, warning, decision: reserved }, { pool: size });
}

/**
 * Nothing if the caller may not lift it.
 * @param {string} key @param {Reservation} reservation
 */
export function unreserveButton(key, reservation) {
  const details = { facts: { Reason: reasonOf(reservation) }, warning: "A waiting client may get it at once.", decision: unreserved };
  return buttonFor("Unreserve", { key, item: reservation.item }, details, {});
}

export const RESERVATION_COLUMNS = { Reserved: "", Reason: "", Action: "action" };

/** @param {string} key @param {Reservation} reservation */
export const reservationCells = (key, reservation) => [
  reservation.item === null ? el("span.state.bad", "Whole key") : ["Item ", el("code", foreign(reservation.item))],
  reasonOf(reservation),
  unreserveButton(key, reservation),
];
