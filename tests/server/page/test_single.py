"""The page of a single server: finding locks, freeing them, and how it treats its reader and its server."""

import pathlib
import struct
import subprocess
import time

from tests.server.page.pagecase import LONG_MS, Keys, PageCase
from tests.server.page.reverse_proxy import PATH, Proxy
from tests.support import lqprograms, lqwire

SOURCES = pathlib.Path(__file__).parents[3] / "server/admin/page"
NEXT = "button:last-of-type"
PREVIOUS = "button:first-of-type"


class SingleCase(PageCase):
    """web-3 holds the key `nightly`, and web-4 waits for it."""

    def setUp(self):
        super().setUp()
        self.node = self.single()
        self.holder = self.client(self.node, "web-3")
        self.token = self.hold(self.holder, "nightly")
        self.waiter = self.join(self.client(self.node, "web-4"), "nightly")


class Locks(SingleCase):
    def test_a_queue_is_freed_by_keyboard_alone(self):
        self.open(self.node)
        self.see("#queues tr", "nightly", "web-3")
        self.press(Keys.TAB * 4)
        self.assertRegex(self.focused().accessible_name, "Force release nightly, held by .* web-3")
        self.press(Keys.ENTER)
        self.see("#grant", "nightly", "web-3", str(self.token))
        self.confirm("<b>stuck</b>" + Keys.TAB + "Ada")
        self.see("#outcome", "Released")
        self.assertGreater(self.granted(self.waiter), self.token)
        self.assertEqual(self.holder.renew(b"nightly", self.token).op, "N")
        self.see("#queues", "No clients are waiting")
        self.press(Keys.ENTER)
        self.until("the focus is back", lambda: self.focused().tag_name == "h1")
        self.click("#locks a")
        self.see("#history tr", "Force-released", "web-3", "Ada", "<b>stuck</b>")
        self.click("#lost")
        self.see_all("#history .state", ["Late renewal", "Force-released"])
        self.assertNotIn("unknown", self.texts("#history")[0])

    def test_a_loss_is_told_from_an_expiry(self):
        token = self.hold(self.holder, "job", lease_ms=1000)
        self.assertEqual(self.client(self.node, "web-5").share(b"job", self.owner(), LONG_MS, LONG_MS, 1).op, "A")
        self.open(self.node, "#key=job")
        self.see("#history tr", "Expired", "web-3", "minimum hold")
        self.holder.release(b"job", token)
        self.see("#history tr", "Late release", "web-3", "lost the lock")
        self.click("#back")
        self.see_all("#figures > :last-child b", ["1"])

    def test_a_long_lease_is_not_taken_for_its_first_minute(self):
        command = [lqprograms.find("LOQUET"), "acquire", "--endpoints=%s:%d" % self.node.client, "--lease=5m", "--wait=200", "nightly"]
        waiting = self.enterContext(subprocess.Popen(command, env={"LOQUET_CONFIG": "/dev/null"}, stdout=subprocess.DEVNULL))
        self.addCleanup(waiting.kill)
        self.open(self.node, "#key=nightly")
        self.see("#queue", "first lease of 1\u00a0min", "extends it once granted")
        self.holder.release(b"nightly", self.token)
        self.waiter.release(b"nightly", self.granted(self.waiter))
        self.see("#holders", "of 5\u00a0min")
        self.see("#history tr", "Granted from queue", "first lease of 1\u00a0min")

    def test_the_events_of_claims_are_explained(self):
        def attempt(client, key, number):
            numbers = struct.pack(">IIHQ16sIQH", LONG_MS, LONG_MS, 1, self.owner(), b"claim", number, 0, 0)
            client.send(b"Q" + numbers + key + b"\n")
            client.look(key)

        client = self.client(self.node, "web-5")
        for key in (b"free", b"nightly"):
            attempt(client, key, 1)
            attempt(client, key, 2)
        client.close()
        self.open(self.node, "#key=nightly")
        self.see("#history tr", "Superseded", "web-5", "took this place in the queue")
        self.see("#history tr", "Suspended", "web-5", "keeps its place")
        self.holder.send(b"Z" + struct.pack(">Q16sI", self.owner(), b"claim", 2) + b"free\n")
        self.open(self.node, "#key=free")
        self.see("#history tr", "Superseded", "never received this grant. Its retry replaced it")
        self.see("#history tr", "Abandoned", "never received this grant, and gave it up. By", "web-3")

    def test_nothing_is_released_without_a_reason(self):
        self.open(self.node)
        self.click("#queues button")
        for blank in ("", " ", "\u00a0\u200b"):
            self.confirm(blank)
            self.assertEqual(self.find("#reason").get_property("validationMessage"), "Enter a reason.")
        self.click("#cancel")
        self.see_all("dialog", [])
        self.assertEqual(self.holder.renew(b"nightly", self.token).op, "K")

    def test_a_later_grant_is_left_alone(self):
        self.open(self.node, "#key=nightly")
        self.click("#holders button")
        self.holder.release(b"nightly", self.token)
        later = self.granted(self.waiter)
        self.see("#holders", str(later))
        self.confirm()
        self.see("#outcome", "had already ended")
        self.assertEqual(self.waiter.renew(b"nightly", later).op, "K")

    def test_a_lost_decision_is_unknown(self):
        proxy = self.enterContext(Proxy(self.node))
        proxy.loses_decisions = True
        self.browser.get(proxy.url)
        self.click("#queues button")
        self.confirm()
        self.see("#outcome", "unknown")
        proxy.loses_decisions = False
        self.click("#confirm")
        self.see("#outcome", "has ended", "earlier request")

    def test_search_pages_and_the_way_back(self):
        keys = [f"job/{n:02}" for n in range(25)]
        for key in keys:
            self.hold(self.holder, key)
        self.open(self.node)
        self.find("#prefix").send_keys("job/")
        self.see_all("#locks a", keys[:20])
        self.click(f"#locks-pages {NEXT}")
        self.see_all("#locks a", keys[20:])
        self.click("#locks a")
        self.see_all("h1", ["job/20"])
        self.browser.back()
        self.see_all("#locks a", keys[20:])
        self.click(f"#locks-pages {PREVIOUS}")
        self.see_all("#locks a", keys[:20])
        self.click("option[value=queues]")
        self.see("#locks", "No clients are waiting")
        self.open(self.node, "#show=waiting")
        self.see_all("#locks a", ["nightly"])

    def test_holders_and_queue_have_pages_of_their_own(self):
        tokens = [str(self.hold(self.holder, "pool", limit=30)) for _ in range(21)]
        for _ in range(22):
            self.join(self.waiter, "pool")
        self.open(self.node, "#key=pool")
        self.click(f"#queue-pages {NEXT}")
        self.see_all("#queue td:first-child", ["21", "22"])
        self.see_all("#holders code", tokens[:20])
        self.click(f"#holders-pages {NEXT}")
        self.see_all("#holders code", tokens[20:])
        self.click("#holders button")
        self.see("#grant", tokens[20], "20 other holders")

    def test_a_pool_shows_who_has_which_slot(self):
        pool = {"limit": 3, "pool": lqwire.pool_digest(3), "lease_ms": 250_000}
        self.holder.claim(b"gpus", self.owner(), b"a" * 16, **pool)
        self.hold(self.holder, "gpus", limit=3)
        self.holder.claim(b"gpus", self.owner(), b"b" * 16, **pool)
        self.waiter.send(lqwire.claim_frame(b"gpus", self.owner(), b"c" * 16, wait_ms=250_000, **pool))
        self.open(self.node)
        self.see("#locks tr:last-child", "in slot 0", "and 2 others")
        self.click("#locks tr:last-child a")
        self.see_all("#holders td[data-title=Slot]", ["0", "none", "1"])
        self.see("#summary", "a pool of 3 slots")
        self.see("#queue", "a pool of 3 slots")
        self.click("#holders button")
        self.see("#grant", "Slot\n0")
        self.open(self.node, "#key=nightly")
        self.see("#summary", "an exclusive lock")
        self.assertEqual(self.texts("#holders td[data-title=Slot]"), [])

    def test_keys_and_names_stay_text(self):
        key = "\ufeff<img src=x>&amp;\"'\0\r\x1b\u202e+%41#?=é🔒 "
        shown = "U+FEFF<img src=x>&amp;\"'U+0000U+000DU+001BU+202E+%41#?=é🔒U+0020"
        self.hold(self.client(self.node, "<i>name</i>"), key)
        self.open(self.node)
        self.see_all("#locks a", ["nightly", shown])
        self.click("#locks tr:last-child a")
        self.browser.refresh()
        self.see_all("h1", [shown])
        self.click("#holders button")
        self.see("#grant", shown, "<i>name</i>")
        self.confirm()
        self.see("#summary", "is free")
        self.assertEqual(self.texts("img, i"), [])

    def test_a_key_can_be_pasted_into_the_address(self):
        for key in ("a+b", "a b", "r&d=1"):
            self.hold(self.client(self.node, f"holder of {key}"), key)
            self.open(self.node, f"#key={key}")
            self.see("#holders", f"holder of {key}")
        self.open(self.node, "#prefix=a+&show=")
        self.see_all("#locks a", ["a+b"])
        self.find("#prefix").send_keys(Keys.BACKSPACE, " ", Keys.ENTER)
        self.browser.refresh()
        self.click("#locks a")
        self.see("#holders", "holder of a b")

    def test_values_stay_text(self):
        hostile, shown = "<img src=x>\0\x1b\u202e", "<img src=x>U+0000U+001BU+202E"
        for value in ((hostile + "v" * 1000).encode(), b"\xff<i>", b""):
            self.holder.send(lqwire.value_frame(b"leader", self.owner(), value, 250_000, 250_000))
        self.open(self.node)
        self.see_all("#locks .value", ["value: " + shown + "v" * 46 + "…"])
        self.click("#locks tr:last-child a")
        self.see_all("#holders .value, #queue .value", ["value: " + shown + "v" * 1000, "value (base64): /zxpPg=="])
        self.assertEqual(self.texts("img, i"), [])
        self.screen(360, "light")
        self.assertLessEqual(self.script("return document.documentElement.scrollWidth"), 360)

    def test_it_says_what_it_cannot_show(self):
        node = self.single("--history-bytes=0")
        self.open(node, "#key=nightly")
        self.see("#history", "keeps no history")
        self.open(node, "#key=" + "k" * 1025)
        self.see("#holders", "Failed to load", "key")


