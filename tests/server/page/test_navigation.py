"""Finding a key, moving between the views, and reading them in a narrow window."""

from tests.server.page.pagecase import PageCase
from tests.server.page.reverse_proxy import Proxy

# The lines of each element that fits a selector.
LINES = """return [...document.querySelectorAll(arguments[0])].map(element => {
    const range = document.createRange();
    range.selectNodeContents(element);
    return new Set([...range.getClientRects()].map(box => Math.round(box.top))).size;
})"""


class Navigation(PageCase):
    def setUp(self) -> None:
        super().setUp()
        self.node = self.single()
        self.holder = self.client(self.node, "billing-worker")

    def test_a_key_that_is_typed_in_full_comes_first(self) -> None:
        older = [f"orders/{n}" for n in range(100, 130)]
        for key in older:
            self.hold(self.holder, key)
        token = self.hold(self.holder, "orders/1")
        self.open(self.node)
        self.find("#prefix").send_keys("orders/1")
        self.see_all("#locks a", ["orders/1", *older[:20]])
        self.click("#locks-pages button:last-of-type")
        self.see_all("#locks a", older[20:])
        self.holder.release(b"orders/1", token)
        self.see("#exact", "The exact key orders/1 is not held")

    def test_old_results_are_marked_until_the_new_ones_come(self) -> None:
        for key in ("apples", "pears"):
            self.hold(self.holder, key)
        proxy = self.enterContext(Proxy(self.node))
        self.browser.get(proxy.url)
        self.see_all("[aria-busy=false] #locks a", ["apples", "pears"])
        proxy.passes.clear()
        self.find("#prefix").send_keys("p")
        self.assertEqual(self.texts("[aria-busy=true] #locks a"), ["apples", "pears"])
        self.until("it asks", lambda: any("prefix=p" in path for _, path in proxy.requests))
        self.assertEqual(self.script("return getComputedStyle(results, '::before').content"), '"Loading…"')
        proxy.passes.set()
        self.see_all("[aria-busy=false] #locks a", ["pears"])

    def test_the_way_back_keeps_the_place_and_the_focus(self) -> None:
        for n in range(20):
            self.hold(self.holder, f"job/{n:02}")
        self.open(self.node)
        self.see("#hot", "job/")
        link = self.find("#locks tbody tr:last-child a")
        for go_back in (self.browser.back, lambda: self.click("#back")):
            self.script("arguments[0].scrollIntoView({block: 'center'})", link)
            place = self.script("return scrollY")
            self.assertGreater(place, 300)
            link.click()
            self.see("#holders", "billing-worker")
            self.assertEqual(self.script("return scrollY"), 0)
            go_back()
            self.see_all("h1", ["Overview"])
            self.assertEqual((self.script("return scrollY"), self.focused()), (place, link))

    def test_each_key_has_its_own_title_and_history_filter(self) -> None:
        for key in ("first", "second"):
            self.hold(self.holder, key)
            self.open(self.node, f"#key={key}")
            self.see("#history", "Granted")
            self.assertRegex(self.browser.title, f"^{key} · Ready · Loquet")
            self.click("#lost")
            self.see("#history", "No events")
        self.click("#back")
        self.until("the title names no key", lambda: self.browser.title.startswith("Ready"))

    def test_at_800_pixels_words_stay_whole_and_details_have_room(self) -> None:
        key = "reports/nightly"
        token = self.hold(self.holder, key)
        self.join(self.client(self.node, "web-4"), key)
        self.screen(800, "light")
        self.open(self.node)
        self.see("#queues", key)
        self.see("#locks", key)
        self.assertEqual(set(self.script(LINES, "td bdi")), {1})
        reason = {"token": str(token), "reason": "it hangs since the last deployment"}
        self.assertEqual(self.node.ask("POST", f"/v1/lock/release?key={key}", reason)[0], 200)
        self.click("#locks a")
        self.see("#history", "Force-released")
        self.assertGreater(self.find("#history td[data-title=Details]").size["width"], 400)
        self.assertFalse(self.script("return [...document.querySelectorAll('html, section')].some(e => e.scrollWidth > e.clientWidth)"))
