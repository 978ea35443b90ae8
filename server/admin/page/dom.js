// Makes elements, and brings those on the page up to date without disturbing the reader. Strings only ever become text.
//
// A view builds all of its content anew and hands it to render(), which changes only what differs. Elements are matched
// by their data-id, else by tag and order. The one that has the focus is never moved; if it is a row that is no more, it
// stays, struck out, until the focus leaves. A region in which text is selected stands still.

/** @typedef {Node | string | false} Part */
/** @typedef {Part | Part[]} Content */

const SVG_TAGS = ["svg", "rect", "polyline", "polygon", "path", "title"];

/** @param {string} id */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const field = id => /** @type {HTMLInputElement} */ (byId(id));

/**
 * @param {string} selector a tag, and perhaps classes: "p.note"
 * @param {Content[]} content `false` is left out
 */
export function el(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  const made = SVG_TAGS.includes(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  made.classList.add(...classes.filter(Boolean));
  for (const part of content.flat()) {
    if (part) {
      made.append(part);
    }
  }
  return made;
}

/**
 * @template {Element} T
 * @param {T} element
 * @param {Record<string, string | number | boolean>} attributes
 */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (element.getAttribute(name) !== String(value)) {
      element.setAttribute(name, String(value));
    }
  }
  return element;
}

/** @param {Node} node */
const identity = node => node.nodeName + (node instanceof Element ? ` ${node.getAttribute("data-id")}` : "");

/** @param {Node} node */
const hasFocus = node => node.contains(document.activeElement);

/** @param {Node} old @param {Node} fresh */
function patch(old, fresh) {
  if (old instanceof Element && fresh instanceof Element) {
    old.getAttributeNames().filter(name => !fresh.hasAttribute(name)).forEach(name => old.removeAttribute(name));
    set(old, Object.fromEntries([...fresh.attributes].map(({ name, value }) => [name, value])));
    patchChildren(old, fresh);
  } else if (old.nodeValue !== fresh.nodeValue) {
    old.nodeValue = fresh.nodeValue;
  }
  if (old instanceof HTMLButtonElement && fresh instanceof HTMLButtonElement) {
    old.onclick = fresh.onclick;
  }
  return old;
}

/** @param {Element} parent @param {Element} fresh */
function patchChildren(parent, fresh) {
  const before = [...parent.childNodes];
  const unused = before.map(node => ({ node, id: identity(node) }));
  const wanted = [...fresh.childNodes].map(child => {
    const id = identity(child);
    const at = unused.findIndex(old => old.id === id);
    return at < 0 ? child : patch(unused.splice(at, 1)[0].node, child);
  });
  for (const { node } of unused) {
    if (node instanceof Element && hasFocus(node)) {
      set(node, { "aria-description": "no longer in this list" }).classList.add("gone");
      wanted.splice(before.indexOf(node), 0, node);
    } else {
      node.remove();
    }
  }
  arrange(parent, wanted);
}

/** @param {Element} parent @param {Node[]} wanted all of its children and the new ones, in order */
function arrange(parent, wanted) {
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next || hasFocus(node)) {
      next = node.nextSibling;
    } else {
      parent.insertBefore(node, next);
    }
  }
}

/** @param {string} id @param {Content[]} content */
export function render(id, ...content) {
  const region = byId(id);
  const selection = getSelection();
  const selected = selection !== null && !selection.isCollapsed && selection.getRangeAt(0).intersectsNode(region);
  region.classList.toggle("still", selected);
  if (!selected) {
    patchChildren(region, el("div", ...content));
  }
}

/** Drops the selection, which would keep what the reader has just asked for from being shown. */
export function thaw() {
  const selection = getSelection();
  if (selection && !selection.isCollapsed) {
    selection.removeAllRanges();
  }
}

/**
 * For when the reader has asked for something else.
 * @param {string} id @param {Content[]} content
 */
export function replace(id, ...content) {
  byId(id).replaceChildren(...el("div", ...content).childNodes);
}

/**
 * Sets a live region, which screen readers speak whenever it is touched.
 * @param {string} id @param {string} text @param {string} classes
 */
export function announce(id, text, classes) {
  const region = set(byId(id), { class: classes });
  if (region.textContent !== text) {
    region.textContent = text;
  }
}
