// Imports the Node.js built-in modules for the ESM entry points. See builtins.js.
import asyncHooks from 'node:async_hooks';
import buffer from 'node:buffer';
import crypto from 'node:crypto';
import diagnostics from 'node:diagnostics_channel';
import dns from 'node:dns';
import events from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import perfHooks from 'node:perf_hooks';
import timers from 'node:timers';
import tls from 'node:tls';
import url from 'node:url';
import util from 'node:util';
import workerThreads from 'node:worker_threads';
import registry from './builtins.js';

registry.provide({
  asyncHooks, buffer, crypto, diagnostics, dns, events, fs, net, os, path, perfHooks, timers, tls, url, util, workerThreads,
});
