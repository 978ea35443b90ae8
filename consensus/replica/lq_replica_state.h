/* Internal state of the replica and its parts. */
#ifndef LQ_REPLICA_STATE_H
#define LQ_REPLICA_STATE_H

#include "lq_apply_entry.h"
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
#include "lq_replica.h"
#include "lq_replica_limits.h"
#include "lq_snapshot.h"

/* ---- Peers (lq_peers.c). */

/* The sending side of a snapshot transfer (lq_snapshot_transfer.c). */
struct lq_sending {
    bool is_active;
    bool is_installed; /* the peer installed the snapshot and is catching up from the log */
    struct lq_snapshot_name name;
    uint64_t total, check;
    uint64_t wanted;   /* offset of the next chunk that the peer wants */
    bool is_reading;   /* that chunk is being read from disk */
    uint64_t sent_ms;  /* when the last chunk was sent */
    uint64_t moved_ms; /* when the peer last requested a new chunk */
};

/* lq_rtt_usual_ms rises only after this many consecutive round trips were all slower. */
#define LQ_RTT_ROUNDS 4

/* A round-trip time estimate, and when it last increased (lq_peer_rtt.c). */
struct lq_rtt {
    uint64_t ms, risen_ms;
    uint64_t lowest_ms[LQ_RTT_ROUNDS]; /* the lowest sample of each recent round, newest first */
    uint64_t round_ms;                 /* when the newest round began */
};

/* A follower's replication progress, tracked while this node is the leader. */
struct lq_peer_rtt {
    bool is_keeping_up; /* the leader slows down for this follower if it starts to lag */
    uint64_t match;     /* Raft's matchIndex */
    uint64_t moved_ms;  /* when `match` last grew or equaled the last index */
    uint64_t mark;      /* the leader's last index at `mark_ms`, used to measure lag */
    uint64_t mark_ms;
};

struct lq_peer {
    uint32_t node;
    bool is_linked;
    bool is_full;
    bool is_refused;           /* a connection was refused, so the peer's process is dead */
    bool is_new;               /* its disk was empty, or had only the cluster's first entry */
    bool was_blank;            /* its HELLO reported an empty disk */
    bool has_received;         /* a message has arrived on the current link */
    bool needs_boot_check;     /* an unchecked boot number of the peer has entered the log */
    bool was_member;           /* the peer was in a configuration that this node applied */
    uint8_t level;             /* highest feature level, from its last HELLO; 0: unknown */
    uint64_t boot;             /* boot number in its latest accepted HELLO */
    struct lq_boot boot_info;  /* boot history from that HELLO */
    uint64_t rolled_back_boot; /* latest boot refused as a disk rollback; 0: none */
    /* The boot number with which the peer connected on an empty disk while this node was waiting to
     * create the cluster; 0: none. */
    uint64_t empty_boot;
    bool was_linked_new;      /* `is_new` was set while waiting to create the cluster */
    uint64_t ping_ms;         /* the peer's latest ping, to be echoed */
    uint64_t echoed_ms;       /* our latest ping that the peer echoed */
    uint64_t sent_ms;         /* when a message was last queued for the peer */
    uint64_t removed_sent_ms; /* when REMOVED was last sent to the peer */
    uint64_t received_loop;   /* when its last message arrived, in lq_replica.loop_ms */
    uint64_t refused_loop;
    struct lq_buffer ready; /* messages that can be sent */
    struct lq_buffer held;  /* messages that wait for the term and vote to be durable */
    /* Outcomes that this leader has yet to send to the peer's origin. */
    struct lq_message_outcome *outcomes;
    size_t n_outcomes, outcomes_cap;
    uint64_t outcomes_incarnation; /* identifies the origin that they belong to */
    bool has_progress;
    struct lq_rtt rtt;
    struct lq_peer_rtt lag;
    struct lq_sending sending;
    uint64_t refused_until_ms; /* the peer refused a snapshot; send none before this time */
};

/* ---- Feature levels (lq_feature_levels.c). */

