// Warns if a client uses the default endpoint while loquet.conf sends the `loquet` command to other servers.
'use strict';

const { buffer: { Buffer }, fs, path } = require('./builtins').builtins();
const { printable } = require('./errors');
const { callSafely } = require('./reporter');

const SYSTEM_FILE = '/etc/loquet/loquet.conf';
/** The command refuses larger files. */
const SIZE_MAX = 65536;
/** Includes may form a cycle. */
const FILES_MAX = 16;
/** A comment, or else a string or a word. */
const TOKEN = /(?:#|\/\/)[^\r\n]*|\/\*.*?(?:\*\/|$)|"((?:[^"\\\r\n]|\\.)*)"?|([@\w]+)/gs;
const DEFAULT = /^(127\.0\.0\.1|localhost)(:7311)?$/;

let hasChecked = false;

/** @param {object} permission Deno would stop and ask the user for a permission that the program lacks. */
const isGranted = (permission) => (
  (Reflect.get(globalThis, 'Deno')?.permissions.querySync(permission).state ?? 'granted') === 'granted');

/** @param {string} name */
const variable = (name) => (isGranted({ name: 'env', variable: name }) && process.env[name]) || '';

/** Returns the files that the command reads, starting with the one that takes precedence. */
function files() {
  const [named, folder, home] = ['LOQUET_CONFIG', 'XDG_CONFIG_HOME', 'HOME'].map(variable);
  if (named) return [named];
  if (folder.startsWith('/')) return [`${folder}/loquet/loquet.conf`, SYSTEM_FILE];
  return home.startsWith('/') ? [`${home}/.config/loquet/loquet.conf`, SYSTEM_FILE] : [SYSTEM_FILE];
}

/**
 * Opens only a regular file, since a pipe or a device could block, or lose its data to this reader.
 * @param {string} file
 * @returns {string | undefined} undefined if the file is missing or unreadable
 */
function read(file) {
  try {
    const status = isGranted({ name: 'read', path: file }) && fs.statSync(file);
    if (!status || !status.isFile()) return undefined;
    const bytes = Buffer.alloc(Math.min(status.size, SIZE_MAX));
    const descriptor = fs.openSync(file, 'r');
    try {
      return bytes.toString('utf8', 0, fs.readSync(descriptor, bytes, 0, bytes.length, 0));
    } finally {
      fs.closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}

/** Returns the file that gives the command its endpoints, unless they are the default. */
function findOtherEndpoints() {
  const pending = files().map((file) => [file]); // for each file, the places where it may be
  for (let count = 0; count < FILES_MAX && pending.length > 0; count++) {
    let file = '';
    let text;
    for (const place of pending.shift() ?? []) text ??= read(file = place);
    let key = '';
    let endpoints = '';
    const included = [];
    for (const [, string, word] of (text ?? '').matchAll(TOKEN)) {
      if (word) key = word;
      else if (string && key === 'endpoints') endpoints += string;
      else if (string && key === '@include') included.push(string);
    }
    if (endpoints) return DEFAULT.test(endpoints) ? undefined : file;
    const folder = path.dirname(file);
    pending.unshift(...included.slice(0, FILES_MAX)
      .map((name) => (name.startsWith('/') ? [name] : [`${folder}/${name}`, name])));
  }
  return undefined;
}

/** @param {import('../index').Logger} logger */
function warnOfCommandConfig(logger = console) {
  if (hasChecked) return;
  hasChecked = true;
  callSafely(() => {
    const file = findOtherEndpoints();
    return file && logger.warn('loquet: this program uses the default endpoint 127.0.0.1:7311, but the loquet command uses '
      + `the endpoints in '${printable(file)}', so both can hold the same lock. Libraries ignore loquet.conf: set `
      + 'LOQUET_ENDPOINTS, or pass the endpoints to the client');
  }, () => {});
}

module.exports = { isGranted, warnOfCommandConfig };
