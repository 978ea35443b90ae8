"""Generates the Markdown reference for loquet-setup and its companions from their help, which is also their man pages."""

import re
import subprocess
from pathlib import Path

from command_reference import block, inline

SOURCE = "the help of the scripts in deploy/"
INTRODUCTION = """# Setup commands

This page has the help of `loquet-setup` and the commands that go with it. `COMMAND --help` and `man COMMAND` print the same text.
[Set up servers](../install/servers.md) is the introduction.

| Command | Where you run it | What it does |
| --- | --- | --- |
"""
COMMANDS = (
    ("loquet-setup", "setup/setup.sh", "On the operator's machine", "Writes the certificates and settings of a cluster"),
    ("loquet-install-node", "setup/install-node.sh", "On a node, as root", "Installs that node's bundle from `loquet-setup`"),
    ("loquet-reset-node", "setup/reset-node.sh", "On a node, as root", "Empties the node, restores a backup or recovers its data"),
    ("loquet-restart", "restart.sh", "On a node, as root", "Restarts the node without costing the cluster its quorum"),
    ("loquet-certificates", "certificates.sh", "Where you keep the CA's key", "Issues certificates if you do not use `loquet-setup`"),
)
ROWS = re.compile(r"((?:^  .*\n?)+)", re.M)


def paragraph(text: str) -> str:
    """Converts a paragraph. Unlike in the help of loquet, rows may follow a usage line or a sentence directly."""
    lead, *rest = ROWS.split(text)
    if lead.startswith("usage: "):
        return "\n".join(block(part) for part in (lead, *rest) if part)
    if rest:  # examples
        return f"{inline(lead)}\n\n" + re.sub(r"(?m)^  (.+?)  +(.*)", r"- \1: `\2`", "".join(rest)) + "\n"
    return block(text)


def page(root: Path) -> str:
    parts = [INTRODUCTION + "".join(f"| [`{name}`](#{name}) | {place} | {purpose} |\n" for name, _, place, purpose in COMMANDS)]
    for name, script, *_ in COMMANDS:
        text = subprocess.run([root / "deploy" / script, "--help"], check=True, capture_output=True, text=True).stdout
        text = re.sub(r"(?m)^usage: \S+", f"usage: {name}", text)
        parts += [f"## {name}\n", *map(paragraph, text.rstrip().split("\n\n"))]
    return "\n".join(parts)
