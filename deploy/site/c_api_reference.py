"""Generates the Markdown reference for a public C header: each declaration in order, with its comment."""

import itertools
import re
import textwrap

from site_pages import fenced, plain

NO_API = re.compile(r"^#ifdef __cplusplus\n.*\n#endif\n|^#(ifndef|include|endif).*\n|^#define \w+\n", re.M)
# Matches an optional comment and the code up to the next blank line or comment that is outside braces.
ENTRY = re.compile(r"^(?:/\*(?P<comment>.*?)\*/\n)?(?P<code>(?:[^\n]*\{\n.*?^\};\n|(?!/\*)[^\n]+\n)*)", re.M | re.S)
NAME = re.compile(r"\b(loquet_\w+)\(|^((?:struct|enum) \w+)(?: \{|;)", re.M)


def names_in(code: str) -> list[str]:
    return ["".join(found) for found in NAME.findall(re.sub(r"(?s)/\*.*?\*/", "", code))]


def prose(comment: str, anchors: dict[str, str]) -> str:
    """Converts a comment to Markdown. Indented lines become code examples, and declared names become links."""

    def word(text: str) -> str:
        if text in anchors:
            return f"[`{text}`](#{anchors[text]})"
        return f"`{text}`" if text.lower().startswith("loquet_") else plain(text)

    parts = []
    for block in comment.split("\n\n"):
        for is_code, lines in itertools.groupby(block.split("\n"), lambda line: line.startswith("    ")):
            text = "\n".join(lines)
            words = re.split(r"(?i)(`[^`]*`|\bloquet_\w+(?:\.h\b)?)", text)
            parts.append(fenced(textwrap.dedent(text), "c") if is_code else "".join(map(word, words)))
    return "\n\n".join(parts).replace("```\n\n\n```c\n", "\n")


def page(name: str, header: str) -> str:
    found = [entry for entry in ENTRY.finditer(NO_API.sub("", header)) if entry[0]]
    (overview, _), *entries = [(re.sub(r"(?m)^ \* ?", "", entry["comment"] or "").strip(), entry["code"]) for entry in found]
    anchors = {each.split()[-1]: "-".join(names_in(code)).replace(" ", "-") for _, code in entries for each in names_in(code)}
    overview = overview.removeprefix(f"{name} - ")
    parts = [f"# C API: {name}", prose(overview[0].upper() + overview[1:], anchors), "## Basics"]
    for comment, code in entries:
        if section := re.fullmatch(r"(?s)---- (.*?)(?:[.:]\s|\.?$)(.*)", comment):
            parts.append("## " + " ".join(section[1].split()))
            comment = section[2]
        if names := names_in(code):
            parts.append("### " + ", ".join(f"`{each}`" for each in names))
        parts += [code and fenced(code, "c"), prose(comment, anchors)]
    return "\n\n".join(parts)
