#!/usr/bin/python3
"""Puts page.html, page.css, main.js and what that imports together, and writes the constants of lq_page.h.

usage: make_page.py OUT.c

Of JavaScript's modules it knows `import { a, b } from "./name.js";` and `export` before a declaration. All exports become
variables of one scope, so their names must differ, and an exported function exists only from its definition on. Lines lose their
indentation, so no string may span lines. A regular expression must follow `(`, `!`, `= ` or `, `, and escape each of its slashes.
"""

import base64
import hashlib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
IMPORT = re.compile(r'^import \{[\w\s,]+\} from "\./(\w+)\.js";\n', re.M)
EXPORT = re.compile(r"^export (async function|function|class) (\w+)(.*?^\})", re.M | re.S)
COMMENT = re.compile(r"^ *(?://[^\n]*|/\*.*?\*/)", re.M | re.S)
# The page has to stay below 64 KiB, so its script keeps blanks only in literals, between words, and between two pluses or
# minuses. It also loses the punctuation in front of a closing bracket. ESLint ensures the semicolons and the double quotes.
STRING = r'"(?:[^"\\\n]|\\.)*"'
TEMPLATE = r"`(?:\$\{(?:[^`}]|`[^`]*`)*\}|[^`])*`"
PATTERN = r"(?:(?<=[(!])|(?<=[=,] ))/(?![/*])(?:[^/\\\n]|\\.)+/"
KEPT_BLANK = r"(?<=[\w$])\s(?=[\w$])|(?<=\+) (?=\+)|(?<=-) (?=-)"
SCRIPT_BLANKS = re.compile(rf"({STRING}|{TEMPLATE}|{PATTERN}|{KEPT_BLANK})|//.*|/\*.*?\*/|[;,](?=\s*\}})|,(?=\n\])|\s")
CSS_BLANKS = re.compile(r";(?=\s*\})|\s*([{};,>])\s*|(:) ")
# The HTML loses the line breaks between tags, and the quotes around a value of one word.
HTML_EXTRAS = re.compile(r'(?<=>)\n(?=<)|(=)"([\w-]+)"(?!/)')
BYTES_PER_LINE = 16


def read(name: str) -> str:
    return (HERE / name).read_text(encoding="utf-8")


def trim(source: str) -> str:
    """A source without indentation, empty lines, and comments that begin a line."""
    return "".join(line.strip() + "\n" for line in COMMENT.sub("", source).split("\n") if line.strip())


def modules(name: str) -> dict[str, str]:
    """A module behind all that it needs, each in a block of its own."""
    text = read(f"{name}.js")
    found: dict[str, str] = {}
    for needed in IMPORT.findall(text):
        found |= modules(needed)
    body = trim(EXPORT.sub(r"var \2 = \1\3;", IMPORT.sub("", text)).replace("\nexport const ", "\nvar "))
    if wrong := re.search(r"^(import|export)\b.*|</script|<!--", body, re.M | re.I):
        sys.exit(f"{name}.js: this cannot go into the page: {wrong.group()}")
    return found | {name: f"{{\n{body}}}\n"}


def bundle() -> str:
    script = "".join(modules("main").values())
    names = re.findall(r"^var (\w+)", script, re.M)
    if repeated := {name for name in names if names.count(name) > 1}:
        sys.exit(f"two modules export the same name, so rename one: {', '.join(sorted(repeated))}")
    return script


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
    style = CSS_BLANKS.sub(r"\1\2", trim(read("page.css")))
    script = SCRIPT_BLANKS.sub(r"\1", re.sub(r"^const ", "let ", bundle(), flags=re.M))  # the linters have checked the constants
    html = HTML_EXTRAS.sub(r"\1\2", trim(read("page.html")))
    html = inline(html, '<link rel=stylesheet href="page.css">', f"<style>{style}</style>")
    html = inline(html, '<script type=module src="main.js">', f"<script type=module>{script}")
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
