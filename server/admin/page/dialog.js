// The dialog that confirms an operator's request, sends it, and reports its outcome.
//
// Once a request has gone without a decision, no later refusal may say that nothing was done: the first may have taken
// effect, or still do so.

import { complaint } from "./api.js";
import { announce, byId, el, field, replace, set } from "./dom.js";

/** @typedef {import("./api.js").Answer} Answer */
/** @typedef {{text: string, tone: string, instead?: Action}} Outcome `instead` is what to ask now that the facts have changed */
/**
 * @typedef {object} Action
 * @property {string} id equal for repetitions of one request
 * @property {string} title
 * @property {string} verb the label of the button that sends the request
 * @property {Record<string, import("./dom.js").Content>} facts what the request is about; `false` is left out
 * @property {string} warning
 * @property {string | false} [caution] why the request may not do what the reader means
 * @property {boolean} hasReason
 * @property {(texts: {reason?: string, by?: string}) => Promise<Answer>} send
 * @property {(body: any, inDoubt: boolean) => Outcome | false} decision false if the body holds none
 * @property {string} nothing says that a request had no effect
 * @property {string} perhaps says that it may have had one
 */

// The server keeps 200 bytes of each, and the name shares them with the caller's address or identity.
const MAX_BYTES = { reason: 200, by: 100 };
// What the server may drop, or replace with a character of three bytes.
const INVISIBLE = /[\p{Cc}\p{Default_Ignorable_Code_Point}]/gu;

const dialog = /** @type {HTMLDialogElement} */ (byId("action"));
let attempt = { id: "", pending: false, inDoubt: false };

/** @param {Answer} answer @returns {string} why it is certain that nothing was done, or "" */
function refusalOf(answer) {
  if (answer.body && answer.body.error === "unavailable") {
    return "this server is not ready. Try again, or use another node's web UI";
  }
  // A message may start by saying that nothing was done, which need not be true of an earlier request.
  return answer.status >= 400 && answer.status < 500 ? complaint(answer).replace(/^nothing was \w+: /, "") : "";
}

/** @param {Action} action @param {Answer} answer @returns {Outcome & {state: "settled" | "refused" | "unknown"}} */
function outcomeOf(action, answer) {
  const decision = action.decision(answer.body || {}, attempt.inDoubt);
  if (decision) {
    return { state: "settled", ...decision };
  }
  const refusal = refusalOf(answer);
  if (refusal) {
    const opening = attempt.inDoubt ? "The earlier request's outcome is still unknown. The retry was refused" : action.nothing;
    return { state: "refused", tone: "bad", text: `${opening}: ${refusal}.` };
  }
  const text = `The outcome is unknown: the request was not confirmed. ${action.perhaps} It is safe to retry.`;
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

/** @param {ReturnType<typeof outcomeOf>} outcome */
function conclude({ state, text, tone, instead }) {
  attempt.pending = false;
  attempt.inDoubt = attempt.inDoubt || state === "unknown";
  if (instead) {
    present(instead);
  } else {
    offer("Close", state === "settled" ? "" : "Try again");
  }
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

/** @param {Action} action */
async function send(action) {
  attempt.pending = true;
  offer("Close", action.verb);
  announce("outcome", "Waiting for confirmation…", "quiet");
  const texts = { reason: action.hasReason ? field("reason").value : undefined, by: field("by").value || undefined };
  conclude(outcomeOf(action, await action.send(texts)));
}

/** Objects to a text that the server would not record whole. Returns true if there is none. */
function checkTexts() {
  return Object.entries(MAX_BYTES).every(([id, max]) => {
    const { value } = field(id);
    const size = new Blob([value.normalize().replace(INVISIBLE, found => found.length > 1 ? found : "\ufffd")]).size;
    const isBlank = id === "reason" && !/[^\s\x85]/.test(value.replace(INVISIBLE, ""));
    const excess = size > max ? `This text takes ${size} bytes, and only ${max} can be recorded. Shorten it.` : "";
    field(id).setCustomValidity(isBlank ? "Enter a reason." : excess);
    return field(id).reportValidity();
  });
}

/** @param {Action} action */
function present(action) {
  replace("action-title", action.title);
  replace("grant", Object.entries(action.facts).flatMap(([title, fact]) => fact ? [el("dt", title), el("dd", fact)] : []));
  replace("caution", action.caution || "");
  replace("warning", action.warning);
  field("reason").disabled = byId("reason-label").hidden = !action.hasReason;
  byId("action-form").onsubmit = event => {
    event.preventDefault();
    if (!attempt.pending && checkTexts()) {
      send(action);
    }
  };
  offer("Cancel", action.verb);
}

/** @param {Action} action */
export function ask(action) {
  if (attempt.pending) {
    return;
  }
  attempt = { id: action.id, pending: false, inDoubt: attempt.inDoubt && attempt.id === action.id };
  field("reason").value = "";
  present(action);
  announce("outcome", "", "");
  dialog.showModal();
}

// The second half of a double click must not confirm a question that the first half has brought up.
byId("confirm").addEventListener("click", event => event.detail > 1 && event.preventDefault());
dialog.addEventListener("input", () => Object.keys(MAX_BYTES).forEach(id => field(id).setCustomValidity("")));
byId("cancel").addEventListener("click", () => attempt.pending || dialog.close());
dialog.addEventListener("cancel", event => attempt.pending && event.preventDefault());
