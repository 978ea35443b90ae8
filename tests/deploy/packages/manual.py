"""The sections of the manual whose commands need the Debian packages. test_manual.py checks that the tests have run all of them."""

import re

from tests.support.lqmanual import section, sections

SECTIONS = [
    *sections("docs/install/servers.md", "Build the packages", "Run a server", "Keep the single server", "Secure the single server",
              "Set up one secure node", "Create a three-node cluster", "Install the client libraries",
              "Run several servers on one machine", "Finish an interrupted installation", "Remove"),
    *sections("docs/growing.md", "From a node of loquet-setup", "From a single server"),
    *sections("docs/operate/monitoring.md", "Scrape the nodes", "Send alerts to someone", "Test the delivery"),
    *sections("docs/operate/nodes.md", "If the node has lost its data", "If the machine is lost", "Replace a running node", "Move a node",
              "Grow from three to five", "Shrink from five to three"),
    *sections("docs/moving.md", "Move to new addresses", "Keep the host names"),
    *sections("docs/client-files.md", "Update a client", "Update Prometheus"),
    *sections("docs/operate/access.md", "Add a client", "Use bearer tokens over HTTP"),
    *sections("docs/operate/disaster-recovery.md", "Recover from a surviving disk", "Restore a backup", "Restore from a node's own backups",
              "Start over", "A single node"),
    *sections("docs/CHANGELOG.md", "Remove bootstrap", "Roll back to 0.12.0"),
    *sections("docs/maintenance.md", "Rolling upgrade", "Roll back an upgrade", "Raise the feature level", "If a node was not restarted"),
    section("docs/revocation.md", "Offboard a client"),
    *sections("docs/operate/certificates.md", "Renew certificates", "If the certificates have expired", "Rotate the CA",
              "Back up the setup directory", "Restore the setup directory", "If the backup is outdated",
              "If the setup directory has no backup", "Use one-hour certificates"),
    *sections("docs/operate/backup.md", "Schedule backups", "Copy backups off the nodes", "Save a node's backup now",
              "Change how many backups a node keeps"),
]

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
