"""The sections of the manual whose commands need the Debian packages. test_manual.py checks that the tests have run all of them."""

import re

from tests.support.lqmanual import recipes, section, sections

SECTIONS = [
    *sections("docs/install.md", "Build the packages", "Run a standalone server", "Make the server durable", "Secure the durable server",
              "Set up one secure node", "Create a three-node cluster", "Install the client libraries", "The systemd service",
              "Run several servers on one machine", "Finish an interrupted installation", "Remove"),
    *sections("docs/growing.md", "From a node of loquet-setup", "From a durable server"),
    *sections("deploy/prometheus/README.md", "Scrape the nodes", "Send alerts to someone", "Test the delivery"),
    *sections("docs/membership.md", "Replace a dead node", "Move a node"),
    *sections("docs/access.md", "Add a client", "Use bearer tokens over HTTP"),
    *sections("docs/disaster-recovery.md", "Restore a backup", "Recover from a surviving disk", "Start over", "A single node"),
    section("docs/CHANGELOG.md", "Remove bootstrap"),
    section("docs/maintenance.md", "Rolling upgrade"),
    section("docs/revocation.md", "Offboard a client"),
    section("docs/certificates.md", "Renew certificates"),
    section("docs/backup.md", "Schedule backups"),
]

taken = set()


def blocks():
    """Returns {(heading, zero-based block index): commands}."""
    return {(each.heading, number): text for each in SECTIONS for number, text in enumerate(recipes(each.page, each.heading))}


def commands(heading, number=0, **values):
    """Returns a block of commands. `values` override the variables set on its first line, as a reader would edit them."""
    first, _, rest = blocks()[heading, number].partition("\n")
    taken.add((heading, number))
    for name, value in values.items():
        first = re.sub(r"\b%s=\S+" % name, "%s=%s" % (name, value), first)
    return first + "\n" + rest
