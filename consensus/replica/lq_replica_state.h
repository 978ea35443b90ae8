/* Inside of the replica: its parts. Nobody else includes this. */
#ifndef LQ_REPLICA_STATE_H
#define LQ_REPLICA_STATE_H

#include "lq_boot_history.h"
#include "lq_cluster_clock.h"
#include "lq_effects.h"
#include "lq_engine.h"
#include "lq_heap.h"
#include "lq_list.h"
#include "lq_log_store.h"
#include "lq_map.h"
#include "lq_membership_change.h"
#include "lq_raftlog.h"
#include "lq_replay.h"
#include "lq_replica.h"
#include "lq_replica_limits.h"
#include "lq_snapshot.h"

/* ---- Peers (lq_peers.c). */

/* The sending side of a snapshot transfer (lq_snapshot_transfer.c). */
struct lq_sending {
    bool is_active;
    bool is_installed; /* the peer has it, and catches up by the log */
    struct lq_snapshot_name name;
    uint64_t total, check;
    uint64_t wanted;   /* offset of the piece that the peer wants next */
    bool is_reading;   /* that piece is being read */
    uint64_t sent_ms;  /* when a piece was sent last */
    uint64_t moved_ms; /* when the peer asked for a new piece last */
};

/* How long something takes there and back (lq_peer_rtt.c). */
struct lq_rtt {
    uint64_t ms, risen_ms;
};

/* How far a follower is, while this node leads. */
struct lq_peer_rtt {
    bool is_keeping_up; /* it keeps up, and is waited for if it falls behind a little */
    uint64_t match;     /* what it has */
    uint64_t moved_ms;  /* when `match` last grew, or was the whole log */
    uint64_t mark;      /* the last entry at `mark_ms`: it did not have that one then */
    uint64_t mark_ms;
};

struct lq_peer {
    uint32_t node;
    bool is_linked;
    bool is_full;
    bool is_refused;           /* not linked, and its process is gone */
    bool is_new;               /* blank or fresh, as its hello said */
    bool was_blank;            /* as its hello said */
    bool has_received;         /* a message came over the present link */
    bool needs_boot_check;     /* the log has told of a life of it since that was looked at */
    bool was_member;           /* of members that were applied here */
    uint8_t level;             /* the highest that it knows, as its last hello said; 0: unknown */
    uint64_t boot;             /* of the life that is, or was, linked */
    struct lq_boot boot_info;  /* that one */
    uint64_t rolled_back_boot; /* the latest life that was refused as one of a copy, 0: none was */
    uint64_t ping_ms;          /* its latest ping, to be echoed */
    uint64_t echoed_ms;        /* the latest of our pings that it has answered */
    uint64_t sent_ms;          /* when a message was made for it last */
    uint64_t removed_sent_ms;  /* when it was told last that it is no member */
    uint64_t received_loop;    /* when one came last, in loop time (lq_replica.loop_ms) */
    uint64_t refused_loop;
    struct lq_buffer ready; /* messages that may leave */
    struct lq_buffer held;  /* messages that wait for term and vote to be durable */
    /* What this leader owes the peer's origin. */
    struct lq_message_outcome *outcomes;
    size_t n_outcomes, outcomes_cap;
    uint64_t outcomes_of; /* the incarnation that they are for */
    bool has_progress;
    struct lq_rtt rtt;
    struct lq_peer_rtt lag;
    struct lq_sending sending;
    uint64_t refused_until_ms; /* it refused a snapshot: no other before this */
};

/* ---- Levels (lq_feature_levels.c). */

struct lq_levels {
    uint8_t logged;         /* by an entry that is not applied yet, 0: there is none */
    uint64_t logged_at;     /* the latest such entry */
    uint64_t wall_us;       /* the wall clock, as the shell said last */
    uint64_t wait_since_ms; /* since when the first leader waits for others, 0: it does not */
    bool is_settled;        /* the cluster was left at level 1 */
};

/* ---- Creating a cluster (lq_cluster_creation.c). */

struct lq_creation {
    enum lq_creation_state state;
    bool is_initialized;
    uint64_t listen_until_ms;
    uint64_t existing_cluster, existing_until_ms; /* another cluster's node said hello */
};

/* ---- Quarantine (lq_quarantine.c). */

struct lq_quarantine {
    uint64_t started_ms;    /* when this node did */
    uint64_t repeat_ms;     /* the end is not ordered again before this */
    uint64_t other_cluster; /* of the instance that answered a probe last */
    uint64_t other_until_ms;
    char other_address[LQ_ADDRESS_MAX + 1];
    bool is_restart_due; /* no restart was ordered since that answer */
    bool has_probed_all;
    bool was_active; /* as noted last */
};

/* ---- Lives (lq_rollback_detection.c): the latest of each node that this log tells of, applied or not. */

struct lq_logged_boot {
    uint32_t node;
    uint64_t boot;
};

struct lq_rollback {
    struct lq_logged_boot *at;
    size_t n, cap;
    uint64_t active_position; /* of the record that makes this node's own life active */
    bool is_rolled_back;      /* this node stops because its disk is an old copy */
};

