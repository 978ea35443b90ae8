/* A model of Raft's commit rule with Loquet's early commits (docs/internals/decisions/0053-early-commits.md),
 * under power failures and changes of one voter at a time. Two properties must hold:
 *
 *   one_leader  no term has two leaders
 *   survival    every leader of a later term, and every node that could become one, has every
 *               committed entry, and no two nodes commit different entries at one index
 *
 * A leader's entries and acknowledgments may arrive at any later time, repeatedly or never, even after
 * its death. Nodes commit at the first moment that a rule allows. A later commit needs no states of its
 * own, because it promises less and enables fewer steps.
 *
 * The model omits:
 * - The steps of an election. A quorum votes at once, and terms and votes are durable at once. A failed
 *   election only makes nodes refuse messages, which looks like their loss.
 * - The check of the previous entry. A follower compares whole logs, which is the same while each term
 *   has one leader (Log Matching).
 * - Partly written truncations. A disk only ever moves toward the log in memory, one entry at a time.
 * - Snapshots, leadership transfers, disks that lose synced data, and progress.
 * - The code. The simulator checks that against the same rule.
 *
 * check_commits.sh has the bounds, and passes them in the environment. WRONG selects one of the wrong
 * rules below, each of which must then fail. To print a counterexample, run that script, and then the
 * command that it shows, in build/model/commits. */
#define LEADER_UNSTORED       1  /* the leader acknowledges entries that it has not synced */
#define FOLLOWER_UNSTORED     2  /* the follower counts entries that it has not synced */
#define FOUR_VOTERS           3  /* two of four count as a quorum, which fails once one is removed */
#define FIVE_VOTERS           4  /* two of five voters count as a quorum */
#define STANDBY_FOLLOWER      5  /* a follower that is no voter counts its copy */
#define STANDBY_LEADER        6  /* the copy of a leader that is no voter counts */
#define OLD_ENTRY             7  /* an entry of an earlier term is committed by counting its copies */
#define OLD_ACK               8  /* an acknowledgment of an earlier term commits that term's entries */
#define OLD_ACK_NEW_ENTRY     9  /* an acknowledgment of an earlier term commits this term's entries */
#define CHANGE_BEFORE_COMMIT  10 /* a leader changes the voters before it has committed in its term */
#define HALF_ELECTS           11 /* half of the voters elect a leader */
/* This is a wrong assumption about the right rule: that an entry which a follower commits is on a quorum
 * of the leader's latest voters. Its counterexample also shows that followers do commit first. */
#define ON_LATEST_QUORUM      12

c_decl {
    \#include <stdlib.h>
    static int setting(const char *name) { return getenv(name) ? atoi(getenv(name)) : 0; }
}

/* ---- The bounds. `voters` nodes vote at first. Without power failures, disks are synchronous. */
#define NODES_MAX 5
#define TERMS_MAX 4
hidden byte nodes, voters, terms, entries, changes, failures, wrong;

/* ---- A set of nodes is a bit mask. */
#define BIT(node)     (1 << (node))
#define IN(set, node) ((set) >> (node) & 1)
#define COUNT(set)    (IN(set, 0) + IN(set, 1) + IN(set, 2) + IN(set, 3) + IN(set, 4))
#define MIN(a, b)     ((a) < (b) -> (a) : (b))

/* ---- A log is a number with six bits for each of up to four entries, the first one lowest. Three bits
 * are the entry's term. The others are 0 for a command, or 1 + the node that gains or loses its vote. */
