// The work that every Node.js application does under a lock; see jobs.py. It uses no timer, because jest may fake them.
'use strict';

const aborted = (signal) => new Promise((resolve) => signal.addEventListener('abort', resolve));

// The caller passes the modules, so that an ES bundle contains no require() other than those of the package under test.
exports.run = async ({ fs, LostError }, client, key, step = () => {}) => {
  const record = (event, fields) => {
    fs.appendFileSync(process.env.LEDGER, `${JSON.stringify({ event, key, pid: process.pid, ...fields })}\n`);
  };
  record('start');
  try {
    await client.using(key, { wait: 60_000, lease: 5000 }, async ({ token, signal, check }) => {
      record('enter', { token: Number(token) });
      step();
      await (key === 'endless' ? aborted(signal) : fs.promises.readFile(process.env.LEDGER));
      check();
      record('leave', { token: Number(token) });
    });
    record('done');
  } catch (error) {
    if (!(error instanceof LostError)) throw error;
    record('lost', { text: error.message });
  }
};
