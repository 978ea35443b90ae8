// The members as this node sees them, and who led when.

import { el, render, set } from "./dom.js";
import { clock, count, duration, foreign } from "./text.js";
import { DISK_TROUBLE } from "./upkeep.js";

// Of the time line, so that an election of some milliseconds can be seen in a week.
const THINNEST_PERCENT = 1;

// The member address of a durable server that has begun to grow.
const NO_ADDRESS = "0.0.0.0:0";

/** @param {Status} status @param {Member} member @returns {import("./dom.js").Content[] | false} what is wrong with another node */
export function linkTrouble(status, member) {
  const peer = (status.peers || []).find(({ node }) => node === member.node);
  if (!peer) {
    return ["Not connected"];
  }
  if (peer.up) {
    return peer.health === "unreachable" && ["Connected, but does not respond"];
  }
  return [`Disconnected for ${duration(peer.changed_ago_ms)}`, peer.reason && ": ", foreign(peer.reason)];
}

/** @param {Status} status @param {Member} member */
function memberItem(status, member) {
  const self = member.node === status.node;
  const trouble = !self && linkTrouble(status, member);
  let state = member.leader ? el("span.state.good", "leader") : el("span.state", self ? status.role : "connected");
  if (trouble) {
    state = el("span.state.bad", "unreachable");
  } else if (self && !status.ready) {
    state = el("span.state.warn", "not ready");
  }
  const { health = "" } = self ? status : (status.peers || []).find(({ node }) => node === member.node) || {};
  const [weakness, tone] = DISK_TROUBLE[health] || (health === "behind" ? ["behind", "warn"] : []);
  const item = el("li",
    el("div.bar", el("span", `Node ${member.node}`, self && el("span.quiet", " (this node)")),
      !trouble && !!weakness && el(`span.state.${tone}`, weakness), state),
    el("small", `${member.role} · `, member.address === NO_ADDRESS ? "no peer address yet" : foreign(member.address)),
    trouble && el("small", ...trouble));
  return set(item, { "data-id": member.node });
}

/** @param {Status} status */
export function showNodes(status) {
  const facts = `Up for ${duration(status.uptime_ms)}, with ${count(status.connections, "connection")}.`;
  if (!status.members) {
    render("nodes", el("p", "This is an in-memory server."), el("p.note", facts));
  } else if (status.members.length === 0 || (status.creation && status.creation.state === "awaits_init")) {
    render("nodes", el("p", "This node is not part of a cluster yet."), el("p.note", facts));
  } else if (status.durable) {
    render("nodes", el("p", "This is a durable server. It runs alone, and keeps its locks across restarts."), el("p.note", facts));
  } else {
    render("nodes", el("ul", status.members.map(member => memberItem(status, member))),
      el("p.note", `As seen by node ${status.node} in term ${status.term}. ${facts}`));
  }
}

/** @param {number | null} leader */
const nameOf = leader => leader === null ? "No node" : `Node ${leader}`;

/** @param {LeaderChange[]} changes @param {number | null} leader */
function lane(changes, leader) {
  const edges = [...changes.map(change => 100 - 100 * change.ago_ms / (changes[0].ago_ms || 1)), 100];
  const bars = changes.map((change, at) => {
    const width = Math.max(edges[at + 1] - edges[at], THINNEST_PERCENT);
    const place = { x: `${Math.min(edges[at], 100 - width)}%`, width: `${width}%`, height: "100%" };
    return change.leader === leader && set(el("rect"), place);
  });
  return [el("small", nameOf(leader)), el(leader === null ? "svg.nobody" : "svg", bars)];
}

/** @param {LeaderChange[]} changes at least one */
function timeline(changes) {
  const leaders = [...new Set(changes.map(change => change.leader))].sort((a, b) => (a || Infinity) - (b || Infinity));
  const axis = el("small.axis", el("span", `${duration(changes[0].ago_ms)} ago`), el("span", "now"));
  const last = changes[changes.length - 1];
  return [
    set(el("div.lanes", leaders.flatMap(leader => lane(changes, leader)), axis), { "aria-hidden": true }),
    el("p.note", `${nameOf(last.leader)} has been leader for ${duration(last.ago_ms)}.`),
  ];
}

/** @param {Activity} activity */
export function showLeaders({ leaders, as_of: now }) {
  render("timeline", leaders.length ? timeline(leaders) : el("p.quiet", "This node has not seen a leader yet."));
  render("leaders", leaders.map((change, at) => {
    const lastedMs = change.ago_ms - (at + 1 < leaders.length ? leaders[at + 1].ago_ms : 0);
    return el("li", `${nameOf(change.leader)} for ${duration(lastedMs)}`,
      el("small", `term ${change.term}, from ${clock(now.wall_ms - change.ago_ms)}`));
  }).reverse());
}