struct lq_levels {
    uint8_t logged;         /* level in a log entry that may not be applied yet; 0: none */
    uint64_t logged_at;     /* index of the latest such entry */
    uint64_t wall_us;       /* the wall clock, as last reported by the I/O layer */
    uint64_t wait_since_ms; /* when the leader began waiting to raise the level; 0: not waiting */
    bool is_settled;        /* the leader gave up and left the new cluster at level 1 */
};

/* ---- Creating a cluster (lq_cluster_creation.c). */

struct lq_creation {
    enum lq_creation_state state;
    bool is_initialized;
    bool has_peer_created; /* a peer that connected with an empty disk has created the cluster */
    uint64_t listen_until_ms;
    /* The id of an existing cluster that sent this node a HELLO, and the time until which that
     * cluster is assumed to be running. */
    uint64_t existing_cluster, existing_until_ms;
};

/* ---- Quarantine (lq_quarantine.c). */

struct lq_quarantine {
    uint64_t started_ms;    /* when this node started */
    uint64_t repeat_ms;     /* earliest time to propose the end of the quarantine again */
    uint64_t other_cluster; /* cluster id in the latest probe response from another instance */
    uint64_t other_until_ms;
    char other_address[LQ_ADDRESS_MAX + 1];
    bool is_restart_due; /* that response has not restarted the quarantine yet */
    bool has_probed_all;
    bool was_active; /* whether the quarantine was active when last logged */
};

/* ---- Disk rollback detection (lq_rollback_detection.c). Tracks the latest boot of each node in
 * the log, whether applied or not. */

struct lq_logged_boot {
    uint32_t node;
    uint64_t boot;
};

struct lq_rollback {
    struct lq_logged_boot *at;
    size_t n, cap;
    uint64_t active_position; /* journal position of the record from lq_rollback_iterate */
    bool is_rolled_back;      /* this node is stopping because its disk was rolled back */
};

/* ---- Fast elections (lq_fast_election.c). */

struct lq_fast_election {
    bool is_active;
    bool is_starting;     /* this node has not seen a leader since it started */
    bool is_after_start;  /* the election follows a start rather than a leader's death */
    uint32_t dead_leader; /* the leader whose process died; 0: unknown */
    uint32_t last_vote;   /* the vote that was on disk at startup */
    uint64_t at_ms;       /* time of the next attempt */
};

/* ---- The proposer (lq_proposer.c), which forwards this node's commands to the leader. */

/* The commands of one iteration, encoded as a segment. This is the unit that is sent, and resent,
 * to the leader. */
struct lq_submission {
    struct lq_list in_outbox;
    uint64_t first_seq, last_seq;
    bool is_sent; /* sent to the current leader */
    /* The term in which it was last sent, and lq_replica.loop_ms at the first send in that term. */
    uint64_t sent_term, sent_loop;
    struct lq_buffer segment;
    struct lq_segment_writer at;
};

enum { LQ_PROPOSER_TIMERS = 3 };

