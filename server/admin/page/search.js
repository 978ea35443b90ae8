// A list that follows a search form.
//
// The server lists the keys of a prefix in an order of its own, so the key that was typed in full may be on any page. It is
// therefore asked for separately. From the first keystroke until both answers are in, the old results are marked as such.

import { maySee, mayList } from "./access.js";
import { Feed } from "./api.js";
import { byId, set } from "./dom.js";

const TYPING_MS = 300;

/**
 * @template T
 * @typedef {object} Results
 * @property {string} form the id of the form
 * @property {string} region the id of the element around the results
 * @property {string} route
 * @property {() => void} submit reads the form, and polls
 * @property {(listing: T | null, exact: OneLock | null) => void} show each is null if the caller may not see it
 * @property {(why: string) => void} fail
 */

/** @template T */
export class Search {
  /** @param {Results<T>} results */
  constructor(results) {
    this.results = results;
    this.typing = 0;
    this.question = "";
    /** @type {{listing?: T | null, exact?: OneLock | null}} what has not come yet is missing */
    this.answers = {};
    /** @type {Feed<T>} */
    this.list = new Feed(results.route, listing => this.take({ listing }), why => {
      delete this.answers.listing;
      results.fail(why);
      this.markBusy(false);
    });
    /** @type {Feed<OneLock>} */
    this.exact = new Feed("lock", exact => this.take({ exact }), () => this.take({ exact: null }));
    byId(results.form).addEventListener("input", () => {
      clearTimeout(this.typing);
      this.typing = setTimeout(() => this.submit(), TYPING_MS);
      this.markBusy(true);
    });
    byId(results.form).addEventListener("submit", event => {
      event.preventDefault();
      this.submit();
    });
  }

  /** @param {boolean} isAsking */
  markBusy(isAsking) {
    set(byId(this.results.region), { "aria-busy": isAsking || this.typing !== 0 });
  }

  submit() {
    this.reset();
    this.results.submit();
  }

  /** @param {{listing?: T | null, exact?: OneLock | null}} answer */
  take(answer) {
    const { listing, exact } = Object.assign(this.answers, answer);
    if (listing !== undefined && exact !== undefined) {
      this.markBusy(false);
      this.results.show(listing, exact);
    }
  }

  /**
   * @param {import("./api.js").Query & {prefix: string}} query
   * @param {string} key what the reader has typed, or "" to look for no single key
   * @param {number} restMs
   */
  poll(query, key, restMs = 0) {
    const question = JSON.stringify([query, key]);
    if (question !== this.question) {
      this.question = question;
      this.answers = {};
      [this.list, this.exact].forEach(feed => feed.reset());
      this.markBusy(true);
    }
    if (mayList(query.prefix)) {
      this.list.poll(query, restMs);
    } else {
      this.take({ listing: null });
    }
    if (key && maySee(key)) {
      this.exact.poll({ key, limit: 1 });
    } else if (this.answers.exact !== null) {
      this.take({ exact: null });
    }
  }

  reset() {
    clearTimeout(this.typing);
    this.typing = 0;
    [this.list, this.exact].forEach(feed => feed.reset());
  }
}
