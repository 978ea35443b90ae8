// What happened to a key, in words.

import { el } from "./dom.js";
import { clock, duration, foreign, quote } from "./text.js";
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

/** @param {LockEvent} event */
function timesOf(event) {
  const lease = event.event === "granted" || event.event === "handed_on" ? "first lease of %" : "lease %";
  const times = {
    "waited %": event.waited_ms, "held %": event.held_ms, [lease]: event.lease_ms,
    "last renewed % earlier": event.renewed_before_ms, "% overdue": event.overdue_ms,
  };
  return Object.entries(times).filter(([, ms]) => ms !== null).map(([text, ms]) => text.replace("%", duration(ms))).join(", ");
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
      [`${duration(event.ago_ms)} ago`, el("small", clock(now.wall_ms - event.ago_ms))],
      el(`span.state.${tone}`, title),
      client({ ...event, name }),
      [(event.token === null && forWaiter) || meaning, ...by, ...reason, what, el("small", timesOf(event))],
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
    ? `The server started ${duration(gap.ago_ms)} ago.`
    : `The server missed events until ${duration(gap.ago_ms)} ago.`);
  const reach = `This server's history covers all events in the last ${duration(past.reach_ms)}, ` +
    `and all expiries and losses in the last ${duration(past.loss_reach_ms)}.`;
  return [past.more ? "There are older events." : "", reach, ...gaps].join(" ");
}

/** @param {LockHistory} past */
export function historyOf(past) {
  if (!past.enabled) {
    return el("p.quiet", "This server keeps no history because history_bytes is 0.");
  }
  const columns = { When: "date.lead", Event: "badges.lead", Client: "lead", Details: "wide.lead", Token: "token" };
  const rows = past.events.map(event => rowOf(event, past.as_of));
  return [table("History", columns, rows) || el("p.quiet", "No events."), el("p.note", limitsOf(past))];
}
