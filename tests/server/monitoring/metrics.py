"""The metrics as docs/reference/metrics.md has them, and as a server gives them."""

import re

from tests.support import lqmanual

PAGE = "docs/reference/metrics.md"


def documented(without=()):
    """{name: its labels}, perhaps without those under some headings."""
    found = {}
    for section in lqmanual.all_sections(PAGE):
        if section.heading not in without:
            for metric, kind, _ in lqmanual.rows(PAGE, section.heading):
                name, _, labels = metric.strip("`").partition("{")
                found |= series_of(name, set(re.findall(r"\w+", labels)), kind)
    return found


def series_of(name, labels, kind):
    if kind == "histogram":
        return {f"{name}_bucket": labels | {"le"}, f"{name}_sum": labels, f"{name}_count": labels}
    return {name: labels}


def scrape(node):
    status, text = node.ask("GET", "/metrics", timeout=30)
    if status != 200:
        raise AssertionError(f"/metrics answers {status}: {text}{node.story()}")
    return text


def samples(text):
    """{series: value}"""
    return dict(line.rsplit(" ", 1) for line in text.splitlines() if line and not line.startswith("#"))


def served(text):
    """{name: its labels}"""
    return {series.partition("{")[0]: set(re.findall(r'(\w+)="', series)) for series in samples(text)}


def used_by(expression):
    """The names in PromQL that are no function, keyword or label."""
    bare = re.sub(r"\{.*?\}|\[.*?\]|\b(by|on) \(.*?\)", "", expression)
    return set(re.findall(r"\b[a-z_]\w*\b(?! *\()", bare)) - {"and", "offset", "or", "unless"}
