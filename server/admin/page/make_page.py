#!/usr/bin/python3
"""Puts page.html, page.css, main.js and what that imports together, and writes the constants of lq_page.h.

usage: make_page.py OUT.c

Of JavaScript's modules it knows `import { a, b } from "./name.js";` and `export` before a declaration. Lines lose their
indentation, so no string may span lines. Nor may a string contain ` => `, ` === ` or ` !== `.
"""

import base64
import hashlib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
IMPORT = re.compile(r'^import (\{[\w\s,]+\}) from "\./(\w+)\.js";$', re.M)
EXPORT = re.compile(r"^export ((?:async function|function|class|const) (\w+))", re.M)
COMMENT = re.compile(r"^ *(?://[^\n]*|/\*.*?\*/)", re.M | re.S)
# The page has to stay below 64 KiB, so it loses the blanks in imports, around punctuation and around some operators, and
# needless line ends in scripts.
OPERATOR_BLANKS = re.compile(r" (=>|===|!==) ")
# Group 1 is left alone: a simple string, or else all from a quote or slash to the line's last one, which covers any template.
SCRIPT_BLANKS = re.compile(r"""("[^"\\\n]*"|["'`/](?:.*["'`/])?)| *([=,:?&|(){}]) *""")
CSS_BLANKS = re.compile(r"\s*([{};,>])\s*|(:) ")
LINE_END = re.compile(r"^((?:(?!//).)*[{}\[(,;])\n", re.M)
BYTES_PER_LINE = 16


def read(name: str) -> str:
    """A source without indentation, empty lines, and comments that begin a line."""
    lines = COMMENT.sub("", (HERE / name).read_text(encoding="utf-8")).split("\n")
    return "".join(line.strip() + "\n" for line in lines if line.strip())


def modules(name: str) -> dict[str, str]:
    """A module behind all that it needs, each in a scope of its own."""
    text = read(f"{name}.js")
    found: dict[str, str] = {}
    for _, needed in IMPORT.findall(text):
        found |= modules(needed)
    exports = ",".join(export for _, export in EXPORT.findall(text))
    body = EXPORT.sub(r"\1", IMPORT.sub(lambda each: f"const{''.join(each[1].split())}=${each[2]};", text))
    if wrong := re.search(r"^(import|export)\b.*|</script|<!--", body, re.M | re.I):
        sys.exit(f"{name}.js: this cannot go into the page: {wrong.group()}")
    return found | {name: f"const ${name} = (() => {{\n{body}return {{ {exports} }};\n}})();\n"}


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
    style = CSS_BLANKS.sub(r"\1\2", read("page.css"))
    script = SCRIPT_BLANKS.sub(r"\1\2", "".join(modules("main").values()))
    script = OPERATOR_BLANKS.sub(r"\1", LINE_END.sub(r"\1", script))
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
