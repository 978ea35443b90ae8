// Requests to the node that the page came from. Addresses are relative, so that a proxy may put it under any path.

// The server gives up on a search or a release after 8 s, and says so.
const PATIENCE_MS = 10000;

/** @typedef {Record<string, string | number | boolean>} Query what is "", 0 or false is left out */
/** @typedef {{status: number, body: any}} Answer status 0: none came; body null: it is no JSON */

/** @param {string} route @param {Query} query */
function address(route, query) {
  const given = Object.entries(query).filter(([, value]) => value).map(([name, value]) => [name, String(value)]);
  return `v1/${route}${given.length ? "?" : ""}${new URLSearchParams(given)}`;
}

/**
 * @param {string} url @param {RequestInit} options @param {AbortController} control @param {number} patienceMs
 * @returns {Promise<Answer>}
 */
async function request(url, options, control, patienceMs) {
  const timer = setTimeout(() => control.abort(), patienceMs);
  try {
    const response = await fetch(url, { ...options, cache: "no-store", signal: control.signal });
    return { status: response.status, body: await response.json().catch(() => null) };
  } catch {
    return { status: 0, body: null };
  } finally {
    clearTimeout(timer);
  }
}

/** @param {string} route @param {Query} query @param {object} body */
export function post(route, query, body) {
  const options = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  return request(address(route, query), options, new AbortController(), PATIENCE_MS);
}

/**
 * Why an answer is of no use.
 * @param {Answer} answer @returns {string}
 */
export function complaint({ status, body }) {
  return status === 0 ? "no response" : (body && body.message) || `unexpected response, HTTP ${status}`;
}

/**
 * A question that is asked again and again, never twice at a time. When it changes, the answer to the old one is dropped.
 * @template T
 */
export class Feed {
  /**
   * @param {string} route
   * @param {(body: T) => void} show
   * @param {(why: string) => void} fail not for a node that falls silent: the last answer stays, and health.js tells
   */
  constructor(route, show, fail) {
    this.route = route;
    this.show = show;
    this.fail = fail;
    this.url = "";
    this.answeredAt = -Infinity;
    /** @type {AbortController | null} */
    this.pending = null;
  }

  /** Forgets the question, so that the next poll asks at once. */
  reset() {
    if (this.pending) {
      this.pending.abort();
    }
    this.pending = null;
    this.answeredAt = -Infinity;
  }

  /** @param {Query} query @param {number} restMs for so long an answer is good enough */
  async poll(query, restMs = 0) {
    const url = address(this.route, query);
    if (url !== this.url) {
      this.reset();
    }
    if (this.pending || performance.now() < this.answeredAt + restMs) {
      return;
    }
    const control = new AbortController();
    this.url = url;
    this.pending = control;
    const answer = await request(url, {}, control, PATIENCE_MS);
    if (this.pending === control) {
      this.take(answer);
    }
  }

  /** @param {Answer} answer */
  take(answer) {
    this.pending = null;
    if (answer.status === 200 && answer.body) {
      this.answeredAt = performance.now();
      this.show(answer.body);
    } else if (answer.body || this.answeredAt === -Infinity) {
      this.fail(complaint(answer));
    }
  }
}

/** @param {string} route @param {number} patienceMs */
export const get = (route, patienceMs) => request(address(route, {}), {}, new AbortController(), patienceMs);
