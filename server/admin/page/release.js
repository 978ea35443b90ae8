// Ends a grant by force. The request is about the grant that was on the screen when its button was pressed, and sends that
// token whatever has become of the key since.

import { mayAdminister } from "./access.js";
import { post } from "./api.js";
import { ask } from "./dialog.js";
import { el, set } from "./dom.js";
import { count, foreign, literal, span } from "./text.js";
import { button, client, hasSlot, slotsOf } from "./widgets.js";

/** @type {import("./dialog.js").Action["decision"]} */
function decision({ result, error, reserved }, inDoubt) {
  if (result === "released") {
    const remaining = reserved > 0 ? ` The key still has ${count(reserved, "reservation")}.` : "";
    return { tone: "good", text: `Released. This grant has ended, and its token is no longer valid.${remaining}` };
  }
  const text = inDoubt
    ? "This grant has ended. The key's history shows whether your earlier request ended it."
    : "This grant had already ended. Any current holder keeps the lock.";
  return error === "not_held" && { tone: "warn", text };
}

/** @param {Counts} lock @param {Holder} holder @param {AsOf} now */
function release(lock, holder, now) {
  ask({
    id: holder.token, title: "Force release", verb: "Release", hasReason: true, decision,
    facts: {
      Key: literal(lock.key),
      Holder: client(holder),
      Token: el("code", holder.token),
      [holder.items ? "Item" : "Slot"]: hasSlot(holder) && slotsOf(holder),
      "Held for": span(holder.held_ms, now),
      Waiting: count(lock.waiters, "request"),
      "Not affected": lock.holders > 1 && count(lock.holders - 1, "other holder"),
    },
    warning: "This does not stop the holder, which may keep working until it notices the loss. " +
      "Another client can acquire the lock meanwhile. Only this grant is released, never a later one.",
    send: texts => post("lock/release", { key: lock.key }, { token: holder.token, ...texts }),
    nothing: "Nothing was released",
    perhaps: "The grant may have ended, or may still end.",
  });
}

/**
 * Nothing if the caller may not release that key.
 * @param {Counts} lock @param {Holder} holder @param {AsOf} now
 */
export function releaseButton(lock, holder, now) {
  const whose = foreign(`${lock.key}, held by ${holder.name || holder.token}`).textContent;
  const made = button("Force release…", () => release(lock, holder, now));
  return mayAdminister(lock.key) && set(made, { "aria-label": `Force release ${whose}` });
}
