// Warns once if a client has never reached a ready server. A call that waits would otherwise hide a wrong endpoint.
'use strict';

const { Alarm, now, runningTime } = require('./clock');
const { timedOut, unresolved } = require('./failures');
const { FIRST_CONTACT_TIMEOUT_MS } = require('./limits');

class FirstContact {
  #router;
  #isSettled = false;
  #endsAt = 0;
  #alarm = new Alarm(() => this.#check());

  /** @param {import('./router').Router} router */
  constructor(router) {
    this.#router = router;
  }

  expect() {
    if (this.#isSettled || !this.#router.events.logs) return;
    this.#isSettled = true;
    this.#endsAt = runningTime() + FIRST_CONTACT_TIMEOUT_MS;
    this.#check();
  }

  cancel() {
    this.#isSettled = true;
    this.#alarm.clear();
  }

  #check() {
    const left = this.#endsAt - runningTime();
    if (left > 0) {
      this.#alarm.set(now() + left);
      return;
    }
    const dialed = new Set(this.#router.connections().map(({ server }) => server));
    const causes = this.#router.servers.inOrder().map((server) => {
      const { failure, address, endpoint: { host, label } } = server;
      if (failure) return address ? failure.text : `${label}: ${failure.text}`;
      if (!address) return `${label}: ${unresolved(host).text}`;
      return dialed.has(server) ? timedOut(label).text : `${label} has not been tried yet`;
    });
    const text = `the client has never connected to a ready server: ${[...new Set(causes)].join('; ')}`;
    this.#router.events.log('warn', text, 'first contact');
  }
}

module.exports = { FirstContact };
