/* Faults that can be planted on purpose, to show that the checks of the simulator and the judge of
 * real runs (tests/jepsen) find them. They exist only in builds with LOQUET_PLANTED, which are for
 * tests alone; in all others LQ_PLANTED is 0. */
#ifndef LQ_PLANTED_H
#define LQ_PLANTED_H

enum lq_planted_fault {
    LQ_PLANT_NONE = 0,
    LQ_PLANT_COMMIT_ALONE = 1,     /* commits what only the leader has */
    LQ_PLANT_NO_DEDUPLICATION = 2, /* applies a command again that was applied */
    LQ_PLANT_EXPIRE_ANY_TOKEN = 3, /* Expire ends whatever grant holds the key */
    LQ_PLANT_EXPIRE_EARLY = 4,     /* Expire ends a lease that runs on */
    LQ_PLANT_TOKEN_AGAIN = 5,      /* gives a token a second time */
    LQ_PLANT_SNAPSHOT_FORGETS = 6, /* a snapshot leaves out a waiter */
    LQ_PLANT_REBASE = 7,           /* table time is based anew on each entry applied */
    LQ_PLANT_ANSWER_EARLY = 8,     /* answers before the commit */
    LQ_PLANT_VOTE_FORGOTTEN = 9,   /* the vote is not stored */
    LQ_PLANT_NEW_NUMBER = 10,      /* resends a command under a new number */
    LQ_PLANT_GRANT_CANCELLED = 11, /* a cancelled waiter stays in the queue */
    LQ_PLANT_BAD_CHECKSUM = 12,    /* an entry with a bad checksum is taken */
    LQ_PLANT_STALE_WRITE = 13,     /* a write is reported whose entries were replaced */
    LQ_PLANT_STALE_GRANT = 14,     /* a grant is delivered however old it is */
    LQ_PLANT_EARLY_MESSAGE = 15,   /* messages leave before term and vote are durable */
    LQ_PLANT_OLD_CLOCK = 16,       /* what a leader says of its time counts from the turn's begin */
    LQ_PLANT_EXPIRES_FIRST = 17,   /* leases end ahead of cancels that have come */
    LQ_PLANT_SLEWED_CLOCK = 18,    /* leases run by a clock that the system corrects */
    LQ_PLANT_TAKEN_BACK = 19,      /* a waiter is told that it was taken back before that is so */
    LQ_PLANT_KEEP_FOR_NOBODY = 20, /* a grant for a connection that ended is not taken back */
    LQ_PLANT_OVERTAKE = 21,        /* a reader comes in past a writer who waits */
    LQ_PLANT_LIMIT_FORGOTTEN = 22, /* after a cancel, waiters come in beyond the limit */
    LQ_PLANT_LEVEL_EARLY = 23,     /* entries have the form of level 2 before it is raised */
    LQ_PLANT_TOKENS_KEPT = 24,     /* the raise of the level lifts no tokens */
    LQ_PLANT_ENTRY_UNBOUNDED = 25, /* EXPIRE commands inflate an entry beyond a segment */
    LQ_PLANT_SEGMENT_FIXED = 26,   /* a node stops at an entry that exceeds its segments */
    LQ_PLANT_EXPIRE_FIRST_ONLY = 27,   /* EXPIRE depends on the sharer whose lease ends first */
    LQ_PLANT_EXPIRE_APPLIED_ONLY = 28, /* the leader overlooks leases in uncommitted entries */
    LQ_PLANT_EXTEND_SHORTENS = 29,     /* an extend-only renewal shortens a lease */
    LQ_PLANT_KEPT_LEASE_UNCAPPED = 30, /* L 0 and X 0 ignore a lowered max_lease */
    LQ_PLANT_RESTARTS_HIDE_COPY = 31,  /* an old disk copy is accepted after many restarts */
    LQ_PLANT_FALLBACK_IS_COPY = 32,    /* a first-form hello is taken for that of a copy */
    LQ_PLANT_FOUND_DESPITE_STATE = 33, /* an empty node creates a cluster that it knows exists */
    LQ_PLANT_LAST = LQ_PLANT_FOUND_DESPITE_STATE,
};

/* Faults in parts of loquetd that the simulator does not contain. Each has a test of its own. */
enum lq_planted_server_fault {
    LQ_SERVER_PLANT_RING_NOT_SYNCED = 101, /* journal writes through io_uring lack O_DSYNC */
    LQ_SERVER_PLANT_LAST = LQ_SERVER_PLANT_RING_NOT_SYNCED,
};

#ifdef LOQUET_PLANTED
extern int lq_planted; /* the one that is active */
#define LQ_PLANTED(fault) (lq_planted == (fault))
#else
#define LQ_PLANTED(fault) 0
#endif

#endif
