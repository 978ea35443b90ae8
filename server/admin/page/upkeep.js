// Shows what needs care before it fails: certificates, backups and this node's disk.

import { byId, el, render, set } from "./dom.js";
import { bytes, count, duration, foreign } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/** @type {Record<string, string[]>} the label and tone of each `health` that concerns a disk */
export const DISK_TROUBLE = { slow_disk: ["slow disk", "warn"], hung_disk: ["hung disk", "bad"], full_disk: ["full disk", "bad"] };

/** @type {Record<string, string[]>} the same for the warnings about a disk that still works */
const DISK_WARNINGS = {
  low_disk: ["nearly full", "warn"],
  data_in_memory: ["in memory", "warn"],
  data_on_overlay: ["no volume", "warn"],
};

/** @param {string} id @param {Content} title @param {string} value @param {string} tone @param {string} remark */
function item(id, title, value, tone, remark = "") {
  const bar = el("div.bar", el("span", title), el(tone ? `span.state.${tone}` : "span.quiet", value));
  return set(el("li", bar, remark && el("small", remark)), { "data-id": id });
}

/** @param {string} id @param {Content} title @param {number} leftS @param {boolean} isExpiring */
function certificate(id, title, leftS, isExpiring) {
  if (leftS < 0) {
    return item(id, title, "expired", "bad");
  }
  const left = leftS < 2 * 86400 ? duration(1000 * leftS) : count(Math.floor(leftS / 86400), "day");
  return item(id, title, `${left} left`, isExpiring ? "warn" : "");
}

/** @param {Status} status @returns {import("./dom.js").Part[]} */
function certificates({ security, caller }) {
  if (!security) {
    return [];
  }
  const { expiring } = security;
  const titles = { cert: "Server certificate", ca: "CA certificate", peer: "A peer's certificate", admin: "An admin client's certificate" };
  /** @type {Record<string, number | null>} */
  const days = { cert: security.certificate_days, ca: security.ca_days };
  return [
    caller ? certificate("caller", "Your certificate", caller.left_s, caller.expiring) : false,
    ...Object.entries(titles).map(([which, title]) =>
      (which in expiring || typeof days[which] === "number") &&
      certificate(which, title, which in expiring ? expiring[which] : 86400 * Number(days[which]), which in expiring)),
    ...security.expiring_clients.map(({ identity, left_s: leftS }, at) =>
      certificate(`client ${at}`, identity ? ["Certificate of ", foreign(identity)] : "A client's certificate", leftS, true)),
  ];
}

/** @param {Status} status of a cluster node */
function backup({ backup_ago_ms: savedMs = null, backup_failed_ago_ms: failedMs = null, warnings }) {
  const hasFailed = failedMs !== null && (savedMs === null || failedMs < savedMs);
  const isDue = warnings.some(({ code }) => code === "no_recent_backup");
  const age = savedMs === null ? "none known" : `${duration(Math.max(savedMs, 1000))} ago`;
  const remark = hasFailed ? `The latest attempt failed ${duration(Math.max(failedMs, 1000))} ago.` : "";
  return item("backup", "Latest backup", age, hasFailed ? "bad" : isDue ? "warn" : "", remark);
}

/** @param {Disk} disk @param {Status} status */
function diskItem(disk, { health = "", warnings }) {
  const [label, tone] = DISK_TROUBLE[health] || warnings.map(({ code }) => DISK_WARNINGS[code]).find(Boolean) || ["healthy", ""];
  const sync = health === "hung_disk" ? `A write is pending for ${duration(disk.pending_ms)}` : `A sync takes ${duration(disk.sync_ms)}`;
  return item("disk", "This node's disk", label, tone, `${sync}.${disk.free_bytes === null ? "" : ` ${bytes(disk.free_bytes)} free.`}`);
}

/** @param {Status} status */
export function showUpkeep(status) {
  const items = [...certificates(status), ...status.disk ? [backup(status), diskItem(status.disk, status)] : []];
  byId("upkeep-section").hidden = items.length === 0;
  render("upkeep", el("ul", items));
}