/* ---- Elections that need not wait (lq_fast_election.c). */

struct lq_fast_election {
    bool is_active;
    bool is_starting;     /* it has just started, and has not heard of a leader yet */
    bool is_after_start;  /* that is why, rather than a leader that died */
    uint32_t dead_leader; /* whose process is gone, 0 if that is not known */
    uint32_t last_vote;   /* as the disk had it at the start */
    uint64_t at_ms;       /* when to try the next */
};

/* ---- This node's origin (lq_proposer.c): its clients' commands on their way through the log. */

/* Commands of one turn, encoded as a segment: what is sent to the leader, again if need be. */
struct lq_submission {
    struct lq_list in_outbox;
    uint64_t first_seq, last_seq;
    bool is_sent;                  /* to the present leader */
    uint64_t sent_term, sent_loop; /* to whom first, and when in loop time */
    struct lq_buffer segment;
    struct lq_segment_at at;
};

enum { LQ_PROPOSER_TIMERS = 3 };

struct lq_proposer {
    struct lq_origin_id id; /* incarnation 0: the boot counter is not durable yet */
    bool is_open;
    uint64_t requested_ms;   /* when OPEN was asked for last */
    uint64_t last_seq;       /* of the last command numbered */
    uint64_t through;        /* commands up to this one were applied */
    uint64_t activity_ms;    /* when `through` last grew, or a parcel was handed on */
    struct lq_rtt apply_rtt; /* how long it takes until a parcel is applied */
    uint64_t progress_ms;    /* when `through` last grew, or the outbox had its first command */
    uint64_t retry_ms;       /* so long after `told_ms` parcels are handed on again */
    uint64_t resent_ms;      /* when the leader last asked for parcels again */
    uint64_t resent_seq;     /* and from where on, 0: it has not asked yet */
    struct lq_list outbox;   /* struct lq_parcel */
    struct lq_submission *submission; /* the last one, while it may grow: not handed on yet */
    bool has_more;                    /* to be handed on in the next turn */
    bool has_unsent_gaps;             /* unsent parcels are not only at the tail */
    uint64_t outbox_bytes;
    struct lq_map by_seq;   /* numbered requests without their last answer */
    struct lq_map by_token; /* those of them that renew; while it is not ready, also releases */
    struct lq_list held;    /* requests without a number, in their order */
    struct lq_list unrejectable; /* those before them that can't be given back */
    struct lq_list changes;      /* numbered releases and renewals, to be answered in this order */
    uint64_t n_held;             /* in both */
    bool can_reach_leader;       /* the leader can be reached, as of this turn */
    bool is_healthy;             /* this node could decide when that was looked at last, */
    uint64_t checked_ms;         /* which was then */
    uint64_t healthy_loop;       /* when it last could, in loop time */
    struct lq_list
        timers[LQ_PROPOSER_TIMERS]; /* requests by when patience ends, see lq_proposer_timer */
    struct lq_answer *answers;
    size_t n_answers, answers_cap, n_taken;
    uint64_t sent_term; /* the leader's term to which parcels are handed */
    uint32_t sent_to;
};

/* ---- The leader's part (lq_leader.c). */

struct lq_cursor {
    struct lq_origin_id id;
    uint64_t last_seq; /* of what was taken into entries or is gathered */
    bool is_dropped;   /* more came, for which there was no room */
};

struct lq_lead {
    bool is_leading;
    bool is_ready;        /* all of earlier terms was applied */
    uint64_t first_index; /* of this term's first entry, 0: not proposed yet */
    uint64_t proposed;    /* index of the latest entry of ours */
    uint64_t proposed_ms;
    uint64_t pause_ms;      /* to be left between two entries */
    uint64_t expires_index; /* of the latest entry with ends of leases that nobody met */
    uint64_t admits_index;  /* of the latest entry that lets waiters in */
    uint64_t barrier_index; /* nothing is proposed until this entry is applied (lq_expiry.h) */
    bool is_reserved; /* EXPIRE or ADMIT found no room: the next entry has no client commands */
    uint64_t expire_at_ms; /* leases that were over then are to be ended; 0: none */
    uint64_t expire_after; /* once this number of segments were put into entries */
    struct lq_list queue;  /* struct lq_piece: segments of origins, in the order in which they
                                came */
    uint64_t queue_bytes;
    uint64_t n_queued, n_dequeued; /* segments in this term, and how many of them left again */
    struct lq_cursor cursors[LQ_MEMBERS_MAX];
    size_t n_cursors;
    /* Openings, closings and quarantine commands to be proposed. */
    struct lq_command controls[2 * LQ_MEMBERS_MAX];
    size_t n_controls;
    struct lq_buffer entry;             /* being put together */
    uint64_t expired[LQ_EXPIRED_SLOTS]; /* tokens whose EXPIRE it has */
};

/* ---- Snapshots of our own, and those that come (lq_snapshotter.c, lq_snapshot_transfer.c). */

