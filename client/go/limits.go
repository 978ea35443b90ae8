package loquet

import "time"

// Limits of the wire (docs/protocol.md).
const (
	maxText    = 1024 // bytes of a key or a name
	maxHolders = 65535
	maxListed  = 1000 // holders that W can tell about
	minLease   = time.Second
	maxTime    = 24 * time.Hour    // of a wait or a lease
	maxBasic   = 255 * time.Second // what A and K can say
)

// Defaults, as the command line has them.
const (
	defaultHost  = "127.0.0.1"
	defaultPort  = "7311"
	defaultLease = 30 * time.Second
)

// Limits of calls. They are those of the C client, whose lq_client_limits.h has the reasons at length.
const (
	callTimeout        = 5 * time.Second         // for all that does not wait in a queue (duty 7)
	deadlineMargin     = 1250 * time.Millisecond // for the answer to C at the end of a wait (duty 3)
	cancelMargin       = 500 * time.Millisecond  // the same when the caller gave up, and wants to go on
	minAttemptTimeout  = 500 * time.Millisecond  // before a request moves: a lost packet costs 200 ms and more
	holderQueryTimeout = 250 * time.Millisecond  // to learn who holds what we did not get
	closeTimeout       = 2 * time.Second         // for the calls and releases that Close finds under way
	firstLease         = time.Minute             // of a long lease, until the grant is known (duty 9)
	maxRenewGap        = time.Minute             // for which a release by force may go unnoticed
	maxRetryGap        = 10 * time.Second        // after a renewal that failed
	maxTimerDelay      = time.Second             // timers stand still while the machine sleeps; leases don't
	century            = 36500 * maxTime         // stands for "no end"
)

// Limits of connections.
const (
	maxEndpoints     = 16                     // a cluster has at most nine members
	maxAddresses     = 32                     // of one name
	waitsPerConn     = 8                      // closing a connection takes so many acquires along
	maxDials         = 16                     // at once to a server that works: far below its backlog
	maxBatch         = 16 << 10               // bytes of one write, all of which count as sent
	dialTimeout      = 2 * time.Second        // enough for one lost SYN
	probeTimeout     = time.Second            // before the next server is tried
	handshakeTimeout = 10 * time.Second       // for which a server may queue a TLS handshake
	keepAlive        = 5 * time.Second        // of TCP, which alone watches an idle connection
	pingAfter        = 2 * time.Second        // of silence, while an answer is due
	pingTimeout      = 5 * time.Second        // so a server may stand still for a few seconds
	instanceCheck    = 2 * time.Second        // for a connection to prove that it is live, when connections lead to two cluster instances
	instancePoll     = 5 * time.Millisecond   // how often that is looked at
	idleTimeout      = 10 * time.Second       // for which a spare connection is kept
	watchEvery       = 250 * time.Millisecond // how exact the three times above are
	minBackoff       = 20 * time.Millisecond  // suits a lease of one second
	maxBackoff       = time.Second
	tlsBackoff       = time.Second            // after a certificate was refused
	reconnectJitter  = 250 * time.Millisecond // over which waiters spread their TLS handshakes when a server goes
	lookupGap        = time.Second            // between lookups of a name whose servers fail
)
