"""The sections of the manual whose commands need the Debian packages. test_manual.py checks that the tests have run all of them."""

import re

from tests.support.lqmanual import sections

SECTIONS = [
    *sections("docs/install/packages.md", "Build the packages", "Run a server", "Install the client libraries", "Remove"),
    *sections("docs/install/servers.md", "Create a three-node cluster", "Set up one secure node", "Keep the single server"),
    *sections("docs/install/by-hand.md", "Secure the single server", "Grow a single server"),
    *sections("docs/operate/nodes.md", "Check the nodes", "Rolling upgrade", "Roll back an upgrade", "Raise the feature level",
              "If a node was not restarted", "Add nodes", "Remove nodes", "Move to new machines", "Keep the host names",
              "If the node has lost its data", "If the machine is lost", "Change a node's address"),
    *sections("docs/operate/monitoring.md", "Scrape the nodes", "Update Prometheus", "Send alerts to someone"),
    *sections("docs/operate/access.md", "Add a client", "Use bearer tokens over HTTP", "Offboard a client"),
    *sections("docs/operate/certificates.md", "Renew certificates", "Hand out new files", "Rotate the CA", "Back up the setup directory",
              "Restore the setup directory", "If the setup directory has no backup"),
    *sections("docs/operate/backup.md", "Schedule backups", "Manage a node's backups"),
    *sections("docs/operate/disaster-recovery.md", "Rebuild the cluster", "Quarantine", "Your only server"),
    *sections("docs/CHANGELOG-earlier.md", "Roll back to 0.12.0"),
]
assert len({each.heading for each in SECTIONS}) == len(SECTIONS), "the tests name a section by its heading alone"

taken = set()


def blocks():
    """Returns {(heading, zero-based block index): block}, without diagrams and blocks of output."""
    return {(each.heading, number): block for each in SECTIONS
            for number, block in enumerate(block for block in each.blocks if block.language != "text")}


def commands(heading, number=0, **values):
    """Returns a block of commands. `values` override the variables set on its first line, as a reader would edit them."""
    block = blocks()[heading, number]
    first, _, rest = ("\n".join(block.commands) if block.text.startswith("$ ") else block.text).partition("\n")
    taken.add((heading, number))
    for name, value in values.items():
        first = re.sub(r"\b%s=\S+" % name, "%s=%s" % (name, value), first)
    return first + "\n" + rest
