// What happened to a key, in words.

import { el } from "./dom.js";
import { clock, duration, foreign } from "./text.js";
import { client, table } from "./widgets.js";

/**
 * The title of each kind of event, its tone, and what it means.
 * @type {Record<string, string[]>}
 */
const KINDS = {
  granted: ["Granted", "good"],
  handed_on: ["Handed on", "good"],
  released: ["Released", ""],
  renewed: ["Renewed", ""],
  expired: ["Expired", "warn", "Its lease ran out."],
  forced: ["Forced", "bad"],
  late_renewal: ["Late renewal", "warn", "Refused: the grant was over, or never was."],
  cancelled: ["Gave up", ""],
  dropped: ["Dropped", "", "The waiter's node was gone."],
};

/** @param {LockEvent} event */
function timesOf(event) {
  const times = {
    "waited %": event.waited_ms, "held %": event.held_ms, "lease %": event.lease_ms,
    "last renewed % before": event.renewed_before_ms, "% overdue": event.overdue_ms,
  };
  return Object.entries(times).filter(([, ms]) => ms !== null).map(([text, ms]) => text.replace("%", duration(ms))).join(", ");
}

/** @param {LockEvent} event @param {AsOf} now */
function rowOf(event, now) {
  const [title, tone, meaning = ""] = KINDS[event.event] || [event.event, ""];
  const name = event.event === "late_renewal" ? event.by : event.name;
  const by = event.by && (event.by !== name || event.event === "forced") ? ["By ", foreign(event.by)] : [];
  const reason = event.reason ? [": ", el("q", foreign(event.reason))] : [];
  return {
    id: `${event.index} ${event.event} ${event.token}`,
    cells: [
      [clock(now.wall_ms - event.ago_ms), el("small", `${duration(event.ago_ms)} ago`)],
      el(`span.state.${tone}`, title),
      client({ name, node: event.node }),
      [meaning, ...by, ...reason, el("small", timesOf(event))],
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
    ? `It started ${duration(gap.ago_ms)} ago.`
    : `It missed events until ${duration(gap.ago_ms)} ago.`);
  const reach = `This server knows all events of the last ${duration(past.reach_ms)}, ` +
    `and all lost locks of the last ${duration(past.loss_reach_ms)}.`;
  return [past.more ? "There are older events." : "", reach, ...gaps].join(" ");
}

/** @param {LockHistory} past */
export function historyOf(past) {
  if (!past.enabled) {
    return el("p.quiet", "This server keeps no history: its history_bytes is 0.");
  }
  const columns = { When: "time.lead", Event: "time.lead", Client: "lead", Details: "lead", Token: "token" };
  const rows = past.events.map(event => rowOf(event, past.as_of));
  return [table("History", columns, rows) || el("p.quiet", "No events."), el("p.note", limitsOf(past))];
}
