"""Converts the Markdown files in the source tree to mkdocs pages.

The files are CommonMark, and mkdocs parses lists and tables differently. This module therefore renders everything
except headings to HTML, and checks the links itself. A linked file outside docs/ gets a page that displays it.
"""

import html
import posixpath
import re
import urllib.parse
from collections.abc import Sequence
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.token import Token
from pygments import formatters, highlight, lexers, util  # type: ignore[import]

import raw_html

IMAGES = (".png", ".svg", ".jpg")


def highlighted(code: str, language: str, _attributes: str) -> str:
    try:
        return str(highlight(code, lexers.get_lexer_by_name(language), formatters.HtmlFormatter(nowrap=True)))
    except util.ClassNotFound:
        return ""


MARKDOWN = MarkdownIt("commonmark", {"highlight": highlighted, "html": False}).enable("table")


def fenced(code: str, language: str) -> str:
    fence = "```" + max(re.findall("`*", code), key=len)
    return f"{fence}{language}\n{code.rstrip()}\n{fence}\n"


def plain(text: str) -> str:
    """Escapes plain text, such as a comment, for Markdown. `Code` spans are left unchanged."""
    return re.sub(r"(`[^`]*`)|[\\*_<\[|#&]", lambda match: match[1] or "\\" + match[0], text)


class Page:
    def __init__(self, text: str, origin: str) -> None:
        self.origin = origin
        self.tokens = MARKDOWN.parse(re.sub(r"(?ms)^<!--.*?-->$", "", text))
        self.links: list[tuple[str, str]] = []  # (target page, anchor)
        self.anchors: dict[int, str] = {}  # keyed by the index of the heading's token
        seen: list[str] = []
        for at, token in enumerate(self.tokens):
            if token.type == "heading_open" and token.level == 0:
                anchor = re.sub(r"[^\w -]", "", self.tokens[at + 1].content.lower()).replace(" ", "-")
                self.anchors[at] = f"{anchor}-{seen.count(anchor)}" if anchor in seen else anchor
                seen.append(anchor)

    def text(self) -> str:
        title = html.escape(self.tokens[1].content.replace("`", ""), quote=False).replace("'", "''")
        parts, begin = [f"---\ntitle: '{title}'\n---"], 0
        for at, anchor in self.anchors.items():
            parts += [as_html(self.tokens[begin:at]), f"{'#' * int(self.tokens[at].tag[1])} {self.tokens[at + 1].content} {{#{anchor}}}"]
            begin = at + 3
        return "\n\n".join([*parts, as_html(self.tokens[begin:])])


def as_html(tokens: Sequence[Token]) -> str:
    return raw_html.wrap(MARKDOWN.renderer.render(tokens, MARKDOWN.options, {}).replace("<pre>", '<pre class="highlight">'))


class Site:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.pages: dict[str, Page] = {}
        self.images: dict[str, Path] = {}
        self.missing: list[str] = []

    def name_of(self, path: Path) -> str:
        if path == self.root / "docs/README.md":
            return "contents.md"  # index.md is the project's README
        name = re.sub(r"README\.md$", "index.md", path.relative_to(self.root).as_posix()) + ("/index.md" if path.is_dir() else "")
        if name.startswith("client/c/include/") and path.suffix == ".h":
            return f"api/{path.stem}.md"
        name = name.removeprefix("docs/") if name.startswith("docs/") or name == "index.md" else f"source/{name}"
        return name.replace("/.", "/_") + ("" if name.endswith((".md", *IMAGES)) else ".md")

    def view_of(self, path: Path) -> str:
        title = f"# `{path.relative_to(self.root)}`\n\n"
        if path.is_dir():
            names = sorted(each.name for each in path.iterdir() if each.is_file() and not each.name.startswith("."))
            return title + "".join(f"- [`{name}`](<{path.name}/{name}>)\n" for name in names)
        text = path.read_text(encoding="utf-8", errors="replace")
        return text if path.suffix == ".md" else title + fenced(text, {".h": "c", ".yml": "yaml"}.get(path.suffix, path.suffix[1:]))

    def include(self, path: Path, text: str = "") -> str:
        """Adds a page for `path` and for everything it links to, and returns the page's name. If given, `text`
        replaces the file's content."""
        if (path / "README.md").exists():
            path /= "README.md"
        name = self.name_of(path)
        if name.endswith(IMAGES):
            self.images[name] = path
        elif text or name not in self.pages:
            self.add(name, text or self.view_of(path), path)
        return name

    def add(self, name: str, text: str, origin: Path) -> None:
        page = self.pages[name] = Page(text, str(origin.relative_to(self.root)))
        for token in (child for block in page.tokens for child in block.children or ()):
            for attribute in token.attrs.keys() & {"href", "src"}:
                token.attrs[attribute] = self.follow(name, origin, str(token.attrs[attribute]))

    def follow(self, name: str, origin: Path, link: str) -> str:
        """Returns the site URL for a link on page `name`, and adds the link's target to the site."""
        url = urllib.parse.urlsplit(link)
        if url.scheme:
            return link
        path = (origin.parent / urllib.parse.unquote(url.path)).resolve()
        if not path.exists() or not path.is_relative_to(self.root):
            self.missing.append(f"{self.pages[name].origin}: link to {link}, which is not in the source tree")
            return link
        target = self.include(path) if url.path else name
        self.pages[name].links.append((target, urllib.parse.unquote(url.fragment)))
        way = posixpath.relpath("/" + re.sub(r"\.md$", ".html", target), posixpath.dirname("/" + name))
        return urllib.parse.quote(way) + (f"#{url.fragment}" if url.fragment else "")

    def problems(self, menu: list[str]) -> list[str]:
        found, reached = list(self.missing), set(menu)
        for name, page in self.pages.items():
            reached |= {target for target, _ in page.links if target != name}
            if 0 not in page.anchors:
                found.append(f"{page.origin}: does not begin with a heading")
            for target, anchor in page.links:
                if anchor and target in self.pages and anchor not in self.pages[target].anchors.values():
                    found.append(f"{page.origin}: {self.pages[target].origin} has no heading #{anchor}")
        return found + [f"{page.origin}: add it to deploy/site/mkdocs.yml" for name, page in self.pages.items() if name not in reached]

    def write(self, folder: Path) -> None:
        files = {name: page.text().encode() for name, page in self.pages.items()}
        for name, content in (files | {name: path.read_bytes() for name, path in self.images.items()}).items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(content)