struct lq_proposer {
    struct lq_origin_id id; /* incarnation 0: the boot counter is not durable yet */
    bool is_open;
    uint64_t requested_ms;   /* when OPEN or CLOSE was last sent */
    uint64_t last_seq;       /* the last sequence number assigned */
    uint64_t through;        /* commands up to this sequence number were applied */
    uint64_t activity_ms;    /* when `through` last grew or a submission was sent */
    struct lq_rtt apply_rtt; /* time from sending a submission until it is applied */
    uint64_t progress_ms;    /* when `through` last grew or the outbox became non-empty */
    uint64_t retry_ms;       /* resend submissions this long after `activity_ms` */
    uint64_t resent_ms;      /* when the leader last requested a resend */
    uint64_t resent_seq;     /* first sequence number of that request; 0: none yet */
    struct lq_list outbox;   /* list of struct lq_submission */
    /* The last submission, while it is unsent and may still grow. */
    struct lq_submission *submission;
    bool has_more;        /* more submissions must be sent in the next iteration */
    bool has_unsent_gaps; /* some unsent submissions precede sent ones */
    uint64_t outbox_bytes;
    struct lq_map by_seq;        /* submitted requests that await their final response */
    struct lq_map by_token;      /* pending renewals; also releases while the node is not ready */
    struct lq_list held;         /* requests that wait to be submitted, oldest first */
    struct lq_list unrejectable; /* older waiting requests that must not be rejected */
    struct lq_list changes;      /* submitted releases and renewals, in response order */
    uint64_t n_held;             /* total length of `held` and `unrejectable` */
    bool can_reach_leader;       /* updated in every iteration */
    bool is_healthy;             /* result of the last readiness check */
    uint64_t checked_ms;         /* time of that check */
    uint64_t healthy_loop;       /* lq_replica.loop_ms at the last successful check */
    /* Requests ordered by deadline, with one list per enum lq_proposer_timer. */
    struct lq_list timers[LQ_PROPOSER_TIMERS];
    struct lq_answer *answers;
    size_t n_answers, answers_cap, n_taken;
    uint64_t sent_term; /* term of the leader that submissions are sent to */
    uint32_t sent_to;
};

/* ---- Leader state (lq_leader.c). */

struct lq_cursor {
    struct lq_origin_id id;
    uint64_t last_seq; /* the origin's last command that is queued or in an entry */
    bool is_dropped;   /* later commands were dropped and must be requested again */
};

struct lq_lead {
    bool is_leading;
    bool is_ready;        /* all entries of earlier terms have been applied */
    uint64_t first_index; /* index of this term's first entry; 0: not proposed yet */
    uint64_t proposed;    /* index of the latest entry that this leader proposed */
    uint64_t proposed_ms;
    uint64_t pause_ms;      /* minimum pause between two entries */
    uint64_t expires_index; /* latest entry that expires leases on the leader's timer */
    uint64_t admits_index;  /* latest entry with ADMIT commands */
    uint64_t barrier_index; /* propose nothing until this entry is applied (lq_expiry.h) */
    /* An EXPIRE or ADMIT did not fit, so the next entry takes no client commands. */
    bool is_reserved;
    uint64_t expire_at_ms; /* expire leases that ended by this cluster time; 0: none due */
    uint64_t expire_after; /* delay that expiry until `n_dequeued` reaches this value */
    struct lq_list queue;  /* list of struct lq_queued_segment, in arrival order */
    uint64_t queue_bytes;
    uint64_t n_queued, n_dequeued; /* segments queued and dequeued in this term */
    struct lq_cursor cursors[LQ_MEMBERS_MAX];
    size_t n_cursors;
    /* Control commands to be proposed: origin opens and closes, and quarantine commands. */
    struct lq_command controls[2 * LQ_MEMBERS_MAX];
    size_t n_controls;
    struct lq_buffer entry;             /* the entry being built */
    uint64_t expired[LQ_EXPIRED_SLOTS]; /* tokens that have an EXPIRE in that entry */
};

/* ---- Local and incoming snapshots (lq_snapshotter.c, lq_snapshot_transfer.c). */

struct lq_snapshot_job {
    struct lq_snapshot *snapshot; /* NULL: no snapshot is being taken */
    struct lq_snapfile_writer *writer;
    struct lq_snapshot_name name;
    uint64_t members_index;
    struct lq_members members;
    uint64_t offset;
    uint64_t total, check;
    bool is_finishing; /* fully written, but not yet durable */
    bool is_dropped;   /* discard the snapshot once it is durable */
    uint64_t retry_ms; /* earliest retry after a full disk */
    uint64_t n_keys;   /* number of keys when the snapshot started */
    uint64_t batch_ms; /* earliest time for the next batch */
    struct lq_buffer state, file;
};

struct lq_receiving {
    bool is_active;
    uint32_t from;
    struct lq_snapshot_name name;
    uint64_t total, check;
    uint64_t have;
    bool is_loading;   /* fully written, and being read back for verification */
    bool is_finishing; /* verified, and being made durable */
};

