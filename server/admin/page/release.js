// The dialog that ends a grant by force.
//
// It is about the grant that was on the screen when its button was pressed, and sends that token whatever has become of
// the key since. Once a request has gone without a decision, no later refusal may say that nothing was done: the first
// may have taken effect, or still do so.

import { mayRelease } from "./access.js";
import { complaint, post } from "./api.js";
import { announce, byId, el, field, replace, set } from "./dom.js";
import { count, duration, foreign } from "./text.js";
import { button, client, hasSlot } from "./widgets.js";

/** @typedef {{text: string, tone: string, state: "settled" | "refused" | "unknown"}} Outcome */

const dialog = /** @type {HTMLDialogElement} */ (byId("release"));
let attempt = { key: "", token: "", pending: false, inDoubt: false };

/** @param {import("./api.js").Answer} answer @returns {string} why it is certain that nothing was done, or "" */
function refusalOf(answer) {
  switch (answer.body && answer.body.error) {
  case "unavailable":
    return "this server is not ready. Try again, or use another node's web UI";
  case "level":
    return "the cluster is at feature level 1, which does not support force release. See “loquet cluster raise”";
  default:
    return answer.status >= 400 && answer.status < 500 ? complaint(answer) : "";
  }
}

/** @param {import("./api.js").Answer} answer @returns {Outcome} */
function outcomeOf(answer) {
  const { result, error } = answer.body || {};
  if (result === "released") {
    return { state: "settled", tone: "good", text: "Released. This grant has ended, and its token is no longer valid." };
  }
  if (error === "not_held") {
    const text = attempt.inDoubt
      ? "This grant has ended. The key's history shows whether your earlier request ended it."
      : "This grant had already ended. Any current holder keeps the lock.";
    return { state: "settled", tone: "warn", text };
  }
  const refusal = refusalOf(answer);
  if (refusal) {
    const opening = attempt.inDoubt ? "The earlier request's outcome is still unknown. The retry was refused" : "Nothing was released";
    return { state: "refused", tone: "bad", text: `${opening}: ${refusal}.` };
  }
  const text = "The outcome is unknown: the request was not confirmed. The grant may have ended, or may still end. It is safe to retry.";
  return { state: "unknown", tone: "warn", text };
}

/** @param {string} cancel @param {string} confirm their labels; without the second, nothing is left to ask */
function offer(cancel, confirm) {
  replace("cancel", cancel);
  replace("confirm", confirm);
  byId("question").hidden = !confirm;
  set(byId("confirm"), { "aria-disabled": attempt.pending }).hidden = !confirm;
  set(byId("cancel"), { "aria-disabled": attempt.pending });
}

/** @param {Outcome} outcome */
function conclude({ state, text, tone }) {
  attempt.pending = false;
  attempt.inDoubt = attempt.inDoubt || state === "unknown";
  offer("Close", state === "settled" ? "" : "Try again");
  // A browser closes the dialog at the second Escape, whatever the page says.
  if (!dialog.open) {
    dialog.showModal();
  }
  announce("outcome", text, tone);
  if (state === "settled") {
    byId("cancel").focus();
  }
  dialog.dispatchEvent(new Event("outcome"));
}

async function send() {
  attempt.pending = true;
  offer("Close", "Release");
  announce("outcome", "Waiting for confirmation…", "quiet");
  const body = { token: attempt.token, reason: field("reason").value, by: field("by").value || undefined };
  conclude(outcomeOf(await post("lock/release", { key: attempt.key }, body)));
}

/** @param {Counts} lock @param {Holder} holder */
function ask(lock, holder) {
  if (attempt.pending) {
    return;
  }
  attempt = { key: lock.key, token: holder.token, pending: false, inDoubt: attempt.inDoubt && attempt.token === holder.token };
  const facts = {
    Key: el("code", foreign(lock.key)),
    Holder: client(holder),
    Token: el("code", holder.token),
    Slot: hasSlot(holder) && String(holder.slot),
    "Held for": duration(holder.held_ms),
    Waiting: count(lock.waiters, "request"),
    "Not affected": lock.holders > 1 && count(lock.holders - 1, "other holder"),
  };
  replace("grant", Object.entries(facts).flatMap(([title, fact]) => fact ? [el("dt", title), el("dd", fact)] : []));
  field("reason").value = "";
  announce("outcome", "", "");
  offer("Cancel", "Release");
  dialog.showModal();
}

/**
 * Nothing if the caller may not release that key.
 * @param {Counts} lock @param {Holder} holder
 */
export function releaseButton(lock, holder) {
  const whose = foreign(`${lock.key}, held by ${holder.name || holder.token}`).textContent;
  return mayRelease(lock.key) && set(button("Force release…", () => ask(lock, holder)), { "aria-label": `Force release ${whose}` });
}

byId("release-form").addEventListener("submit", event => {
  event.preventDefault();
  if (!attempt.pending) {
    send();
  }
});
byId("cancel").addEventListener("click", () => attempt.pending || dialog.close());
dialog.addEventListener("cancel", event => attempt.pending && event.preventDefault());
