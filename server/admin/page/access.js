// Shows who is signed in, and tells the views what that identity may do. The server still checks every request.

import { byId, el, render, set } from "./dom.js";
import { foreign, literal } from "./text.js";
import { fragmentOf } from "./widgets.js";

/** @type {Caller | undefined} undefined without a certificate, when everything is allowed */
let caller;

/** @param {Permission} permission @param {string} key */
const covers = (permission, key) => permission.prefix === undefined ? permission.key === key : key.startsWith(permission.prefix);

/**
 * If the server has left out some permissions, the page offers everything.
 * @param {(permission: Permission) => boolean} fits
 */
const may = fits => !caller || caller.more || caller.permissions.some(fits);

/** @param {string} key */
export const maySee = key => may(permission => covers(permission, key));

/** @param {string} prefix */
export const mayList = prefix => may(permission => permission.prefix !== undefined && covers(permission, prefix));

/** @param {string} key */
export const mayAdminister = key => may(permission => permission.right === "admin" && covers(permission, key));

/** Returns the prefixes that the caller may list, without those that a shorter one covers. */
function prefixes() {
  const all = [...new Set(caller ? caller.permissions.flatMap(({ prefix }) => prefix === undefined ? [] : [prefix]) : [""])];
  return all.filter(prefix => !all.some(other => other !== prefix && prefix.startsWith(other))).sort();
}

/**
 * Returns the widest prefix that the caller may list around `prefix`, or else the first one, or undefined if there is none.
 * @param {string} prefix
 */
export function scopeOf(prefix) {
  const all = prefixes();
  return all.length === 0 ? undefined : all.find(scope => prefix.startsWith(scope)) || all[0];
}

/** @param {Record<string, string>} view the place in which a prefix opens */
export function scopeLinks(view = {}) {
  const keys = new Set(caller ? caller.permissions.flatMap(({ key }) => key === undefined || mayList(key) ? [] : [key]) : []);
  /** @param {string} label @param {Record<string, string>} place */
  const link = (label, place) => [" ", set(el("a", literal(label)), { href: fragmentOf(place) })];
  return [...prefixes().map(prefix => link(`${prefix}*`, { ...view, prefix })), ...[...keys].sort().map(key => link(key, { key }))].flat();
}

/** @param {Status} status */
export function showAccess(status) {
  caller = status.caller;
  const isAnonymous = !caller && status.security !== null && status.security.authenticates;
  byId("caller").hidden = !caller && !isAnonymous;
  render("caller", caller ? ["Signed in as ", el("b", foreign(caller.name))] : "Not signed in");
  byId("scopes").hidden = scopeOf("") === "";
  render("scopes", "You may see:", scopeLinks());
}
