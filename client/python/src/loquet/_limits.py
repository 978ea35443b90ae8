"""Times, in seconds, and counts. Those that the C client has too are explained in client/c/core/lq_client_limits.h."""

REQUEST_TIMEOUT = 5.0  # for a release, a renewal, or an acquire that does not wait
CANCEL_MARGIN = 1.25  # for the answer to a cancel
RESPONSE_MIN = 0.5  # before a server counts as slow: a lost packet costs 0.2 s and more
HOLDER_QUERY = 0.25  # for learning who holds a key that was refused
CLOSE = 2.0  # for what is under way when the client is closed

DIAL = 2.0  # enough for one lost SYN
NEXT_SERVER = 1.0  # a server that has not greeted by then gets a rival
HANDSHAKE = 10.0  # what servers allow when thousands come at once
DIALS = 16  # at once, to a server that works
BACKOFF_MIN, BACKOFF_MAX = 0.02, 1.0  # before a server that failed is dialled again
RECONNECT_JITTER = 0.25  # waits that lost their server spread their TLS handshakes over this time

PING_AFTER, PING_TIMEOUT = 2.0, 5.0  # a frozen server is left after both
INSTANCE_CHECK = 2.0  # for a connection to prove that it is live, when connections lead to two cluster instances
SWEEP = 0.25  # how often connections in use are looked at
WAITS_PER_CONNECTION = 8  # on one connection: closing it for one of them takes the others along
IDLE, IDLE_MAX = 10.0, 2  # spare connections: for how long, and how many

ENDPOINTS_MAX, ADDRESSES_MAX = 16, 32
DAY = 86400  # the longest wait and lease
BASIC_MAX_MS = 255_000  # the most that A and K can say; a longer lease is taken in two steps
FIRST_LEASE_MS = 60_000  # the first of them
RENEW_MAX, RETRY_MAX = 60.0, 10.0  # between renewals, and after one that failed
