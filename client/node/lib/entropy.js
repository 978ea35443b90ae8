// Random bits that differ between copies of a process that are restored from one snapshot. node:crypto cannot supply
// them, because its generator lives in the process, and is copied too.
'use strict';

const { crypto: { randomBytes }, fs: { closeSync, fstatSync, openSync, readSync } } = require('./builtins').builtins();
const { now } = require('./clock');
const { CLAIM_BYTES } = require('./limits');

const NO_DEVICE = -1;

/** @type {number | undefined} the descriptor of /dev/urandom, which stays open from its first use */
let device;
/** Reading into a new array would cost more than copying this one. */
const bits = new Uint8Array(CLAIM_BYTES);

/** Returns a descriptor, NO_DEVICE, or undefined if a later attempt may succeed. */
function openDevice() {
  try {
    const descriptor = openSync('/dev/urandom', 'r');
    if (fstatSync(descriptor).isCharacterDevice()) return descriptor;
    closeSync(descriptor); // On Windows, anyone can create a file with this path.
  } catch (error) {
    if (['EMFILE', 'ENFILE'].includes(/** @type {NodeJS.ErrnoException} */ (error).code ?? '')) return undefined;
  }
  return NO_DEVICE;
}

/** Returns whether the system's generator filled `bits`. */
function readDevice() {
  device ??= openDevice();
  try {
    return device !== undefined && device !== NO_DEVICE && readSync(device, bits, 0, bits.length, null) === bits.length;
  } catch {
    return false;
  }
}

/** Returns the bits of a new claim. Without /dev/urandom, only the clocks tell copies apart. */
function drawClaim() {
  if (readDevice()) return bits.slice();
  const clocks = new Uint8Array(Float64Array.of(now(), Date.now()).buffer);
  return randomBytes(CLAIM_BYTES).map((byte, at) => byte ^ clocks[at]);
}

module.exports = { drawClaim };
