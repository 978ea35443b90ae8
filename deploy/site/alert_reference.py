"""Generates the Markdown reference for the supplied alerts, from the texts that Prometheus sends."""

import re
from pathlib import Path

import yaml  # type: ignore[import]

SOURCE = "deploy/prometheus/alerts.yml"
INTRODUCTION = f"""# Alerts reference

These are the [supplied rules](../../{SOURCE}) for Prometheus. [Monitoring](../operate/monitoring.md) shows how to install
them, and what they miss. Act on a `critical` alert at once, and on a `warning` the same day. An `info` alert is not urgent.

If a time follows the severity, the problem must last that long before the alert fires. Prometheus fills in the words in italics."""
HEADER = ["| Alert | Meaning | What to do |", "| --- | --- | --- |"]
# What the page shows in place of each of Prometheus's templates.
TEMPLATES = {
    r"\{\{ if [^}]*\}\}(.*?)\{\{ else \}\}(.*?)\{\{ end \}\}": r"\1 or \2,",
    r"\{\{[^}]*\$labels\.instance[^}]*\}\}": "*node*",
    r"\{\{[^}]*\$labels\.peer[^}]*\}\}": "*ID*",
    r"\{\{[^}]*\$labels\.(\w+)[^}]*\}\}": r"*\1*",
    r"\{\{ \$value \| humanizeDuration \}\}": "*duration*",
    r"\{\{ \$value \}\}": "*number*",
}
CITATION = re.compile(r'(?:"([^"]+)" in )?docs/([\w/-]+\.md)')


def link(root: Path, heading: str | None, path: str) -> str:
    if heading is None:
        title = (root / "docs" / path).read_text(encoding="utf-8").partition("\n")[0].removeprefix("# ")
        return f"[{title}](../{path})"
    anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
    return f"[{heading}](../{path}#{anchor})"


def cell(root: Path, text: str) -> str:
    for template, words in TEMPLATES.items():
        text = re.sub(template, words, text)
    if "{{" in text or "|" in text:
        raise ValueError(f"{SOURCE}: cannot show {text!r} in a table: extend TEMPLATES in alert_reference.py")
    return CITATION.sub(lambda match: link(root, match[1], match[2]), text)


def page(root: Path) -> str:
    parts = [INTRODUCTION]
    for group in yaml.safe_load((root / SOURCE).read_bytes())["groups"]:
        rows = list(HEADER)
        for rule in group["rules"]:
            urgency = rule["labels"]["severity"] + (f", {rule['for']}" if "for" in rule else "")
            meaning, advice = (cell(root, rule["annotations"][name]) for name in ("summary", "description"))
            rows.append(f"| `{rule['alert']}` ({urgency}) | {meaning}. | {advice} |")
        parts += [f"## {group['name'].removeprefix('loquet-').capitalize()}", "\n".join(rows)]
    return "\n\n".join(parts)
