"""Builds and serves the documentation site as documented, then checks its files and uses it in a browser."""

import html.parser
import json
import os
import pathlib
import re
import shutil
import urllib.parse

import yaml

from tests.deploy.site.lqshell import LOQUETD, Case, Shell, isolated, run, until
from tests.server.page.pagecase import start_browser
from tests.support.lqmanual import ROOT, covers

PAGE = "deploy/site/README.md"
URL = "http://127.0.0.1:8000/"
MENU = yaml.safe_load((ROOT / "deploy/site/mkdocs.yml").read_text())["nav"]


class Document(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.ids, self.links, self.text = set(), [], ""
        self.feed(path.read_text())

    def handle_starttag(self, tag, attributes):
        self.ids.update(value for name, value in attributes if name == "id")
        self.links += [(tag, urllib.parse.urlsplit(value)) for name, value in attributes if name in ("href", "src")]

    def handle_data(self, data):
        self.text += data


def pages_of(menu):
    if isinstance(menu, str):
        return [menu]
    return [page for entry in (menu.values() if isinstance(menu, dict) else menu) for page in pages_of(entry)]


def page_of(link):
    """The menu's name for a link in docs/README.md."""
    return link.replace("README.md", "index.md").replace("../", "source/")


def source_with_empty_pages():
    """Returns a source tree whose site is quick to build: each page of the menu has only a title."""
    copy = pathlib.Path("copy")
    for folder in ("deploy/site", "client/c/include"):
        shutil.copytree(ROOT / folder, copy / folder)
    paths = [f"docs/{name}".replace("docs/source/", "").replace("index.md", "README.md").replace("contents.md", "README.md")
             for name in pages_of(MENU) if not name.startswith("api/")]
    for path in paths:
        (copy / path).parent.mkdir(parents=True, exist_ok=True)
        (copy / path).write_text("# Title\n")
    (copy / "README.md").write_text("# Title\n\n" + " ".join(f"[page]({path})" for path in paths))  # A link adds a file outside docs/.
    return copy


class Site(Case):
    @covers(PAGE, "The documentation site")
    @isolated
    def test_site(self):
        shell = Shell(PAGE)
        shell.type("export LQ_BUILD=$PWD/build")
        shell.section("The documentation site")
        shell.until(f"curl --fail {URL}")
        site = pathlib.Path("build/site").resolve()
        documents = {path: Document(path) for path in site.rglob("*.html") if path.name != "404.html"}
        self.check_links(documents)
        self.check_options(documents[site / "reference/options.html"].text)
        for header in ROOT.glob("client/c/include/*.h"):
            self.check_header(header.read_text(), documents[site / f"api/{header.stem}.html"])
        self.check_search_index(site)
        self.browse()

    def check_links(self, documents):
        for path, document in documents.items():
            for tag, url in document.links:
                if url.scheme or url.netloc:
                    self.assertEqual(tag, "a", f"{path} loads {url.geturl()}")
                    continue
                target = pathlib.Path(os.path.normpath(path.parent / urllib.parse.unquote(url.path or path.name)))
                self.assertTrue(target.exists() and (not url.fragment or url.fragment in documents[target].ids), f"{path}: {url.geturl()}")

    def check_options(self, text):
        """Checks that the site lists the same options as loquetd, and that loquetd enforces the documented ranges."""
        self.assertCountEqual(re.findall(r"(?m)^(--[\w-]+)\S* ?\S* · ", text), re.findall(r"(?m)^  (--[\w-]+)", run(LOQUETD, "--help")))
        self.assertIn("LOQUETD_MAX_LEASE · default 1h · from 1s to 24h", text)
        for variable in ("LOQUETD_MAX_KEYS", "LOQUETD_SWEEP_MS"):
            least, most = map(int, re.search(variable + r" .* from (\d+) to (\d+)", text).groups())
            for value, status in ((least - 1, 64), (least, 0), (most, 0), (most + 1, 64)):
                run(LOQUETD, "--in-memory", "--check-config", env={variable: str(value)}, status=status)

    def check_header(self, header, document):
        """Checks that each function has a heading and that every word of the header appears on the page."""
        functions = re.findall(r"(loquet_\w+)\(", re.sub(r"(?s)/\*.*?\*/", "", header))
        self.assertFalse(set(functions) - {name for each in document.ids for name in each.split("-")})
        words = re.findall(r"\w+", re.sub(r"(?m)^(#if|#endif|#include|#define \w+$|extern).*", "", header).lower())
        self.assertFalse(set(words) - set(re.findall(r"\w+", document.text.lower())))

    def check_search_index(self, site):
        """Checks that the search covers the pages of the menu and no others. Of the decision records, the menu has only their list."""
        entries = json.loads((site / "search/search_index.json").read_text())["docs"]
        searched = {entry["location"].partition("#")[0].replace(".html", ".md") for entry in entries}
        self.assertEqual(searched, set(pages_of(MENU)) - {"internals/decisions/index.md"})

    def browse(self):
        browser = start_browser(os.getcwd())
        self.addCleanup(browser.quit)
        browser.set_window_size(1400, 900)
        browser.get(URL + "operate/backup.html")
        menu = browser.find_element("class name", "md-nav--primary")
        self.assertTrue(menu.find_element("css selector", "a[href='sizing.html']").is_displayed())
        self.assertFalse(menu.find_element("css selector", "a[href='../jobs/run.html']").is_displayed(), "the other groups must be folded")
        for words, wanted in (("loquet_keep", "api/loquet.html"), ("max_waiters_per_key", "options.html"), ("Redlock", "comparison")):
            browser.get(URL)
            field = browser.find_element("name", "query")
            field.click()
            until("the index", lambda: "Type to" in browser.find_element("class name", "md-search-result__meta").text)
            field.send_keys(words)
            until(f"a hit for {words}", lambda: browser.find_elements("css selector", f".md-search-result a[href*='{wanted}']"))
        loaded = browser.execute_script("return performance.getEntriesByType('resource').map(entry => entry.name)")
        self.assertFalse([url for url in loaded if not url.startswith(URL)])
        self.assertFalse(browser.get_log("browser"))

    def test_the_contents_have_the_groups_of_the_menu(self):
        """The contents omit the README, themselves, and the C headers, which only the site has as pages."""
        parts = (part.partition("\n") for part in (ROOT / "docs/README.md").read_text().split("\n## ")[1:])
        listed = [(group, [page_of(link) for link in re.findall(r"\]\((\S*?)\)", links)]) for group, _, links in parts]
        groups = [(group, pages_of(pages)) for entry in MENU[2:] for group, pages in entry.items()]
        self.assertEqual(listed, [(group, [page for page in pages if not page.startswith("api/")]) for group, pages in groups])

    @isolated
    def test_faults_fail_the_build(self):
        copy = source_with_empty_pages()
        build, page = copy / "deploy/site/build.py", copy / "docs/new.md"
        page.write_text("# New\n\n[a](gone.md), [b](start/guarantees.md#sometimes), [c](../../bin)\n")
        said = run(build, "out", status=1)
        for fault in ("link to gone.md", "has no heading #sometimes", "link to ../../bin", "docs/new.md: add it to"):
            self.assertIn(fault, said)
        page.unlink()
        with (copy / "deploy/site/mkdocs.yml").open("a") as menu:
            menu.write("  - new.md\n")
        self.assertRegex(run(build, "out", status=1), r"(?s)new\.md.* 1 warnings? in strict mode")
        self.assertFalse(os.path.exists("out"))
        self.assertIn("contains other files", run(build, copy / "docs", status=1))
