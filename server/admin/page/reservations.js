// Shows, makes and lifts the reservations of keys and of the items of pools.

import { mayAdminister } from "./access.js";
import { post } from "./api.js";
import { ask } from "./dialog.js";
import { el, set } from "./dom.js";
import { count, duration, foreign, literal, quote } from "./text.js";
import { button } from "./widgets.js";

/**
 * @typedef {object} Target
 * @property {string} key
 * @property {string | null} item null for the whole key
 * @property {number} [pool] the size of a pool without names, which the server forgets once it is unused
 * @property {boolean} [isUnused] the key has no holder, waiter, pool or run, so the reader may mean other keys
 */

const UNUSED = "No client is using this key. A key is not a pattern or prefix, so other keys and pools stay available, " +
  "even if they start with it. Reserve each by name.";

/** @param {Reservation} reservation */
export const reasonOf = ({ reason, by, ago_ms: agoMs }) =>
  [quote(reason), el("small", "reserved", by !== null && [" by ", foreign(by)], `, ${duration(agoMs)} ago`)];

/** @param {any} body @param {Target} target */
function reserved({ result, holders, standalone }, { isUnused }) {
  const isIdle = isUnused && !holders;
  const sentences = [
    "Reserved.",
    isIdle && UNUSED,
    holders > 0 && `It is still held by ${count(holders, "client")}.`,
    standalone && "This server runs in memory, and loses the reservation when it restarts.",
  ];
  return result === "reserved" && { tone: isIdle ? "warn" : "good", text: sentences.filter(Boolean).join(" ") };
}

/** @param {any} body */
function unreserved({ result, changed, reserved: left }) {
  const others = left > 0 ? ` The key still has ${count(left, "other reservation")}.` : "";
  return result === "unreserved" && { tone: "good", text: `The reservation ${changed ? "is" : "was already"} lifted.${others}` };
}

/**
 * The server refuses the request unless the reservation still is as `seen`. The dialog then asks again about the new one.
 * @param {"Reserve" | "Unreserve"} verb @param {Target} target @param {Reservation | null} seen
 * @returns {import("./dialog.js").Action}
 */
function actionFor(verb, target, seen) {
  const { key, item, pool } = target;
  const isReserve = verb === "Reserve";
  const expected = seen ? { reason: seen.reason, by: seen.by, at_ms: seen.at_ms } : {};
  const effect = seen ? "Your reason replaces the one above." : "A current holder keeps it, and may renew it.";
  return {
    id: JSON.stringify([verb, key, item]), title: verb, verb: isReserve && seen ? "Replace reason" : verb, hasReason: isReserve,
    facts: { Key: literal(key), Item: item !== null && literal(item), Reason: !!seen && reasonOf(seen) },
    warning: isReserve
      ? `No client gets this ${item === null ? "key" : "item"} until someone lifts the reservation. ${effect}`
      : "A waiting client may get it at once.",
    caution: !!target.isUnused && UNUSED,
    send: texts => post(`lock/${verb.toLowerCase()}`, { key }, { item: item === null ? undefined : item, pool, expected, ...texts }),
    decision(body, inDoubt) {
      if (body.error !== "changed") {
        return isReserve ? reserved(body, target) : unreserved(body);
      }
      if (!body.reservation && !isReserve) {
        return { tone: "good", text: "The reservation was already lifted." };
      }
      const change = body.reservation ? "reserved meanwhile, for the reason above" : "unreserved meanwhile";
      const rest = inDoubt ? "Your earlier request may have taken effect, but this one" : "Your request";
      const text = `It was ${change}. ${rest} changed nothing. Confirm again, or cancel.`;
      return { tone: "warn", text, instead: actionFor(verb, target, body.reservation) };
    },
    nothing: "Nothing was changed",
    perhaps: "It may have taken effect, or may still do so.",
  };
}

/**
 * Nothing if the caller may not administer that key.
 * @param {"Reserve" | "Unreserve"} verb @param {Target} target @param {Reservation | null} seen
 */
function buttonFor(verb, target, seen) {
  const { key, item } = target;
  const what = foreign(item === null ? `key ${key}` : `${item} of ${key}`).textContent;
  const made = button(`${verb}${item === null ? " key" : ""}…`, () => ask(actionFor(verb, target, seen)));
  return mayAdminister(key) && set(made, { "aria-label": `${verb} ${what}` });
}

/** @param {Target} target */
export const reserveButton = target => buttonFor("Reserve", target, null);

/** @param {string} key @param {Reservation} reservation */
export const unreserveButton = (key, reservation) => buttonFor("Unreserve", { key, item: reservation.item }, reservation);

export const RESERVATION_COLUMNS = { Reserved: "", Reason: "", Action: "action" };

/** @param {string} key @param {Reservation} reservation */
export const reservationCells = (key, reservation) => [
  reservation.item === null ? el("span.state.bad", "Whole key") : ["Item ", literal(reservation.item)],
  reasonOf(reservation),
  unreserveButton(key, reservation),
];
