// What happened to a key, in words.

import { el } from "./dom.js";
import { clock, duration, foreign, quote, span } from "./text.js";
import { client, slotsPhrase, table } from "./widgets.js";

/**
 * The title of each kind of event, its tone, what it means, and what it means for a waiter if that differs.
 * @type {Record<string, string[]>}
 */
const KINDS = {
  granted: ["Granted", "good"],
  handed_on: ["Granted from queue", "good"],
  released: ["Released", ""],
  renewed: ["Renewed", ""],
  expired: ["Expired", "", "Either a minimum hold ended as planned, or the holder died, paused or failed to renew."],
  forced: ["Force-released", "bad"],
  late_renewal: ["Late renewal", "warn", "Rejected: the token did not hold the lock."],
  late_release: ["Late release", "warn", "The lease had expired, so the holder had lost the lock."],
  cancelled: ["Stopped waiting", ""],
  dropped: ["Dropped", "", "The waiter's node went away. With a claim, it keeps its place if it returns."],
  superseded: ["Superseded", "", "The client never received this grant. Its retry replaced it.", "A retry took this place in the queue."],
  abandoned: ["Abandoned", "", "The client never received this grant, and gave it up.", "The client gave up the wait."],
  suspended: ["Suspended", "", "The waiter was disconnected or silent. It keeps its place if it returns."],
  reserved: ["Reserved", "bad"],
  unreserved: ["Unreserved", "good"],
};

/** @typedef {{ago_ms: number, at_ms?: number | null}} Dated */

/** @param {Dated} what @param {AsOf} now */
const ago = ({ ago_ms: agoMs, at_ms: atMs }, now) =>
  typeof atMs === "number" ? `${duration(Math.max(0, now.wall_ms - atMs))} ago` : `at least ${duration(agoMs)} ago`;

/** @param {LockEvent} event @param {AsOf} now */
function timesOf(event, now) {
  const lease = event.event === "granted" || event.event === "handed_on" ? "first lease of %" : "lease %";
  const times = {
    "waited %": event.waited_ms, "held %": event.held_ms, [lease]: event.lease_ms,
    "last renewed % earlier": event.renewed_before_ms, "% overdue": event.overdue_ms,
  };
  return Object.entries(times).filter(([, ms]) => ms !== null)
    .map(([text, ms]) => text.replace("%", text === lease ? duration(ms) : span(ms, now, event.ago_ms))).join(", ");
}

/** @param {LockEvent} event @param {AsOf} now */
function rowOf(event, now) {
  const [title, tone, meaning = "", forWaiter = ""] = KINDS[event.event] || [event.event, ""];
  const isReservation = event.event === "reserved" || event.event === "unreserved";
  const name = event.event.startsWith("late_") || isReservation ? event.by : event.name;
  const by = event.by && (event.by !== name || event.event === "forced") ? [meaning ? " By " : "By ", foreign(event.by)] : [];
  const reason = event.reason ? [!isReservation && ": ", quote(event.reason)] : [];
  const what = el("small", slotsPhrase(event) || (isReservation && "whole key"));
  return {
    id: `${event.index} ${event.event} ${event.token} ${event.slots}`,
    cells: [
      [ago(event, now), el("small", typeof event.at_ms === "number" ? clock(event.at_ms) : "clock time unknown")],
      el(`span.state.${tone}`, title),
      client({ ...event, name }),
      [(event.token === null && forWaiter) || meaning, ...by, ...reason, what, el("small", timesOf(event, now))],
      event.token !== null && el("code", event.token),
    ],
  };
}

/**
 * What may be missing.
 * @param {LockHistory} past
 */
function limitsOf(past) {
  const gaps = past.gaps.map(gap => gap.reason === "start"
    ? `The server started ${ago(gap, past.as_of)}.`
    : `The server missed events until ${ago(gap, past.as_of)}.`);
  const reach = `This server's history covers all events in the last ${duration(past.reach_ms)}, ` +
    `and all expiries and losses in the last ${duration(past.loss_reach_ms)}.`;
  const isUndated = past.events.some(event => typeof event.at_ms !== "number");
  const undated = "The log has no clock times, and this server cannot tell whether the cluster was down since some of these events.";
  return [past.more && "There are older events.", reach, ...gaps, isUndated && undated].filter(Boolean).join(" ");
}

/** @param {LockHistory} past */
export function historyOf(past) {
  if (!past.enabled) {
    return el("p.quiet", "This server keeps no history because history_bytes is 0.");
  }
  const columns = { When: "date.lead", Event: "badges.lead", Client: "lead", Details: "details.lead", Token: "token" };
  const rows = past.events.map(event => rowOf(event, past.as_of));
  return [table("History", columns, rows) || el("p.quiet", "No events."), el("p.note", limitsOf(past))];
}
