"""Extracts the commands from docs/install.md, the monitoring guide, and the sections of other pages that need the
Debian packages. test_manual.py checks that the tests have run all of them."""

import re
import textwrap

from tests.deploy.packages.machines import TOP

PAGES = {"docs/CHANGELOG.md": r"^### (Remove bootstrap)\n",
         "docs/install.md": r"^## (.*)\n", "docs/growing.md": r"^## (.*)\n", "deploy/prometheus/README.md": r"^## (.*)\n",
         "docs/maintenance.md": r"^## (Rolling upgrade)\n",
         "docs/membership.md": r"^## (Replace a dead node|Move a node)\n",
         "docs/access.md": r"^## (Add a client|Use bearer tokens over HTTP)\n",
         "docs/revocation.md": r"^## (Offboard a client)\n",
         "docs/certificates.md": r"^## (Renew certificates)\n",
         "docs/backup.md": r"^## (Schedule backups)\n",
         "docs/disaster-recovery.md": r"^## (Restore a backup|Recover from a surviving disk|Start over|A single node)\n"}

taken = set()


def without_pictures(page):
    return re.sub(r"(?ms)^```text\n.*?^```\n", "", (TOP / page).read_text())


def blocks():
    """Returns {(heading, zero-based block index): commands}."""
    return {(heading, number): textwrap.dedent(block)
            for page, pattern in PAGES.items()
            for heading, text in re.findall(pattern + r"((?:[^#\n].*\n|\n)*)", without_pictures(page), re.M)
            for number, block in enumerate(re.findall(r"(?:^    .*\n)+", text, re.M))}


def commands(heading, number=0, **values):
    """Returns a block of commands. `values` override the variables set on its first line, as a reader would edit them."""
    first, _, rest = blocks()[heading, number].partition("\n")
    taken.add((heading, number))
    for name, value in values.items():
        first = re.sub(r"\b%s=\S+" % name, "%s=%s" % (name, value), first)
    return first + "\n" + rest