#define ENTRY(log, at)   ((log) << 6 >> 6 * (at) & 63)
#define TERM_AT(log, at) (ENTRY(log, at) & 7)
#define PREFIX(log, n)      ((log) & (1 << 6 * (n)) - 1)
#define LENGTH(log)         (((log) > 0) + ((log) >> 6 > 0) + ((log) >> 12 > 0) + ((log) >> 18 > 0))
#define AGREE(a, b, n)      (PREFIX((a) ^ (b), n) == 0)
#define CONTAINS(log, part) AGREE(log, part, LENGTH(part))
#define COMMON(a, b)        ((a) == (b) -> LENGTH(a) : AGREE(a, b, 1) + AGREE(a, b, 2) + AGREE(a, b, 3))
#define RECENCY(log)        (8 * TERM_AT(log, LENGTH(log)) + LENGTH(log))
#define TOGGLED(log, at) (BIT(ENTRY(log, at) >> 3) >> 1)
#define VOTERS(log)         (BIT(voters) - 1 ^ TOGGLED(log, 1) ^ TOGGLED(log, 2) ^ TOGGLED(log, 3) ^ TOGGLED(log, 4))
#define NO_CHANGE_AFTER(log, n) (((log) >> 6 * (n) & (56 | 56 << 6 | 56 << 12 | 56 << 18)) == 0)

/* ---- The nodes. */
byte term[NODES_MAX];
int memory[NODES_MAX], disk[NODES_MAX]; /* logs */
#define STORED(node) COMMON(memory[node], disk[node])

/* ---- The terms, from 1. `log` and `own_ack` stand for all messages that the leader has sent. */
typedef Leadership {
    int log;
    byte leader;
    byte own_ack;          /* the leader has acknowledged its own writes up to this index */
    bool is_leading;       /* the fields below are 0 once this is false */
    byte commit;           /* the leader's commit index, or 0 until it commits an entry of its term */
    byte match[NODES_MAX]; /* the last entry of this term that each node has acknowledged */
};
Leadership lead[TERMS_MAX + 1];
byte last_term, n_changes, n_failures;
int committed; /* the longest log that any node has committed */
#define LEADS(node) (lead[term[node]].is_leading && lead[term[node]].leader == (node))

/* Temporary variables. They are not part of a state, and no value outlives its d_step. */
hidden int part;
hidden byte each, follower, sent_in, later, at, stored, set, copies, one_leader, survival, on_latest_quorum;

/* Some node in term `own_term` commits `own_log` up to index `at`. */
inline commit_entries(own_log, own_term)
{
    part = PREFIX(own_log, at);
    if
    :: !CONTAINS(committed, part) -> printf("entry %d is committed, in term %d\n", at, own_term)
    :: else
    fi;
    survival = CONTAINS(committed, part) || CONTAINS(part, committed);
    for (later : own_term + 1 .. last_term) {
        survival = survival && CONTAINS(lead[later].log, part)
    }
    assert(survival);
    committed = (part > committed -> part : committed)
}

/* Raft's rule: the leader of term `sent_in` commits an entry of its term that a quorum has acknowledged. */
inline commit_as_leader()
{
    for (each : 0 .. nodes - 1) {
        stored = STORED(each);
        at = COMMON(PREFIX(memory[each], stored), lead[sent_in].log);
        if
        :: term[each] == sent_in && TERM_AT(lead[sent_in].log, at) == sent_in -> lead[sent_in].match[each] = at
        :: else
        fi
    }
    set = VOTERS(lead[sent_in].log);
    for (at : lead[sent_in].commit + 1 .. LENGTH(lead[sent_in].log)) {
        copies = 0;
        for (each : 0 .. nodes - 1) {
            copies = copies + (IN(set, each) && lead[sent_in].match[each] >= at)
        }
        if
        :: TERM_AT(lead[sent_in].log, at) == sent_in && 2 * copies > COUNT(set) ->
            lead[sent_in].commit = at;
            commit_entries(lead[sent_in].log, sent_in)
        :: else
        fi
    }
}

/* Loquet's rule: the conditions of decision 0053, for `follower` and an acknowledgment by the leader
 * of term `sent_in`. lq_engine_early_commit.c implements them, but a real follower knows of fewer
 * committed changes than `committed` has, and so commits less often. */
#define CONDITION_1 \
    (lead[sent_in].leader != follower && (sent_in == term[follower] || wrong == OLD_ACK || wrong == OLD_ACK_NEW_ENTRY))
