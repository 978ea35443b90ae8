"""Checks the constants of all five clients against the table "Timeouts and limits" in docs/clients.md."""

import re
import runpy
import sys
from collections.abc import Iterator

from tests.static import tree
from tests.support import junit

PAGE = "docs/clients.md"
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

# The constant of each row, from which `spellings` derives its name in each client.
CONSTANTS = {
    "Timeout of a call that does not wait": "REQUEST_TIMEOUT",
    "Wait for the response to a cancel at the deadline": "DEADLINE_MARGIN",
    "Wait for a canceled call to end": "CANCEL_MARGIN",
    "Shortest wait before a release or renewal fails over": "RESPONSE_TIMEOUT_MIN",
    "Timeout for naming the holder": "HOLDER_QUERY_TIMEOUT",
    "Timeout for closing": "CLOSE_TIMEOUT",
    "Keys in one call": "KEYS_MAX",
    "Initial lease, if more than 255 s are requested": "FIRST_LEASE",
    "Longest renewal interval": "RENEW_INTERVAL_MAX",
    "Longest pause after a failed renewal": "RENEW_RETRY_MAX",
    "Renewals in flight": "RENEWALS_MAX",
    "Time held before a lock is watched": "EARLY_NOTICE_AFTER",
    "Watched locks": "EARLY_NOTICES_MAX",
    "Time with fewer, after a refused watch": "EARLY_NOTICES_LOWERED",
    "Releases or abandons in flight": "RELEASES_MAX",
    "Pending releases": "PENDING_RELEASES_MAX",
    "Time beyond the lease that a release or abandon continues": "RELEASE_GRACE",
    "Pending abandons": "ABANDONS_MAX",
    "Queued events": "EVENTS_MAX",
    "Delay that counts as a stall of the process": "STALL_MIN",
    "Endpoints": "ENDPOINTS_MAX",
    "Addresses per host name (C: in all)": "ADDRESSES_MAX",
    "Connect timeout": "DIAL_TIMEOUT",
    "TLS handshake timeout": "HANDSHAKE_TIMEOUT",
    "Probe timeout, if there are other servers": "PROBE_TIMEOUT",
    "Longest wait before also dialing the next server": "STAGGER_MAX",
    "The same with TLS": "TLS_STAGGER_MAX",
    "The same at the least": "STAGGER_MIN",
    "Interval of name lookups while a dial is overdue": "LOOKUP_GAP",
    "Concurrent dials": "DIALS_MAX",
    "Shortest backoff": "BACKOFF_MIN",
    "Longest backoff": "BACKOFF_MAX",
    "Longest jitter before a TLS reconnect": "RECONNECT_JITTER",
    "Time until the warning that no server was reached": "FIRST_CONTACT_TIMEOUT",
    "Waits per connection": "WAITS_PER_CONNECTION",
    "Connections for waits": "WAIT_CONNECTIONS_MAX",
    "Pause in dialing when descriptors or the quota run out": "SHORTAGE_PAUSE",
    "Idle timeout": "IDLE_TIMEOUT",
    "Silence after which an acquire needs a ping first": "PROBE_AFTER",
    "Silence after which a pending request causes a ping": "PING_AFTER",
    "Ping timeout": "PING_TIMEOUT",
    "Ping timeout if cluster instances differ": "INSTANCE_CHECK_TIMEOUT",
    "Ping interval of a waiting claim": "WAIT_PING_AFTER",
    "Wait for a pong or a leader before a claim moves": "DOUBT_AFTER",
    "Silence after a new claim or release until the early ping": "EARLY_PING_AFTER",
    "Wait for its pong before they move": "EARLY_DOUBT_AFTER",
    "Wait for either pong in round trips, if that is longer": "DOUBT_ROUND_TRIPS",
    "TCP timeout for unacknowledged data": "USER_TIMEOUT",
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


def documented() -> dict[str, dict[str, float]]:
    """The value for each client, by row. A cell reads "3 s; Go, Java: 4 s"."""
    section = tree.read(PAGE).partition("\n## Timeouts and limits\n")[2].partition("\n#")[0]
    rows: dict[str, dict[str, float]] = {}
    for row, cell in re.findall(r"^\| (.+) \| (.*\d.*) \|$", section, re.M):
        rows[row] = {}
        for part in cell.split("; "):
            clients, _, value = part.rpartition(": ")
            rows[row] |= dict.fromkeys(clients.split(", ") if clients else CLIENTS, float(value.removesuffix(" s").replace(",", "")))
    return rows


def spellings(name: str, client: str) -> list[str]:
    """The names that a constant may have in a client. A time is in seconds, unless its name ends in _MS."""
    if client == "C":
        return [f"LQ_{name}", f"LQ_{name}_MS", f"LOQUET_{name}"]
    if client == "Go":
        first, *rest = re.sub(r"(.+)_(MIN|MAX)$", r"\2_\1", name).split("_")
        return [first.lower() + "".join(word if word == "TLS" else word.title() for word in rest)]
    return [name, f"{name}_MS"]


def faults(row: str, values: dict[str, float], defined: dict[str, dict[str, str]]) -> Iterator[str]:
    """A client has the constant exactly once if the row applies to it, and otherwise not at all."""
    for client in CLIENTS:
        names = [name for name in spellings(CONSTANTS[row], client) if name in defined[client]]
        actual = [round(evaluate(name, defined[client]) / (1000 if name.endswith("_MS") else 1), 9) for name in names]
        expected = [values[client]] if client in values else []
        if actual != expected:
            yield f"{CONSTANTS[row]} of {client} is {actual or 'missing'}, but {PAGE} says {expected or 'nothing'}"


def main() -> int:
    tally = junit.Report("limits")
    rows, defined = documented(), {client: definitions(client) for client in CLIENTS}
    for row in CONSTANTS | rows:
        tally.add(row, list(faults(row, rows.get(row, {}), defined)) if row in CONSTANTS else ["is missing from CONSTANTS"])
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
