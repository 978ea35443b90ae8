// The only place that loads Node.js built-in modules.
//
// A bundle in ESM format cannot require() them. The ESM entry points therefore import them (import-builtins.mjs) and
// provide them here before the rest of the package is loaded.
'use strict';

const load = () => ({
  asyncHooks: require('node:async_hooks'),
  buffer: require('node:buffer'),
  crypto: require('node:crypto'),
  diagnostics: require('node:diagnostics_channel'),
  dns: require('node:dns'),
  events: require('node:events'),
  fs: require('node:fs'),
  net: require('node:net'),
  os: require('node:os'),
  path: require('node:path'),
  perfHooks: require('node:perf_hooks'),
  timers: require('node:timers'),
  tls: require('node:tls'),
  url: require('node:url'),
  util: require('node:util'),
  workerThreads: require('node:worker_threads'),
});

/** @type {ReturnType<typeof load> | undefined} */
let modules;

/** @param {ReturnType<typeof load>} imported */
function provide(imported) {
  modules ??= imported;
}

function builtins() {
  modules ??= load();
  return modules;
}

module.exports = { provide, builtins };
