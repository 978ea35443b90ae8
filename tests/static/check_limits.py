"""Checks the constants of all five clients against the table "Timeouts and limits" in docs/clients.md."""

import re
import runpy
import sys
from collections.abc import Iterator

from tests.static import tree
from tests.support import junit

PAGE = "docs/clients.md"
CLIENTS = ("C", "Python", "Node.js", "Go", "Java")
JAVA = "client/java/core/src/main/java/loquet/internal"
# The form of a definition, and the files that have them. Python's file is simply run.
SOURCES = {
    "C": (r"^#define (\w+) +(.+)", "client/c/core/lq_client_limits.h", "client/c/include/loquet.h", "protocol/base/lq_limits.h"),
    "Node.js": (r"^  (\w+): (.+),", "client/node/lib/limits.js"),
    "Go": (r"^\t(\w+) += (.+)", "client/go/limits.go"),
    "Java": (r"static final \w+ (\w+) = (.+);", f"{JAVA}/core/Limits.java", f"{JAVA}/io/Reporter.java"),
}
PYTHON_SOURCE = "client/python/src/loquet/_limits.py"
GO_UNITS = {"time.Millisecond": "0.001", "time.Second": "1", "time.Minute": "60", "time.Hour": "3600"}

# For each row, its constant in each of the CLIENTS, or "-". Times are in seconds, unless the name ends in _MS.
CONSTANTS = {
    "Timeout of a call that does not wait": "LQ_REQUEST_TIMEOUT_MS REQUEST_TIMEOUT REQUEST_TIMEOUT_MS requestTimeout REQUEST_TIMEOUT",
    "Wait for the response to a cancel at the deadline": "LQ_DEADLINE_MARGIN_MS DEADLINE_MARGIN DEADLINE_MARGIN_MS deadlineMargin DEADLINE_MARGIN",
    "Wait for a canceled call to end": "LQ_CANCEL_MARGIN_MS - - cancelMargin -",
    "Shortest wait before a release or renewal fails over":
        "LQ_RESPONSE_TIMEOUT_MIN_MS RESPONSE_TIMEOUT_MIN RESPONSE_TIMEOUT_MIN_MS minResponseTimeout RESPONSE_TIMEOUT_MIN",
    "Timeout for naming the holder": "LQ_HOLDER_QUERY_TIMEOUT_MS HOLDER_QUERY_TIMEOUT HOLDER_QUERY_TIMEOUT_MS holderQueryTimeout HOLDER_QUERY_TIMEOUT",
    "Timeout for closing": "LQ_CLOSE_TIMEOUT_MS CLOSE_TIMEOUT CLOSE_TIMEOUT_MS closeTimeout CLOSE_TIMEOUT",
    "Keys in one call": "LOQUET_KEYS_MAX KEYS_MAX KEYS_MAX maxKeys KEYS_MAX",
    "Initial lease, if more than 255 s are requested": "LQ_FIRST_LEASE_MS FIRST_LEASE_MS FIRST_LEASE_MS firstLease FIRST_LEASE_MS",
    "Longest renewal interval": "LQ_RENEW_INTERVAL_MAX_MS RENEW_INTERVAL_MAX RENEW_INTERVAL_MAX_MS maxRenewInterval RENEW_INTERVAL_MAX",
    "Longest pause after a failed renewal": "LQ_RENEW_RETRY_MAX_MS RENEW_RETRY_MAX RENEW_RETRY_MAX_MS maxRenewRetry RENEW_RETRY_MAX",
    "Renewals in flight": "LQ_RENEWALS_MAX RENEWALS_MAX RENEWALS_MAX maxRenewals RENEWALS_MAX",
    "Time held before a lock is watched": "LQ_EARLY_NOTICE_AFTER_MS EARLY_NOTICE_AFTER EARLY_NOTICE_AFTER_MS earlyNoticeAfter EARLY_NOTICE_AFTER",
    "Watched locks": "LQ_EARLY_NOTICES_MAX EARLY_NOTICES_MAX EARLY_NOTICES_MAX maxEarlyNotices EARLY_NOTICES_MAX",
    "Time with fewer, after a refused watch": "LQ_EARLY_NOTICES_LOWERED_MS EARLY_NOTICES_LOWERED EARLY_NOTICES_LOWERED_MS earlyNoticesLowered EARLY_NOTICES_LOWERED",
    "Releases or abandons in flight": "LQ_RELEASES_MAX RELEASES_MAX RELEASES_MAX maxReleases RELEASES_MAX",
    "Pending releases": "LQ_PENDING_RELEASES_MAX - - - -",
    "Time beyond the lease that a release or abandon continues":
        "LQ_RELEASE_GRACE_MS RELEASE_GRACE RELEASE_GRACE_MS releaseGrace RELEASE_GRACE",
    "Pending abandons": "LQ_ABANDONS_MAX ABANDONS_MAX ABANDONS_MAX maxAbandons ABANDONS_MAX",
    "Queued events": "LQ_EVENTS_MAX EVENTS_MAX - maxEvents EVENTS_MAX",
    "Delay that counts as a stall of the process": "LQ_STALL_MIN_MS STALL_MIN STALL_MIN_MS minStall STALL_MIN",
    "Endpoints": "LQ_ENDPOINTS_MAX ENDPOINTS_MAX ENDPOINTS_MAX maxEndpoints ENDPOINTS_MAX",
    "Addresses per host name (C: in all)": "LQ_ADDRESSES_MAX ADDRESSES_MAX ADDRESSES_MAX maxAddresses ADDRESSES_MAX",
    "Connect timeout": "LQ_DIAL_TIMEOUT_MS DIAL_TIMEOUT DIAL_TIMEOUT_MS dialTimeout DIAL_TIMEOUT",
    "TLS handshake timeout": "LQ_HANDSHAKE_TIMEOUT_MS HANDSHAKE_TIMEOUT HANDSHAKE_TIMEOUT_MS handshakeTimeout HANDSHAKE_TIMEOUT",
    "Probe timeout, if there are other servers": "LQ_PROBE_TIMEOUT_MS - - - -",
    "Longest wait before also dialing the next server": "LQ_STAGGER_MAX_MS STAGGER_MAX STAGGER_MAX_MS maxStagger STAGGER_MAX",
    "The same with TLS": "LQ_TLS_STAGGER_MAX_MS TLS_STAGGER_MAX TLS_STAGGER_MAX_MS maxTLSStagger TLS_STAGGER_MAX",
    "The same at the least": "LQ_STAGGER_MIN_MS STAGGER_MIN STAGGER_MIN_MS minStagger STAGGER_MIN",
    "Interval of name lookups while a dial is overdue": "LQ_LOOKUP_GAP_MS LOOKUP_GAP LOOKUP_GAP_MS lookupGap LOOKUP_GAP",
    "Concurrent dials": "LQ_DIALS_MAX DIALS_MAX DIALS_MAX maxDials DIALS_MAX",
    "Shortest backoff": "LQ_BACKOFF_MIN_MS BACKOFF_MIN BACKOFF_MIN_MS minBackoff BACKOFF_MIN",
    "Longest backoff": "LQ_BACKOFF_MAX_MS BACKOFF_MAX BACKOFF_MAX_MS maxBackoff BACKOFF_MAX",
    "Longest jitter before a TLS reconnect": "LQ_RECONNECT_JITTER_MS RECONNECT_JITTER RECONNECT_JITTER_MS reconnectJitter RECONNECT_JITTER",
    "Time until the warning that no server was reached":
        "LQ_FIRST_CONTACT_TIMEOUT_MS FIRST_CONTACT_TIMEOUT FIRST_CONTACT_TIMEOUT_MS firstContactTimeout FIRST_CONTACT_TIMEOUT",
    "Waits per connection": "LQ_WAITS_PER_CONNECTION WAITS_PER_CONNECTION WAITS_PER_CONNECTION waitsPerConnection WAITS_PER_CONNECTION",
    "Connections for waits": "LQ_WAIT_CONNECTIONS_MAX WAIT_CONNECTIONS_MAX WAIT_CONNECTIONS_MAX maxWaitConnections WAIT_CONNECTIONS_MAX",
    "Pause in dialing when descriptors or the quota run out": "LQ_SHORTAGE_PAUSE_MS SHORTAGE_PAUSE SHORTAGE_PAUSE_MS shortagePause SHORTAGE_PAUSE",
    "Idle timeout": "LQ_IDLE_TIMEOUT_MS IDLE_TIMEOUT IDLE_TIMEOUT_MS idleTimeout IDLE_TIMEOUT",
    "Silence after which an acquire needs a ping first": "LQ_PROBE_AFTER_MS PROBE_AFTER PROBE_AFTER_MS probeAfter PROBE_AFTER",
    "Silence after which a pending request causes a ping": "LQ_PING_AFTER_MS PING_AFTER PING_AFTER_MS pingAfter PING_AFTER",
    "Ping timeout": "LQ_PING_TIMEOUT_MS PING_TIMEOUT PING_TIMEOUT_MS pingTimeout PING_TIMEOUT",
    "Ping timeout if cluster instances differ": "LQ_INSTANCE_CHECK_TIMEOUT_MS INSTANCE_CHECK_TIMEOUT INSTANCE_CHECK_TIMEOUT_MS instanceCheckTimeout INSTANCE_CHECK_TIMEOUT",
    "Ping interval of a waiting claim": "LQ_WAIT_PING_AFTER_MS WAIT_PING_AFTER WAIT_PING_AFTER_MS waitPingAfter WAIT_PING_AFTER",
    "Wait for a pong or a leader before a claim moves": "LQ_DOUBT_AFTER_MS DOUBT_AFTER DOUBT_AFTER_MS doubtAfter DOUBT_AFTER",
    "Silence after a new claim or release until the early ping": "LQ_EARLY_PING_AFTER_MS EARLY_PING_AFTER EARLY_PING_AFTER_MS earlyPingAfter EARLY_PING_AFTER",
    "Wait for its pong before they move": "LQ_EARLY_DOUBT_AFTER_MS EARLY_DOUBT_AFTER EARLY_DOUBT_AFTER_MS earlyDoubtAfter EARLY_DOUBT_AFTER",
    "Wait for either pong in round trips, if that is longer": "LQ_DOUBT_ROUND_TRIPS DOUBT_ROUND_TRIPS DOUBT_ROUND_TRIPS doubtRoundTrips DOUBT_ROUND_TRIPS",
    "TCP timeout for unacknowledged data": "LQ_USER_TIMEOUT_MS - - - -",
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


def faults(row: str, values: dict[str, float], defined: dict[str, dict[str, str]]) -> Iterator[str]:
    for client, name in zip(CLIENTS, CONSTANTS[row].split(), strict=True):
        actual = None
        if name in defined[client]:
            actual = round(evaluate(name, defined[client]) / (1000 if name.endswith("_MS") else 1), 9)
        if actual != values.get(client) or (actual is None and name != "-"):
            yield f"{name} of {client} is {actual}, but {PAGE} says {values.get(client)}"


def main() -> int:
    tally = junit.Report("limits")
    rows, defined = documented(), {client: definitions(client) for client in CLIENTS}
    for row in CONSTANTS | rows:
        tally.add(row, list(faults(row, rows.get(row, {}), defined)) if row in CONSTANTS else ["is missing from CONSTANTS"])
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