#define CONDITION_2 \
    (wrong == OLD_ENTRY -> AGREE(memory[follower], lead[sent_in].log, at) \
                         : TERM_AT(memory[follower], at) == (wrong == OLD_ACK -> sent_in : term[follower]))
#define CONDITION_3 \
    (COUNT(set) <= (wrong == FOUR_VOTERS -> 4 : (wrong == FIVE_VOTERS -> 5 : 3)) && \
     (IN(set, follower) || wrong == STANDBY_FOLLOWER) && (IN(set, lead[sent_in].leader) || wrong == STANDBY_LEADER) && \
     NO_CHANGE_AFTER(memory[follower], COMMON(memory[follower], committed)))

inline commit_as_follower()
{
    set = VOTERS(memory[follower]);
    stored = (wrong == FOLLOWER_UNSTORED -> LENGTH(memory[follower]) : STORED(follower));
    for (sent_in : 1 .. term[follower]) {
        if
        :: CONDITION_1 && CONDITION_3 ->
            for (at : 1 .. MIN(lead[sent_in].own_ack, stored)) {
                if
                :: CONDITION_2 ->
                    check_latest_quorum();
                    commit_entries(memory[follower], term[follower])
                :: else
                fi
            }
        :: else
        fi
    }
}

inline check_latest_quorum()
{
    if
    :: wrong == ON_LATEST_QUORUM && !AGREE(committed, memory[follower], at) ->
        copies = 0;
        for (each : 0 .. nodes - 1) {
            copies = copies + (IN(VOTERS(lead[sent_in].log), each) && AGREE(disk[each], memory[follower], at))
        }
        on_latest_quorum = 2 * copies > COUNT(VOTERS(lead[sent_in].log));
        assert(on_latest_quorum)
    :: else
    fi
}

/* Runs after each step: sends all acknowledgments, and commits what the rules allow. */
inline acknowledge_and_commit()
{
    for (each : 0 .. nodes - 1) {
        disk[each] = (failures == 0 -> memory[each] : disk[each])
    }
    for (sent_in : 1 .. last_term) {
        follower = lead[sent_in].leader;
        if
        :: lead[sent_in].is_leading && term[follower] == sent_in ->
            lead[sent_in].own_ack = (wrong == LEADER_UNSTORED -> LENGTH(memory[follower]) : STORED(follower));
            commit_as_leader()
        :: else ->
            lead[sent_in].is_leading = false;
            lead[sent_in].commit = 0;
            for (each : 0 .. nodes - 1) {
                lead[sent_in].match[each] = 0
            }
        fi
    }
    for (follower : 0 .. nodes - 1) {
        commit_as_follower()
    }
    skip
}

/* ---- The steps of node `me`. */

/* `quorum` has voted. Beyond the bound on terms, the election is checked but has no effect. */
inline win()
{
    printf("node %d wins an election, with the votes %x\n", me, quorum);
    one_leader = false;
    for (each : 0 .. nodes - 1) {
        one_leader = one_leader || (IN(quorum, each) && term[each] == last_term)
    }
    assert(one_leader); /* otherwise this quorum could elect a second leader of a term that has one */
    survival = CONTAINS(memory[me], committed);
    assert(survival);
    if
    :: last_term < terms ->
        last_term++;
        for (each : 0 .. nodes - 1) {
            term[each] = (IN(quorum, each) -> last_term : term[each])
        }
        lead[last_term].leader = me;
        lead[last_term].log = memory[me];
        lead[last_term].is_leading = true
    :: else
    fi
}

/* A voter may campaign once it has synced its log, but by symmetry only node 0 in the first term. A node
 * votes by its log in memory, even if that says that it is no voter. */
#define MAY_CAMPAIGN (IN(VOTERS(memory[me]), me) && disk[me] == memory[me] && (last_term > 0 || me == 0))
#define MAY_VOTE(node) \
    (node != me && IN(VOTERS(memory[me]), node) && RECENCY(memory[node]) <= RECENCY(memory[me]))
