"""Checks the constants of all five clients against client/limits.toml and the table "Timeouts and limits" in client/README.md."""

import re
import runpy
import sys
import tomllib
from collections.abc import Iterator
from fractions import Fraction

from tests.static import tree
from tests.support import junit, lqmanual

PAGE = "client/README.md"
DATA = "client/limits.toml"
CLIENTS = ("C", "Python", "Node.js", "Go", "Java")
# The form of a definition, and the files that have them. Python's file is simply run.
SOURCES = {
    "C": (r"^#define (\w+) +(.+)", "client/c/core/lq_client_limits.h", "client/c/include/loquet.h", "protocol/base/lq_limits.h"),
    "Node.js": (r"^  (\w+): (.+),", "client/node/lib/limits.js"),
    "Go": (r"^\t(\w+) += (.+)", "client/go/limits.go"),
    "Java": (r"static final \w+ (\w+) = (.+);", "client/java/core/src/main/java/loquet/internal/core/Limits.java"),
}
PYTHON_SOURCE = "client/python/src/loquet/_limits.py"
GO_UNITS = {"time.Millisecond": "0.001", "time.Second": "1", "time.Minute": "60", "time.Hour": "3600"}

# The constant of each row of the page, from which `spellings` derives its name in each client.
ROWS = {
    "Timeout of a call that does not wait": "REQUEST_TIMEOUT",
    "Timeout for closing": "CLOSE_TIMEOUT",
    "Connect timeout": "DIAL_TIMEOUT",
    "TLS handshake timeout": "HANDSHAKE_TIMEOUT",
    "Endpoints": "ENDPOINTS_MAX",
    "Addresses per host name (in C, for all names together)": "ADDRESSES_MAX",
    "Keys in one call": "KEYS_MAX",
    "Locks for which the client notices a forced release at once": "EARLY_NOTICES_MAX",
    "Releases that are being retried in the background": "PENDING_RELEASES_MAX",
    "Locks that are being freed in the background after an unknown outcome": "ABANDONS_MAX",
    "Events queued for a slow hook": "EVENTS_MAX",
}


def definitions(client: str) -> dict[str, str]:
    """The expression of each constant."""
    if client == "Python":
        return {name: str(value) for name, value in runpy.run_path(str(tree.ROOT / PYTHON_SOURCE)).items()}
    pattern, *paths = SOURCES[client]
    return GO_UNITS | dict(re.findall(pattern, "\n".join(tree.read(path) for path in paths), re.M))


def evaluate(name: str, defined: dict[str, str]) -> float:
    expression = re.sub(r"/[/*].*|\(size_t\)", "", defined[name])
    arithmetic = re.sub(r"\b[A-Za-z][\w.]*", lambda other: str(evaluate(other[0], defined)), expression)
    return float(eval(arithmetic))  # only numbers and operators are left


def documented() -> dict[str, str]:
    """The figures of each constant. A row that is missing from the page has none, and one that is missing from ROWS is an error."""
    table = dict(lqmanual.rows(PAGE, "Timeouts and limits"))
    if unknown := table.keys() - ROWS.keys():
        sys.exit(f"{PAGE} has the rows {sorted(unknown)}: add them to ROWS in {__file__}")
    rows = {ROWS[row]: figures for row, figures in table.items()}
    return dict.fromkeys(ROWS.values(), "") | rows | tomllib.loads(tree.read(DATA))


def by_client(figures: str) -> dict[str, float]:
    """Parses figures such as "3 s; Go, Java: 4 s" or "5/6"."""
    values: dict[str, float] = {}
    for part in filter(None, figures.split("; ")):
        clients, _, value = part.rpartition(": ")
        number = Fraction(value.removesuffix(" s").replace(",", ""))
        values |= dict.fromkeys(clients.split(", ") if clients else CLIENTS, round(float(number), 9))
    return values


def spellings(name: str, client: str) -> list[str]:
    """The names that a constant may have in a client. A time is in seconds, unless its name ends in _MS."""
    if client == "C":
        return [f"LQ_{name}", f"LQ_{name}_MS", f"LOQUET_{name}"]
    if client == "Go":
        first, *rest = re.sub(r"(.+)_(MIN|MAX)$", r"\2_\1", name).split("_")
        return [first.lower() + "".join(word if word == "TLS" else word.title() for word in rest)]
    return [name, f"{name}_MS"]


def faults(constant: str, values: dict[str, float], defined: dict[str, dict[str, str]]) -> Iterator[str]:
    """A client has the constant exactly once if a figure applies to it, and otherwise not at all."""
    for client in CLIENTS:
        names = [name for name in spellings(constant, client) if name in defined[client]]
        actual = [round(evaluate(name, defined[client]) / (1000 if name.endswith("_MS") else 1), 9) for name in names]
        expected = [values[client]] if client in values else []
        if actual != expected:
            source = PAGE if constant in ROWS.values() else DATA
            yield f"{constant} of {client} is {actual or 'missing'}, but {source} says {expected or 'nothing'}"


def main() -> int:
    tally = junit.Report("limits")
    defined = {client: definitions(client) for client in CLIENTS}
    for constant, figures in documented().items():
        tally.add(constant, list(faults(constant, by_client(figures), defined)))
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