class Manners(SingleCase):
    def test_refreshing_leaves_the_focus(self):
        token = self.hold(self.holder, "other")
        self.open(self.node)
        link = self.find("#locks tr:last-child a")
        self.script("arguments[0].focus()", link)
        self.holder.release(b"nightly", self.token)
        self.see_all("#locks a", ["other", "nightly"])
        self.holder.release(b"other", token)
        self.see("#locks .gone", "other")
        self.assertEqual(self.focused(), link)
        self.press(Keys.TAB)
        self.see_all("#locks a", ["nightly"])

    def test_refreshing_leaves_the_selection(self):
        self.open(self.node, "#key=nightly")
        self.script("getSelection().selectAllChildren(arguments[0])", self.find("#holders code"))
        self.holder.release(b"nightly", self.token)
        self.see("#queue", "No waiters.")
        self.assertEqual(self.script("return String(getSelection())"), str(self.token))
        self.script("getSelection().empty()")
        self.see("#holders", "web-4")

    def test_a_selection_does_not_hold_back_what_the_reader_asks_for(self):
        def select(selector):
            self.script("getSelection().selectAllChildren(arguments[0])", self.find(selector))

        keys = [f"job/{n:02}" for n in range(25)]
        for key in keys:
            self.hold(self.holder, key)
        self.open(self.node, "#prefix=job/")
        select("#locks code")
        self.click(f"#locks-pages {NEXT}")
        self.see_all("#locks a", keys[20:])
        select("#locks code")
        self.open(self.node, "#prefix=n")
        self.see_all("#locks a", ["nightly"])
        self.click("#locks a")
        select("#history code")
        self.click("#lost")
        self.see("#history", "No events")

    def test_a_proxy_may_serve_it_under_a_path(self):
        proxy = self.enterContext(Proxy(self.node))
        self.browser.get(proxy.url)
        self.click("#locks a")
        self.browser.refresh()
        self.see("#history", "Granted")
        self.click("#reserve-key button")
        self.confirm("freeze")
        self.see("#outcome", "Reserved.")
        self.click("#cancel")
        self.click(".brand")
        self.see("#reservations", "freeze")
        self.assertEqual([path for _, path in proxy.requests if not path.startswith(PATH)], [])

    def assert_falls_silent(self, proxy):
        self.until("it asks no more", lambda: time.monotonic() - proxy.requests[-1][0] > 2)

    def test_it_asks_little_and_only_while_watched(self):
        proxy = self.enterContext(Proxy(self.node))
        self.browser.get(proxy.url)
        self.see("#nodes", "in-memory server")
        page = self.browser.current_window_handle
        self.browser.switch_to.new_window("tab")
        self.assert_falls_silent(proxy)
        before = len(proxy.rounds())
        self.browser.close()
        self.browser.switch_to.window(page)
        self.until("it asks again", lambda: len(proxy.rounds()) >= before + 2)
        self.click("#pause")
        self.see("#health", "Paused")
        self.assert_falls_silent(proxy)
        self.click("#pause")
        self.see("#health", "Ready")
        rounds = proxy.rounds()
        self.assertGreater(min(b - a for a, b in zip(rounds, rounds[1:])), 0.99)
        self.assertLessEqual(len(proxy.requests), 1 + 4 * len(proxy.rounds()))
        self.assertEqual([path for _, path in proxy.requests if not path.startswith(PATH + "v1/")], [PATH])

    def test_it_is_one_response_with_its_sources_as_written_and_its_policy_holds(self):
        self.open(self.node)
        self.see("#health", "Ready")
        fetched = self.script("return performance.getEntriesByType('resource').map(entry => entry.initiatorType)")
        self.assertEqual(set(fetched), {"fetch"})
        served = set(self.script("return document.scripts[0].text").splitlines())
        written = {line for path in SOURCES.glob("*.js") for line in path.read_text(encoding="utf-8").splitlines()}
        self.assertEqual({line.split()[0] for line in written - served}, {"import", "export"})
        self.script("document.head.append(Object.assign(document.createElement('style'), {textContent: 'body {opacity: 0}'}))")
        self.assertEqual(self.find("body").value_of_css_property("opacity"), "1")
        self.assertIn("Content Security Policy", str(self.browser.get_log("browser")))

    def test_nearly_full_limits_name_their_users(self):
        self.open(self.node)
        self.see("#limits li", "Keys", "0%", "1 of 4,000,000")
        self.assertEqual(self.texts("#nearly-full p"), [])
        self.assertNotIn("quota", self.texts("#limits")[0])
        node = self.single("--max-keys=4", "--lock-quota=5")
        leaky = self.client(node, "leaky")
        tokens = [self.hold(leaky, f"leaky/{i}") for i in range(4)]
        self.open(node)
        self.see_all("#nearly-full p", ["max_keys is 100% full. Most locks: 127.0.0.1 (4).", "127.0.0.1 uses 80% of its lock_quota."])
        self.see("#limits li", "Lock quota", "80%", "4 of 5, by 127.0.0.1")
        self.see("#users", "Locks held or awaited", "Connections to this server", "127.0.0.1")
        self.assert_readable()
        leaky.release(b"leaky/0", tokens[0])
        self.see_all("#nearly-full p", [])

    def test_contrast_width_and_names_of_controls(self):
        self.hold(self.client(self.node, "n" * 60), "k" * 1024)
        self.open(self.node)
        self.see("#locks", "kkk")
        self.assert_readable()
        self.click("#locks tr:last-child a")
        self.see("#history", "Granted")
        self.assert_readable()
        self.click("#holders button")
        self.assert_readable()
