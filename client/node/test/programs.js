// Finds the programs that the tests start. `npm test` runs this file first, so that a missing one is reported once.
'use strict';

const fs = require('node:fs');
const path = require('node:path');

const ROOT = path.join(__dirname, '../../..');

function find(file, remedy) {
  if (!fs.existsSync(file)) throw new Error(`${file} is missing. ${remedy}`);
  return path.resolve(file);
}

function findLoquetd() {
  const file = process.env.LOQUETD || `${ROOT}/build/release/server/loquetd`;
  return find(file, 'Build it with: tests/parts.sh build release (or set LOQUETD)');
}

function findTsc() {
  const tools = process.env.LQ_NODE_TOOLS || `${ROOT}/client/node/node_modules`;
  return find(`${tools}/.bin/tsc`, 'Install it with: npm ci');
}

module.exports = { ROOT, findLoquetd, findTsc };

if (require.main === module) {
  try {
    findLoquetd();
    findTsc();
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}
