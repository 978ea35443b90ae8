// Random bits that differ between copies of a process that are restored from one snapshot. node:crypto cannot supply
// them, because its generator lives in the process, and is copied too.
'use strict';

const { crypto: { randomBytes }, fs: { closeSync, fstatSync, openSync, readSync } } = require('./builtins').builtins();
const { now } = require('./clock');
const { isGranted } = require('./command-config');
const { CLAIM_BYTES } = require('./limits');
const { after } = require('./real-timers');

/** How long the device stays open, or a failure to open it is remembered. Opening costs more than several reads. */
const KEEP_MS = 1000;

/** @type {{descriptor?: number, isUsable: boolean} | undefined} */
let device;
/** Reading into a new array would cost more than copying this one. */
const bits = new Uint8Array(CLAIM_BYTES);

function closeDevice() {
  const descriptor = device?.descriptor;
  device = undefined;
  try {
    if (descriptor !== undefined) closeSync(descriptor);
  } catch {
    // A test has replaced the file system meanwhile.
  }
}

/** Returns whether the system's generator filled `bits`. */
function readDevice() {
  try {
    if (!device) {
      device = { isUsable: false };
      after(closeDevice, KEEP_MS, false);
      if (!isGranted({ name: 'read', path: '/dev/urandom' })) return false;
      device.descriptor = openSync('/dev/urandom', 'r');
      // On Windows, anyone can create a file with this path.
      device.isUsable = fstatSync(device.descriptor).isCharacterDevice();
    }
    return device.isUsable && readSync(device.descriptor ?? -1, bits, 0, bits.length, null) === bits.length;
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
