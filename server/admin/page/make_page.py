#!/usr/bin/python3
"""Puts page.html, page.css, main.js and what that imports together, and writes the constants of lq_page.h.

usage: make_page.py OUT.c

The sources go into the page as they are. Only the lines that begin with `import` or `export` change, because one script cannot
hold several modules. Each module becomes a function that returns its exports, so imports must not form a cycle.
"""

import base64
import hashlib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
IMPORT = re.compile(r'^import (\{[\w\s,]+\}) from "\./(\w+)\.js";$', re.M)
EXPORT = re.compile(r"^export (?=(?:const|class|function|async function) (\w+))", re.M)
BYTES_PER_LINE = 16


def read(name: str) -> str:
    return (HERE / name).read_text(encoding="utf-8")


def modules(name: str) -> dict[str, str]:
    """The code of a module, behind that of all that it needs."""
    text = read(f"{name}.js")
    found: dict[str, str] = {}
    for _, needed in IMPORT.findall(text):
        found |= modules(needed)
    body = EXPORT.sub("", IMPORT.sub(r"const \1 = \2_js;", text))
    if wrong := re.search(r"^(import|export)\b.*|</script|<!--", body, re.M | re.I):
        sys.exit(f"{name}.js: this cannot go into the page: {wrong.group()}")
    return found | {name: f"const {name}_js = (() => {{\n{body}return {{ {', '.join(EXPORT.findall(text))} }};\n}})();\n"}


def inline(html: str, reference: str, element: str) -> str:
    if html.count(reference) != 1:
        sys.exit(f"page.html must have {reference} once")
    return html.replace(reference, element)


def digest(text: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def constant(name: str, text: str) -> str:
    """As a list of characters, since ISO C promises no string above 4095 of them."""
    items = [f"'\\x{byte:02x}'," for byte in text.encode() + b"\0"]
    lines = ["".join(items[at:at + BYTES_PER_LINE]) + "\n" for at in range(0, len(items), BYTES_PER_LINE)]
    return f"const char {name}[] = {{\n{''.join(lines)}}};\n"


def main(out: pathlib.Path) -> None:
    style, script = read("page.css"), "".join(modules("main").values())
    html = inline(read("page.html"), '<link rel="stylesheet" href="page.css">', f"<style>{style}</style>")
    html = inline(html, '<script type="module" src="main.js">', f'<script type="module">{script}')
    policy = (
        f"default-src 'none'; script-src {digest(script)}; style-src {digest(style)}; img-src data:; "
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        "require-trusted-types-for 'script'"
    )
    head = '/* Made by make_page.py. */\n#include "lq_page.h"\n'
    out.write_text(head + constant("lq_page_html", html) + constant("lq_page_policy", policy), encoding="ascii")


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]))
