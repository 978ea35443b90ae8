package loquet

import "time"

// Protocol limits (docs/protocol.md).
const (
	maxText    = 1024 // maximum length of a key or name, in bytes
	maxHolders = 65535
	maxListed  = 1000 // number of holders that a holder query can index
	minLease   = time.Second
	maxTime    = 24 * time.Hour    // longest wait or lease
	maxBasic   = 255 * time.Second // longest time that the basic opAcquire and opRenew frames can encode
)

// Defaults, the same as in the command-line client.
const (
	defaultHost  = "127.0.0.1"
	defaultPort  = "7311"
	defaultLease = 30 * time.Second
)

// Timeouts of calls. They match the C client, whose lq_client_limits.h explains them in detail.
const (
	callTimeout    = 5 * time.Second         // timeout of every call that does not wait in a queue
	deadlineMargin = 1250 * time.Millisecond // wait for the response to a cancel sent at the deadline
	cancelMargin   = 500 * time.Millisecond  // shorter wait for that response when the caller has given up
	// minimum wait before trying another server; a lost packet costs 200 ms or more
	minAttemptTimeout  = 500 * time.Millisecond
	holderQueryTimeout = 250 * time.Millisecond // timeout for finding the holder after a failed acquire
	closeTimeout       = 2 * time.Second        // how long Close waits for pending calls and releases
	// initial lease of an acquire with a long lease (the "start with a short lease" rule)
	firstLease = time.Minute
	// longest renewal interval, which bounds how long a forced release goes unnoticed
	maxRenewGap = time.Minute
	maxRetryGap = 10 * time.Second // longest delay after a failed renewal
	// timers stop while the machine is suspended, so recheck the lease clock this often
	maxTimerDelay = time.Second
	century       = 36500 * maxTime // stands in for "no deadline"
)

// Connection limits and timeouts.
const (
	maxEndpoints     = 16               // a cluster has at most nine members
	maxAddresses     = 32               // per host name
	waitsPerConn     = 8                // bounded because closing a connection aborts all waits on it
	maxDials         = 16               // concurrent dials to a healthy server; far below its listen backlog
	maxBatch         = 16 << 10         // bytes per write; every request in a batch counts as sent
	dialTimeout      = 2 * time.Second  // allows for one lost SYN
	probeTimeout     = time.Second      // wait for a handshake before trying the next server
	handshakeTimeout = 10 * time.Second // how long a server may queue a TLS handshake
	keepAlive        = 5 * time.Second  // TCP keepalive interval; idle connections are not pinged
	pingAfter        = 2 * time.Second  // silence before a ping, while a response is pending
	pingTimeout      = 5 * time.Second  // wait for the pong; lets a server stall for a few seconds
	// time for a connection to prove that it is alive when two cluster instances are seen
	instanceCheck   = 2 * time.Second
	instancePoll    = 5 * time.Millisecond   // polling interval during that check
	idleTimeout     = 10 * time.Second       // how long a spare connection is kept
	watchEvery      = 250 * time.Millisecond // watchdog interval; the precision of pingAfter, pingTimeout and idleTimeout
	minBackoff      = 20 * time.Millisecond  // short enough for a one-second lease
	maxBackoff      = time.Second
	tlsBackoff      = time.Second            // backoff after a certificate was rejected
	reconnectJitter = 250 * time.Millisecond // waiters spread their TLS handshakes over this time after a server fails
	lookupGap       = time.Second            // minimum interval between DNS lookups of a name whose servers fail
)