/* Metadata of a snapshot that is durable on disk. */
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
    struct lq_snapshot_name before;      /* the previous snapshot, which is also kept */
    struct lq_snapshot_name retired;     /* the third newest; deleted once `is_marking` clears */
    struct lq_durable_snapshot incoming; /* received, verified and offered to Raft */
    struct lq_table *restored;           /* the table loaded from `incoming` */
    struct lq_table *old_table; /* replaced table that is being freed incrementally, or NULL */
    bool is_marking;            /* the journal record that refers to `newest` is not durable yet */
    uint64_t mark_position;     /* journal position of that record */
    bool is_installing;         /* `newest` came from the leader and is being installed */
    uint64_t bytes_at;          /* `applied_bytes` when the last snapshot started */
    uint64_t wanted;            /* index that a requested snapshot must cover; 0: no request */
    bool is_compacting;         /* more log entries remain to be freed */
    bool is_reading;            /* a chunk is being read for the peer `reading_for` */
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
    struct lq_backend backend; /* the sessions' backend; must come first */
    struct lq_replica_options options;
    uint64_t now_ms;
    /* Loop time: a clock that mostly excludes periods in which this process was paused. */
    uint64_t loop_ms;
    uint64_t random;
    struct lq_effects effects;
    struct lq_buffer outgoing; /* the bytes of the latest LQ_EFFECT_SEND */
    struct lq_engine *engine;
    struct lq_raftlog log;
    struct lq_store store;
    struct lq_cluster_clock clock;
    struct lq_table *table;
    struct lq_replay replay; /* applies the log to the table; has the applied membership */
    const char *stop;        /* why this node is stopping, or NULL; reported once */
    bool is_stop_reported;
    char stop_text[384];

    bool is_formed;               /* this node has a term, so Raft is running */
    struct lq_boot_history boots; /* the current boot and earlier ones */
    uint64_t boot;                /* the current boot number */
    uint64_t boot_position;       /* journal position of its BOOT record */
    uint64_t hold_position;       /* Raft messages wait until the journal is durable up to here */

    uint64_t applied;
    /* A commit index from the leader, and when it arrived. Not updated until this node has applied
     * that index. */
    uint64_t leader_commit, leader_commit_ms;
    uint64_t applied_bytes; /* total size of all entries applied */
    uint64_t n_commands;    /* total number of commands applied */
    /* This event loop iteration stops applying once `n_commands` or `applied` reaches its limit. */
    uint64_t n_commands_limit, applied_limit;
    uint64_t removed_ms; /* when this node applied its own removal; 0: still a member */

    enum lq_engine_role role; /* as of the last lq_replica_watch_role */
    uint64_t term;
    uint32_t leader;
    struct lq_fast_election fast_election;
    struct lq_levels levels;
    struct lq_creation creation;
    struct lq_quarantine quarantine;
    struct lq_rollback rollback;

    struct lq_peer peers[LQ_MEMBERS_MAX + LQ_NON_MEMBERS_MAX];
    size_t n_peers;
    uint64_t watched_loop; /* when the leader last checked for dead origins */
    struct lq_proposer proposer;
    struct lq_lead lead;
    struct lq_snapshotter snapshots;
    struct lq_node_digests digests[LQ_MEMBERS_MAX];
    size_t n_digests;

    uint32_t promoting;  /* the standby that is catching up to become a voter, or 0 */
    bool is_catching_up; /* libraft has been asked to track its catch-up */
    struct {
        uint32_t old_node, new_node; /* `new_node` 0: no replacement in progress */
        char address[LQ_ADDRESS_MAX + 1];
        bool votes;                  /* the new node must become a voter */
        uint32_t done_old, done_new; /* the last replacement that this leader completed */
    } replacing;
    uint32_t transfer_to; /* target of a pending leadership transfer, or 0 */
    uint64_t transfer_until_ms;
    bool is_leaving;
    uint64_t leaving_until_ms;

    struct lq_monitor *monitor; /* may be NULL */
    lq_replica_on_applied *on_applied;
    void *on_applied_context;
};

#endif