#define ASK(node) if :: MAY_VOTE(node) -> quorum = quorum | BIT(node) :: skip fi

/* The node takes one entry of that term's leader, and drops any that conflict. A message with several
 * entries is several such steps. */
#define MAY_HEAR(from) (from <= last_term && from >= term[me] && lead[from].leader != me)
#define RECEIVE(from) \
    d_step { MAY_HEAR(from) && !CONTAINS(memory[me], lead[from].log) -> \
        at = COMMON(memory[me], lead[from].log) + 1; \
        memory[me] = PREFIX(lead[from].log, at); \
        term[me] = from; \
        printf("node %d takes entry %d from the leader of term %d\n", me, at, from) }

/* A heartbeat only raises the node's term. That enables no step, except under two wrong rules. */
#define HEAR(from) \
    d_step { (wrong == OLD_ENTRY || wrong == OLD_ACK) && MAY_HEAR(from) && from > term[me] -> \
        term[me] = from; \
        printf("node %d hears the leader of term %d\n", me, from) }

#define MAY_APPEND (LEADS(me) && LENGTH(memory[me]) < entries)
#define APPEND(change) \
    memory[me] = memory[me] | (term[me] | (change) << 3) << 6 * LENGTH(memory[me]); \
    lead[term[me]].log = memory[me]; \
    printf("node %d appends entry %d, and its voters are %x\n", me, LENGTH(memory[me]), VOTERS(memory[me]))

/* The leader gives a node a vote, or takes it, even its own. */
#define CHANGE(node) \
    d_step { node < nodes && n_changes < changes && MAY_APPEND && VOTERS(memory[me]) != BIT(node) && \
             NO_CHANGE_AFTER(memory[me], lead[term[me]].commit) && \
             (lead[term[me]].commit > 0 || wrong == CHANGE_BEFORE_COMMIT) -> \
        n_changes++; \
        APPEND(node + 1) }

proctype node(byte me)
{
    byte quorum;
end:
    do
    :: atomic {
        if
        :: MAY_CAMPAIGN ->
            quorum = BIT(me);
            ASK(0); ASK(1); ASK(2); ASK(3); ASK(4);
            d_step {
                if
                :: COUNT(quorum) == COUNT(VOTERS(memory[me])) / 2 + (wrong != HALF_ELECTS) -> win()
                :: else
                fi;
                quorum = 0
            }
        :: RECEIVE(1) :: RECEIVE(2) :: RECEIVE(3) :: RECEIVE(4)
        :: HEAR(1) :: HEAR(2) :: HEAR(3) :: HEAR(4)
        :: d_step { MAY_APPEND -> APPEND(0) }
        :: CHANGE(0) :: CHANGE(1) :: CHANGE(2) :: CHANGE(3) :: CHANGE(4)
        :: d_step { disk[me] != memory[me] ->
            at = STORED(me) + 1;
            disk[me] = PREFIX(memory[me], at);
            printf("node %d syncs entry %d\n", me, at) }
        :: d_step { disk[me] != memory[me] && n_failures < failures ->
            n_failures++;
            lead[term[me]].is_leading = lead[term[me]].is_leading && !LEADS(me);
            memory[me] = disk[me];
            printf("node %d loses power\n", me) }
        fi;
        d_step { acknowledge_and_commit() }
    }
    od
}

init {
    atomic {
        c_code {
            nodes = setting("NODES"), voters = setting("VOTERS"), terms = setting("TERMS");
            entries = setting("ENTRIES"), changes = setting("CHANGES"), failures = setting("FAILURES");
            wrong = setting("WRONG");
        };
        assert(0 < voters && voters <= nodes && nodes <= NODES_MAX && terms <= TERMS_MAX && entries <= 4);
        for (each : 0 .. nodes - 1) {
            run node(each)
        }
    }
}
