"""The ground of the tests here: headless Chromium, the steps of an operator in it, and clients that hold and wait."""

import contextlib
import os
import pathlib
import shutil
import tempfile

from selenium import webdriver
from selenium.common.exceptions import NoSuchElementException, StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from tests.support import lqcase, lqwire
from tests.support.lqcluster import Node
from tests.support.lqports import free_port
from tests.support.lqwait import poll

PATIENCE_S = 60
LONG_MS = 250_000
LOW_CONTRAST = pathlib.Path(__file__).with_name("contrast.js").read_text(encoding="utf-8") + "return lowContrast();"
FLAGS = (
    "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    # Without these, two thirds of a start go into parts of the browser that no page uses.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,SpareRendererForSitePerProcess",
    "--disable-extensions", "--disable-software-rasterizer",
)  # fmt: skip


def program(name):
    path = shutil.which(name)
    if path is None:
        raise AssertionError(f"{name} is not in PATH: run deploy/install-deps.sh admin")
    return path


def start_browser(folder):
    options = webdriver.ChromeOptions()
    options.binary_location = program("chromium")
    for flag in (*FLAGS, f"--user-data-dir={folder}/profile"):
        options.add_argument(flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")  # it does not start as root otherwise
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    options.ignore_local_proxy_environment_variables()
    variables = {**os.environ, "HOME": folder, "XDG_DATA_HOME": f"{folder}/.local/share", "TMPDIR": folder}
    service = Service(program("chromedriver"), port=free_port(), env=variables)
    return webdriver.Chrome(service=service, options=options)


class PageCase(lqcase.LoquetCase):
    """One browser for each class. A test fails, too, if a script throws or the page breaks its own policy."""

    starts_server = False
    seconds = 500

    @classmethod
    def setUpClass(cls):
        folder = tempfile.mkdtemp(prefix="lqpage-")
        cls.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
        cls.browser = start_browser(folder)
        cls.addClassCleanup(cls.browser.quit)

    def setUp(self):
        super().setUp()
        self.screen(1280, "light")

    def tearDown(self):
        self.browser.get("about:blank")
        self.assertEqual([line for line in self.browser.get_log("browser") if line["source"] != "network"], [])

    # Servers and their clients

    def single(self, *options, program=None):
        server = Node(0, None)
        server.program = program
        server.options = ["--listen=%s:%d" % server.client, "--admin=%s:%d" % server.admin, "--in-memory", *options]
        self.addCleanup(server.kill)
        return server.start().wait_ready()

    def client(self, node, name):
        connection = lqwire.Connection(node.client)
        self.addCleanup(connection.close)
        connection.send(lqwire.name_frame(name.encode()))
        return connection

    def hold(self, client, key, lease_ms=LONG_MS, limit=1):
        answer = client.share(key.encode(), self.owner(), 0, lease_ms, limit)
        self.assertEqual(answer.op, "A", answer)
        return answer.token

    def join(self, client, key):
        """Returns the client when it is in the queue."""
        before = client.look(key.encode()).waiters
        client.send(lqwire.share_frame(key.encode(), self.owner(), LONG_MS, LONG_MS))
        self.until("it waits", lambda: client.look(key.encode()).waiters > before)
        return client

    @staticmethod
    def granted(client):
        return client.match(lambda answer: answer.op == "A", PATIENCE_S).token

    # Looking

    def screen(self, width, scheme):
        size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def open(self, node, fragment=""):
        self.browser.get("http://%s:%d/%s" % (*node.admin, fragment))

    def script(self, text, *arguments):
        return self.browser.execute_script(text, *arguments)

    def texts(self, selector):
        """Of the visible elements that fit, all at one moment."""
        return self.script(
            "return [...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility()).map(e => e.innerText)", selector
        )

    def until(self, what, holds):
        def look():
            with contextlib.suppress(NoSuchElementException, StaleElementReferenceException):
                return holds()

        if value := poll(look, PATIENCE_S, 0.1):
            return value
        self.fail(f"not within {PATIENCE_S} s: {what}. The page says:\n{self.texts('body')[0]}")

    def see(self, selector, *words):
        self.until(f"{selector} shows {words}", lambda: any(all(word in text for word in words) for text in self.texts(selector)))

    def see_all(self, selector, texts):
        self.until(f"{selector} are {texts}", lambda: self.texts(selector) == texts)

    def find(self, selector):
        return self.until(f"there is {selector}", lambda: self.browser.find_element(By.CSS_SELECTOR, selector))

    def focused(self):
        return self.browser.switch_to.active_element

    def assert_readable(self):
        grounds = set()
        for width, scheme in ((1280, "light"), (320, "dark")):
            self.screen(width, scheme)
            grounds.add(self.find("body").value_of_css_property("background-color"))
            self.assertEqual(self.script(LOW_CONTRAST), [], scheme)
            self.assertFalse(self.script("return [...document.querySelectorAll('html, dialog')].some(e => e.scrollWidth > e.clientWidth)"))
            tree = [node for node in self.browser.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"] if not node["ignored"]]
            roles = ("button", "link", "textbox", "searchbox", "combobox", "checkbox", "table", "columnheader", "dialog", "image")
            names = [(node["role"]["value"], node["name"]["value"]) for node in tree if node["role"]["value"] in roles]
            self.assertTrue(names and all(name for _, name in names), names)
        self.assertEqual(len(grounds), 2)

    # Acting

    def click(self, selector):
        self.find(selector).click()

    def press(self, *keys):
        webdriver.ActionChains(self.browser).send_keys(*keys).perform()

    def confirm(self, reason="it hangs"):
        self.press(reason, Keys.ENTER)
