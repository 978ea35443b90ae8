// The state of an election, as an event of a watch reports it. The fields are documented in index.d.ts.
'use strict';

const { buffer: { Buffer }, util: { inspect } } = require('./builtins').builtins();
const { printable } = require('./errors');
const { splitName } = require('./holder');

class Leader {
  /** @param {import('./wire').WatchEvent} event */
  constructor({ name, value }) {
    const names = splitName(name);
    this.identity = names.identity;
    this.name = names.name;
    if (names.remoteAddress) this.remoteAddress = names.remoteAddress;
    // A copy, because the observer compares the event with later ones.
    /** @type {Uint8Array} */ this.value = Buffer.from(value);
    this.text = value.toString();
  }

  toJSON() {
    return { ...this, value: Buffer.from(this.value).toString('base64') };
  }

  /** @param {number} _ @param {import('node:util').InspectOptions} options */
  [inspect.custom](_, options) {
    const fields = Object.entries(this).map(([name, field]) => [name, name === 'value' ? field : printable(field)]);
    return `Leader ${inspect(Object.fromEntries(fields), options)}`;
  }
}

class ElectionState {
  /** @param {import('./wire').WatchEvent} event */
  constructor(event, { reset = false } = {}) {
    this.leader = event.holders > 0 ? new Leader(event) : null;
    this.holders = event.holders;
    this.instance = event.instance;
    this.revision = event.revision;
    this.reset = reset;
  }

  /** @returns {Record<string, unknown>} */
  toJSON() {
    const { leader, holders, instance, revision, reset } = this;
    return { leader, holders, instance: String(instance), revision: String(revision), reset };
  }
}

module.exports = { ElectionState };
