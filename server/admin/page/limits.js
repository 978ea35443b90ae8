// Shows how full each limit and quota is, and which identities use the most.

import { byId, el, render, set } from "./dom.js";
import { bytes, foreign, number } from "./text.js";

// The same threshold as in `loquet status` and the Prometheus alerts.
const NEARLY_FULL_PERCENT = 80;
const USERS_IN_WARNING = 3;

/** @type {{option: keyof Status["limits"], title: string, users?: "locks" | "connections"}[]} */
const LIMITS = [
  { option: "max_keys", title: "Keys", users: "locks" },
  { option: "max_waiters", title: "Waiters", users: "locks" },
  { option: "max_state_bytes", title: "Memory", users: "locks" },
  { option: "max_connections", title: "Connections", users: "connections" },
  { option: "lock_quota", title: "Lock quota" },
  { option: "connection_quota", title: "Connection quota" },
  { option: "reservations", title: "Reservations" },
  { option: "pool_lists", title: "Pool lists" },
  { option: "pool_list_bytes", title: "Pool list memory" },
  { option: "run_records", title: "Run records" },
];

/**
 * Returns the limits that are set. The percentage is rounded down, so that 100% means full.
 * @param {Status} status
 */
function readings(status) {
  return LIMITS.flatMap(({ option, title, users }) => {
    const usage = status.limits[option];
    if (!usage || !usage.limit) {
      return [];
    }
    const percent = Math.floor(100 * usage.used / usage.limit);
    const tone = percent >= 100 ? "bad" : percent >= NEARLY_FULL_PERCENT ? "warn" : "";
    return [{ option, title, users, used: usage.used, limit: usage.limit, identity: usage.identity, percent, tone }];
  });
}

/** @typedef {ReturnType<typeof readings>[number]} Reading */

/** @param {Reading} reading */
function limitItem({ option, title, used, limit, identity, percent, tone }) {
  const format = option.endsWith("_bytes") ? bytes : number;
  const bar = set(el("rect"), { width: `${Math.min(100 * used / limit, 100)}%`, height: "100%" });
  const item = el("li",
    el("div.bar", el("span", title), el(tone ? `span.state.${tone}` : "span.quiet", `${percent}%`)),
    set(el(`svg.meter.${tone}`, bar), { "aria-hidden": true }),
    el("small", `${format(used)} of ${format(limit)}`, identity ? [", by ", foreign(identity)] : false));
  return set(item, { "data-id": option });
}

/** @param {string} title @param {Usage[]} users */
function userList(title, users) {
  const items = users.map(({ identity, used }) => el("li.bar", foreign(identity || "unknown"), el("span", number(used))));
  return users.length > 0 && [el("h3", title), el("ul", items)];
}

/** @param {Reading} reading @param {Status["largest_users"]} largest */
function warning({ option, users, identity, percent, tone }, largest) {
  const named = (users && largest ? largest[users] : []).slice(0, USERS_IN_WARNING).flatMap((user, at) =>
    [at === 0 ? ` Most ${users}: ` : ", ", foreign(user.identity || "unknown"), ` (${number(user.used)})`]);
  const text = !option.endsWith("_quota")
    ? [el("code", option), ` is ${percent}% full.`, ...named, named.length > 0 && "."]
    : [identity ? foreign(identity) : "An identity", ` uses ${percent}% of its `, el("code", option), "."];
  return set(el(`p.${tone}`, text), { "data-id": option });
}

/** @param {Status} status */
export function showLimits(status) {
  const all = readings(status);
  const largest = status.largest_users;
  render("limits", el("ul", all.map(limitItem)));
  render("nearly-full", all.filter(({ tone }) => tone).map(reading => warning(reading, largest)));
  byId("users-section").hidden = !largest || largest.locks.length + largest.connections.length === 0;
  if (largest) {
    render("users", userList("Locks held or awaited", largest.locks), userList("Connections to this server", largest.connections));
  }
}
