/* Mutants are deliberate bugs. They test the checkers: the simulator's checks, and the history
 * checker for real runs (tests/cluster/jepsen), must detect them. Mutants exist only in test builds that
 * define LOQUET_PLANTED. In all other builds LQ_PLANTED() is 0.
 *
 * To add one, list it here and put the bug under `if (LQ_PLANTED(LQ_PLANT_NAME))`. The part
 * sim-planted must detect it within 5,000 fresh seeds, on a seed that passes without it. In the
 * preset `planted`, `loquet_sim --plant NUMBER --until-fail` searches for it. jepsen-planted omits
 * the mutants that show only if a process stops at an exact moment. */
#ifndef LQ_PLANTED_FAULTS_H
#define LQ_PLANTED_FAULTS_H

enum lq_planted_fault {
    LQ_PLANT_NONE = 0,
    LQ_PLANT_COMMIT_ALONE = 1,     /* commits entries that only the leader has */
    LQ_PLANT_NO_DEDUPLICATION = 2, /* applies a duplicate command */
    LQ_PLANT_EXPIRE_ANY_TOKEN = 3, /* EXPIRE ends the current grant regardless of its token */
    LQ_PLANT_EXPIRE_EARLY = 4,     /* EXPIRE ends a lease that has not expired */
    LQ_PLANT_TOKEN_AGAIN = 5,      /* issues the same token twice */
    LQ_PLANT_SNAPSHOT_FORGETS = 6, /* a snapshot omits a waiter */
    LQ_PLANT_REBASE = 7,           /* the leader resets cluster time to each applied timestamp */
    LQ_PLANT_ANSWER_EARLY = 8,     /* responds before the entry is committed */
    LQ_PLANT_VOTE_FORGOTTEN = 9,   /* the vote is not persisted */
    LQ_PLANT_NEW_NUMBER = 10,      /* resends a command with a new sequence number */
    LQ_PLANT_GRANT_CANCELLED = 11, /* a canceled waiter stays in the queue */
    LQ_PLANT_BAD_CHECKSUM = 12,    /* accepts an entry with a bad checksum */
    /* acknowledges entries as durable although they were replaced during the disk write */
    LQ_PLANT_STALE_WRITE = 13,
    LQ_PLANT_STALE_GRANT = 14,   /* delivers a grant regardless of its age */
    LQ_PLANT_EARLY_MESSAGE = 15, /* sends messages before term and vote are durable */
    LQ_PLANT_OLD_CLOCK = 16,     /* dates a received message from the start of the iteration */
    /* expires leases before it applies the cancels that have already arrived */
    LQ_PLANT_EXPIRES_FIRST = 17,
    LQ_PLANT_SLEWED_CLOCK = 18,    /* measures leases with an NTP-adjusted clock */
    LQ_PLANT_TAKEN_BACK = 19,      /* reports a cancellation before it has taken effect */
    LQ_PLANT_KEEP_FOR_NOBODY = 20, /* a lock granted to a disconnected client stays held */
    LQ_PLANT_OVERTAKE = 21,        /* a reader overtakes a waiting writer */
    LQ_PLANT_LIMIT_FORGOTTEN = 22, /* after a cancel, admits more waiters than a semaphore allows */
    LQ_PLANT_LEVEL_EARLY = 23, /* writes entries of feature level 2 before that level is active */
    LQ_PLANT_TOKENS_KEPT = 24, /* a feature level upgrade does not advance the token counter */
    LQ_PLANT_ENTRY_UNBOUNDED = 25, /* EXPIRE commands make an entry larger than a journal segment */
    /* a node stops if an entry is too large for one of its journal segments */
    LQ_PLANT_SEGMENT_FIXED = 26,
    LQ_PLANT_EXPIRE_FIRST_ONLY = 27, /* EXPIRE checks only the shared lease that ends first */
    /* the leader fails to expire leases granted by entries that it has not applied yet */
    LQ_PLANT_EXPIRE_APPLIED_ONLY = 28,
    LQ_PLANT_EXTEND_SHORTENS = 29, /* an extend-only renewal shortens a lease */
    /* a renewal that reuses the current lease duration ignores a lowered max_lease */
    LQ_PLANT_KEPT_LEASE_UNCAPPED = 30,
    LQ_PLANT_RESTARTS_HIDE_COPY = 31, /* accepts a rolled-back disk after many restarts */
    /* mistakes a peer's fallback to HELLO version 1 for a disk rollback */
    LQ_PLANT_FALLBACK_IS_COPY = 32,
    /* a node with an empty disk creates a cluster although it knows that one exists */
    LQ_PLANT_FOUND_DESPITE_STATE = 33,
    LQ_PLANT_WATCH_MISSES_EXPIRY = 34,   /* an expiry causes no event */
    LQ_PLANT_WATCH_MISSES_SNAPSHOT = 35, /* the installation of a snapshot causes no event */
    LQ_PLANT_WATCH_OUTLIVES_READY = 36,  /* a node that is not ready keeps its watches */
    LQ_PLANT_WATCH_LOCAL_READ = 37,      /* the first event does not go through the log */
    LQ_PLANT_CLAIMS_UNSENT = 38,     /* the simulated clients send no claims, as in release 0.3.0 */
    LQ_PLANT_LATE_ATTEMPT = 39,      /* an attempt takes effect after a later one */
    LQ_PLANT_COPY_APPLIED = 40,      /* a blind copy of an attempt takes effect */
    LQ_PLANT_ABANDON_LATER = 41,     /* an abandon also ends a later attempt */
    LQ_PLANT_ABANDON_FORGOTTEN = 42, /* an abandon leaves no record */
    LQ_PLANT_NO_IMMUNITY = 43,       /* a renewed grant stays subject to its claim */
    LQ_PLANT_CONFIRM_IMMUNE = 44,    /* a node's confirmation makes a grant immune to its claim */
    LQ_PLANT_POSITION_LOST = 45,     /* the record of a waiter omits its position */
    LQ_PLANT_NEVER_SUSPENDS = 46,    /* a node cancels a waiter whose client may return */
    LQ_PLANT_SILENT_STAYS = 47,      /* a silent waiter stays in the queue */
    LQ_PLANT_PINGS_IGNORED = 48,     /* a waiter counts as silent although its client pings */
    LQ_PLANT_DEAD_NODE_GRANTED = 49, /* grants to the waiters of a node known to be dead */
    LQ_PLANT_FIXED_TIMEOUTS = 50,    /* timeouts do not follow the sync times */
    LQ_PLANT_FIXED_RESULT_AGE = 51,  /* nor does the age up to which a grant is delivered */
    LQ_PLANT_LINKED_IS_HEALTHY = 52, /* a membership change counts on any connected voter */
    LQ_PLANT_SLOT_BY_COUNT = 53,     /* the number of holders is taken as the free slot */
    LQ_PLANT_WAITING_POOL_IGNORED = 54, /* only the holders' pool digests are compared */
    LQ_PLANT_CHECK_LOCAL_READ = 55,     /* a check reads the node's table without the log */
    LQ_PLANT_SLOW_TRANSFER = 56,        /* a leadership transfer stops all commits for 9 s */
    LQ_PLANT_REMOVAL_UNPROVEN = 57, /* a voter leaves before the others have shown that they work */
    LQ_PLANT_ANY_LIST_AGREES = 58,  /* lists of different sizes are not compared */
    LQ_PLANT_COUNT_MARKS_ONE = 59,  /* only the lowest slot of a grant counts as held */
    LQ_PLANT_RESERVED_GRANTED = 60, /* a reserved item is granted */
    LQ_PLANT_REPLACEMENT_UNTESTED = 61, /* a later attempt replaces a grant despite a reservation */
    LQ_PLANT_PASSING_TAKES = 62,        /* a request passes a waiter onto slots that it could use */
    LQ_PLANT_LAST = LQ_PLANT_PASSING_TAKES,
};

/* Mutants in parts of loquetd that the simulator does not include. Each has a dedicated test. */
enum lq_planted_server_fault {
    LQ_SERVER_PLANT_RING_NOT_SYNCED = 101, /* journal writes through io_uring lack O_DSYNC */
    LQ_SERVER_PLANT_LAST = LQ_SERVER_PLANT_RING_NOT_SYNCED,
};

#ifdef LOQUET_PLANTED
extern int lq_planted; /* the mutant that is enabled */
#define LQ_PLANTED(fault) (lq_planted == (fault))
#else
#define LQ_PLANTED(fault) 0
#endif

#endif