struct lq_snapshot_job {
    struct lq_snapshot *snapshot; /* NULL: none is being taken */
    struct lq_snapfile_writer *writer;
    struct lq_snapshot_name name;
    uint64_t members_index;
    struct lq_members members;
    uint64_t offset;
    uint64_t total, check;
    bool is_finishing; /* all is written, not yet durable */
    bool is_dropped;   /* of no use any more when it is */
    uint64_t retry_ms; /* there was no room for one: not before this */
    uint64_t n_keys;   /* at its beginning */
    uint64_t batch_ms; /* the next slice: not before this */
    struct lq_buffer state, file;
};

struct lq_receiving {
    bool is_active;
    uint32_t from;
    struct lq_snapshot_name name;
    uint64_t total, check;
    uint64_t have;
    bool is_loading;   /* all is written, being read to be verified */
    bool is_finishing; /* verified, being made durable */
};

/* A snapshot that is durable. */
struct lq_durable_snapshot {
    struct lq_snapshot_name name;
    uint64_t total, check;
    uint64_t members_index;
    struct lq_members members;
};

struct lq_snapshotter {
    struct lq_snapshot_job taking;
    struct lq_receiving receiving;
    struct lq_durable_snapshot newest;   /* index 0: none */
    struct lq_snapshot_name before;      /* the one before it, which is kept as well */
    struct lq_snapshot_name retired;     /* and before that: removed once `newest` is marked */
    struct lq_durable_snapshot incoming; /* loaded, and offered to raft */
    struct lq_table *restored;           /* its state */
    struct lq_table *left;  /* replaced by an installed one, and freed in slices; or NULL */
    bool is_marking;        /* `newest` waits for its mark in the journal */
    uint64_t mark_position; /* of that record */
    bool is_installing;     /* the mark is that of an installed one */
    uint64_t bytes_at;      /* bytes applied when the last snapshot was begun */
    uint64_t wanted;        /* since then, one was asked for that includes this index; or 0 */
    bool is_compacting;     /* the log has more to free */
    bool is_reading;        /* a piece for a peer is being read */
    uint32_t reading_for;
};

struct lq_digest_at {
    uint64_t index, digest;
};

struct lq_node_digests {
    uint32_t node;
    struct lq_digest_at kept[LQ_DIGESTS_KEPT];
};

struct lq_replica {
    struct lq_backend backend; /* first: the sessions' backend */
    struct lq_replica_options options;
    uint64_t now_ms;
    uint64_t loop_ms; /* time in which this node's loop ran: a pause counts little */
    uint64_t random;
    struct lq_effects effects;
    struct lq_buffer outgoing; /* messages that the shell has taken last */
    struct lq_engine *engine;
    struct lq_raftlog log;
    struct lq_store store;
    struct lq_cluster_clock clock;
    struct lq_table *table;
    struct lq_replay replay; /* of the log into the table; the members as applied */
    const char *stop;        /* why this node stops; told once */
    bool is_stop_reported;
    char stop_text[384];

    bool is_formed;               /* it has a term: raft runs */
    struct lq_boot_history boots; /* this life and earlier ones */
    uint64_t boot;                /* the number of this life */
    uint64_t boot_position;       /* of its record */
    uint64_t hold_position;       /* of the latest record that messages wait for */

    uint64_t applied;
    uint64_t leader_commit,
        leader_commit_ms;                 /* what the leader said that is committed, and when: not
                                             said again before it is applied */
    uint64_t applied_bytes;               /* of all entries applied, ever */
    uint64_t n_commands;                  /* applied, ever */
    uint64_t turn_commands, turn_applied; /* where applying ends for this turn */
    uint64_t removed_ms;                  /* when this node saw itself removed, 0: it is a member */

    enum lq_engine_role role; /* as told last */
    uint64_t term;
    uint32_t leader;
    struct lq_fast_election fast_election;
    struct lq_levels levels;
    struct lq_creation creation;
    struct lq_quarantine quarantine;
    struct lq_rollback rollback;

    struct lq_peer peers[LQ_MEMBERS_MAX + LQ_NON_MEMBERS_MAX];
    size_t n_peers;
    uint64_t watched_loop; /* when the leader looked for dead origins last */
    struct lq_proposer proposer;
    struct lq_lead lead;
    struct lq_snapshotter snapshots;
    struct lq_node_digests digests[LQ_MEMBERS_MAX];
    size_t n_digests;

    uint32_t promoting;  /* a standby that catches up to become a voter */
    bool is_catching_up; /* raft was asked */
    struct {
        uint32_t old_node, new_node; /* 0: nothing is being replaced */
        char address[LQ_ADDRESS_MAX + 1];
        bool votes;                  /* the new one is to be a voter */
        uint32_t done_old, done_new; /* what this leader finished last */
    } replacing;
    uint32_t transfer_to; /* leadership goes there as soon as it can */
    uint64_t transfer_until_ms;
    bool is_leaving;
    uint64_t leaving_until_ms;

    struct lq_monitor *monitor; /* may be NULL */
    lq_replica_on_applied *on_applied;
    void *on_applied_context;
};

#endif
