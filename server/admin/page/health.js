// The head of the page: who answers, and whether to believe what is shown.

import { announce, byId, el, render, set } from "./dom.js";
import { linkTrouble } from "./nodes.js";
import { clock, foreign } from "./text.js";

let answeredAt = 0;
const tab = { subject: "", state: "" };

/**
 * The subject comes first, because a tab shows only the beginning of its title.
 * @param {Partial<typeof tab>} change
 */
export function nameTab(change) {
  Object.assign(tab, change);
  document.title = [tab.subject, tab.state, `Loquet at ${location.host}`].filter(Boolean).join(" · ");
}

/** @param {string} state @param {string} tone @param {string} trouble */
function tell(state, tone, trouble) {
  announce("health", state, `state ${tone}`);
  announce("trouble", trouble, tone);
  document.body.classList.toggle("outdated", tone === "bad");
  nameTab({ state });
}

/** @param {Status} status @param {Member} member */
const isMissing = (status, member) => member.node !== status.node && !!linkTrouble(status, member);

/** @param {Status} status @returns {string} what to say if this node reaches no majority of the voters, or else "" */
function describeMinority(status) {
  const voters = (status.members || []).filter(({ role }) => role === "voter");
  const missing = voters.filter(member => isMissing(status, member)).map(({ node, address }) => `node ${node} (${address})`);
  const needed = Math.floor(voters.length / 2) + 1;
  const reached = voters.length - missing.length;
  if (missing.length === 0 || reached >= needed) {
    return "";
  }
  return `No quorum: this node reaches ${reached} of ${voters.length} voters and needs ${needed}, so no lock can be granted through it. ` +
    `Missing: ${missing.join(", ")}. Start those nodes. If they are running, check the network, and try their web UI. `;
}

/** @param {Status} status @returns {string} which members the cluster cannot count on, or "" */
function describeWeakMembers(status) {
  const weak = (status.members || []).filter(member => {
    const { health } = (status.peers || []).find(({ node }) => node === member.node) || status;
    return isMissing(status, member) || (health !== "ok" && health !== "slow_disk");
  });
  const state = weak.every(member => isMissing(status, member)) ? "unreachable" : "not keeping up";
  const names = weak.map(({ node }) => node).join(", ");
  return names && (weak.length > 1 ? `Nodes ${names} are ${state}` : `Node ${names} is ${state}`);
}

/** @param {Status} status of a server that is not ready @returns {string[]} its state, advice, and perhaps an alarm */
function describeNotReady(status) {
  if (status.creation && status.creation.state === "awaits_init") {
    return ["No cluster", " If a cluster existed before, its locks may still be held: see “Disaster recovery” in the documentation."];
  }
  const minority = describeMinority(status);
  if (minority) {
    return ["No quorum", " The data shown may be outdated.", minority];
  }
  if (status.quarantine && status.quarantine.active) {
    return ["In quarantine", ` Only releases succeed${status.alone ? "" : ", on every node"}.`];
  }
  return ["Not ready", status.role === "single" || status.alone ? "" : " The data shown may be outdated. Try another node."];
}

/**
 * A server that runs alone has no spare, and forgets its backups at each restart. Other sections say so.
 * @param {Status} status @param {string} code of a warning
 */
function isNormal(status, code) {
  return status.alone && (code === "no_spare_voter" || (code === "no_recent_backup" && status.backup_ago_ms === null));
}

/** @param {Status} status */
export function showHealth(status) {
  answeredAt = Date.now();
  const single = status.role === "single";
  const kind = status.durable ? "durable server" : `node ${status.node}, ${status.role}`;
  const part = single ? "in-memory server" : kind;
  render("identity", status.name && [foreign(status.name), " · "], `${part} · version ${status.version}`);
  byId("leaders-section").hidden = single || !!status.alone;
  const warnings = status.warnings.filter(({ code }) => !isNormal(status, code));
  render("warnings", warnings.map(({ code, message }) => set(el("li", foreign(message)), { "data-id": code })));
  if (status.ready && warnings.some(({ code }) => code === "no_spare_voter")) {
    tell(["No spare voter", describeWeakMembers(status)].filter(Boolean).join(". "), "warn", "");
  } else if (status.ready) {
    const weakness = describeWeakMembers(status);
    tell(weakness || "Ready", weakness ? "warn" : "good", "");
  } else {
    const why = status.stopping ? "it is stopping" : status.not_ready;
    const [state, advice, alarm = ""] = describeNotReady(status);
    tell(state, alarm ? "bad" : "warn", `${alarm}This server is not ready: ${why}.${advice}`);
  }
}

const age = () => answeredAt ? ` The data shown is from ${clock(answeredAt)}.` : "";

/** @param {string} detail what came in place of its answer, if anything */
export function showSilence(detail) {
  tell("No response", "bad", `This server is not responding${detail && ` (${detail})`}.${age()} Retrying…`);
}

/** @param {string} why */
export function showDenial(why) {
  tell("Access denied", "bad", `This server refuses the request: ${why}.${age()}`);
}

export function showPause() {
  tell("Paused", "warn", `Not refreshed since ${clock(answeredAt || Date.now())}.`);
}
