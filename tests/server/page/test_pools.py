"""Pools and reservations on the page."""

from tests.server.page.pagecase import LONG_MS, Keys, PageCase
from tests.support import lqwire

HOSTILE = "<img src=x>\u202e&amp;" + "w" * 200
SHOWN = HOSTILE.replace("\u202e", "U+202E")
STATES = "#pool td[data-title=State]"
CLIPPED = "return [...document.querySelectorAll('td')].filter(e => e.scrollWidth > e.clientWidth + 1 && e.querySelector('.state')).length"


class Pools(PageCase):
    def setUp(self):
        super().setUp()
        self.node = self.single()
        self.job = self.client(self.node, "<i>job</i>")

    def take(self, pool, count=1, wait_ms=0):
        owner = self.owner()
        self.job.send(lqwire.pool_frame(b"gpus", owner, owner.to_bytes(16, "big"), pool, count, wait_ms=wait_ms, lease_ms=LONG_MS))

    def test_an_item_is_reserved_and_given_to_a_waiter_afterwards(self):
        items = [b"gpu0", b"gpu1", HOSTILE.encode(), b"gpu3"]
        self.take(items, count=2)
        self.open(self.node, "#key=gpus")
        self.see_all("#pool code", ["gpu0", "gpu1", SHOWN, "gpu3"])
        self.see_all(STATES, ["Held", "Held", "Free", "Free"])
        self.see("#holders tr", "gpu0, gpu1", "<i>job</i>")
        self.click("#pool tr:nth-child(3) button")
        self.see("#grant", "gpus", SHOWN)
        self.confirm("<b>fan</b>" + Keys.TAB + "Ada")
        self.see("#outcome", "Reserved.", "runs in memory")
        self.click("#cancel")
        self.see("#pool tr:nth-child(3)", "Reserved", "<b>fan</b>", "Ada")
        self.click("#pool tr:nth-child(1) button")
        self.confirm()
        self.see("#outcome", "still held by 1 client")
        self.click("#cancel")
        self.see_all(STATES, ["Held Reserved", "Held", "Reserved", "Free"])
        self.take(items, count=2, wait_ms=LONG_MS)
        self.see("#queue", "2 slots of a pool of 4 slots")
        self.assertEqual(self.texts("img, i, main b"), [])
        self.click("#pool tr:nth-child(3) button")
        self.click("#confirm")
        self.see("#outcome", "is lifted", "1 other reservation")
        self.click("#cancel")
        self.see("#history tr", "Granted from queue", f"items {SHOWN}, gpu3")
        self.see("#history tr", "Unreserved", "Ada", "<b>fan</b>", f"item {SHOWN}")
        self.assertEqual(self.script(CLIPPED), 0)
        self.assert_readable()

    def test_the_last_slot_of_the_largest_pool(self):
        self.take(65535)
        self.open(self.node, "#key=gpus")
        self.see("#pool-summary", "65,535 slots: 1 held, 0 reserved")
        self.find("#slot").send_keys("65534")
        self.see("#pool tr:last-child", "65534", "Free")
        self.click("#pool tbody tr:last-child button")
        self.confirm("clash")
        self.see("#pool tr:last-child", "Reserved", "clash")
        self.see("#reserved tr", "Item 65534", "clash")

    def test_items_without_known_names_cannot_be_reserved(self):
        self.take([b"%d" % n for n in range(300)])
        self.open(self.node, "#key=gpus")
        self.see("#pool", "unknown", "does not know this pool's items")
        self.assertEqual(self.texts("#pool button"), [])

    def test_an_idle_pool_that_is_only_a_size(self):
        self.open(self.node, "#key=gpus")
        self.see("#unsized-section", "loquet reserve --pool")
        self.find("#size").send_keys("4")
        self.see_all(STATES, ["Free"] * 4)
        self.assert_readable()
        self.click("#pool tbody tr:first-child button")
        self.confirm("fan")
        self.see("#outcome", "Reserved.")
        self.click("#cancel")
        self.see_all(STATES, ["Reserved", "Free", "Free", "Free"])
        self.assertEqual(self.texts("#unsized-section"), [])
        self.take(4)
        self.see_all(STATES, ["Reserved", "Held", "Free", "Free"])

    def reasons(self, key):
        return [each["reason"] for each in self.node.ask("GET", f"/v1/lock?key={key}")[1]["reservations"]]

    def test_a_newer_reservation_is_not_lifted_unseen(self):
        self.node.reserve("gpus", item="gpu0", pool=["gpu0"], reason="update")
        self.take([b"gpu0"], wait_ms=LONG_MS)
        self.open(self.node, "#key=gpus")
        self.see("#pool button", "Unreserve")
        self.click("#pool button")
        self.node.reserve("gpus", item="gpu0", reason="it burns")
        self.click("#confirm")
        self.see("#outcome", "reserved meanwhile", "changed nothing")
        self.see("#grant", "it burns")
        self.assertEqual((self.reasons("gpus"), self.focused().text), (["it burns"], "Cancel"))
        self.assert_readable()
        self.click("#confirm")
        self.see("#outcome", "is lifted")
        self.see("#holders", "gpu0")

    def test_a_newer_reason_is_not_replaced_unseen(self):
        self.open(self.node, "#key=deploy")
        self.click("#reserve-key button")
        self.node.reserve("deploy", reason="incident")
        self.confirm("freeze")
        self.see("#grant", "incident")
        self.assertEqual((self.reasons("deploy"), self.texts("#confirm")), (["incident"], ["Replace reason"]))
        self.node.unreserve("deploy")
        self.click("#confirm")
        self.see("#outcome", "unreserved meanwhile")
        self.assertEqual(self.reasons("deploy"), [])
        self.click("#confirm")
        self.see("#outcome", "Reserved.")
        self.assertEqual(self.reasons("deploy"), ["freeze"])

    def test_a_reservation_that_is_gone_needs_no_second_question(self):
        self.node.reserve("deploy", reason="freeze")
        self.open(self.node)
        self.click("#reservations button")
        self.node.unreserve("deploy")
        self.click("#confirm")
        self.see("#outcome", "already lifted")
        self.assertEqual(self.texts("#confirm"), [])

    def test_a_text_is_recorded_whole_or_refused(self):
        self.open(self.node, "#key=deploy")
        self.click("#reserve-key button")
        self.confirm("я" * 150)
        self.assertIn("300 bytes, and only 200", self.find("#reason").get_property("validationMessage"))
        self.confirm(Keys.BACKSPACE * 50 + Keys.TAB + "ю" * 51)
        self.assertIn("102 bytes, and only 100", self.find("#by").get_property("validationMessage"))
        self.assertEqual(self.reasons("deploy"), [])
        self.confirm(Keys.BACKSPACE)
        self.see("#reserved", "я" * 100, "ю" * 50)

    def test_a_reason_keeps_its_spelling_but_hides_nothing(self):
        spelled = "\u0645\u06cc\u200c\u0634\u0648\u062f PDF\u200c\u0647\u0627 \u2764\ufe0f\u200d\U0001f525"
        self.open(self.node, "#key=a%E2%80%8C%D8%A8")
        self.click("#reserve-key button")
        self.browser.execute_cdp_cmd("Input.insertText", {"text": spelled + " o\u200dk\u202e"})
        self.confirm(Keys.TAB + "\u0639\u200c\u0631")
        self.see_all("#reserved q, #history q", [spelled + " o\ufffdk\ufffd"] * 2)
        self.see("#reserved small", "\u0639\ufffd\u0631")
        self.see_all("h1", ["aU+200C\u0628"])

    def leave_idle(self, key):
        owner = self.owner()
        grant = self.job.take(key.encode(), owner, owner.to_bytes(16, "big"), [b"gpu0", b"gpu1"], lease_ms=LONG_MS)
        self.job.release(key.encode(), grant.token)

    def test_the_search_finds_idle_pools(self):
        keys = [f"gpus/lab{n:02}" for n in range(12)]
        self.open(self.node)
        for key in (*keys[6:], "ports", *keys[5::-1]):
            self.leave_idle(key)
        self.take([b"gpu0"])
        self.node.reserve(keys[0], item="gpu1", reason="fan")
        self.node.reserve(keys[1], reason="move")
        self.find("#prefix").send_keys("gpus")
        self.see("#idle-pools", "first 10 of 12")
        self.see_all("#idle-pools a", keys[:10])
        self.assertEqual(self.texts("#idle-pools td[data-title=Reserved]")[:3], ["1", "2", "0"])
        self.assertEqual(self.texts("#locks a"), ["gpus"])
        self.assert_readable()
        self.click("#idle-pools a")
        self.see_all(STATES, ["Free", "Reserved"])

    def test_reserving_an_unused_key_does_not_look_like_stopping_a_pool(self):
        self.leave_idle("gpus/lab1")
        for key in ("gpus", "gpus/*"):
            self.open(self.node, f"#prefix={key}")
            self.see_all("#locks a", [key])
            self.click("#locks a")
            self.click("#reserve-key button")
            self.see("#caution", "No client is using this key", "not a pattern or prefix", "pools stay available")
            self.confirm()
            self.see("#outcome.warn", "No client is using this key", "pools stay available")
            self.click("#cancel")
        self.open(self.node, "#key=gpus/lab1")
        self.click("#reserve-key button")
        self.assertEqual(self.texts("#caution"), [""])
        self.confirm()
        self.see("#outcome.good", "Reserved.")

    def test_a_whole_key(self):
        self.open(self.node, "#key=deploy")
        self.click("#reserve-key button")
        self.confirm("freeze")
        self.see("#summary", "no holder, 1 reservation")
        self.job.send(lqwire.share_frame(b"deploy", self.owner(), LONG_MS, LONG_MS))
        self.click("#cancel")
        self.click("#back")
        self.see("#queues tr", "deploy", "Reserved")
        self.see("#locks tr", "deploy", "Reserved")
        self.see("#reservations tr", "deploy", "Whole key", "freeze")
        self.assert_readable()
        self.click("#reservations button")
        self.click("#confirm")
        self.granted(self.job)
        self.see_all("#reservations tr", [])
