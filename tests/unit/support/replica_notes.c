#include "replica_notes.h"

#include "fast_assert.h"

static void change_role(struct lq_nodes_noted *noted, enum lq_replica_role role, uint64_t term,
                        uint64_t leader)
{
    LQ_FAST_ASSERT(role != noted->role || term != noted->term || leader != noted->leader);
    noted->role = role;
    noted->term = term;
    noted->leader = leader;
}

static void change_flag(bool *flag, bool value)
{
    LQ_FAST_ASSERT(*flag != value);
    *flag = value;
}

void lq_nodes_record_note(struct lq_nodes_node *node, const struct lq_effect *note)
{
    struct lq_nodes_noted *noted = &node->noted;
    node->notes[note->note]++;
    node->last_note[note->note].a = note->a;
    node->last_note[note->note].b = note->b;
    if (note->note == LQ_NOTE_FOLLOWER) {
        change_role(noted, LQ_REPLICA_FOLLOWER, note->a, note->b);
    } else if (note->note == LQ_NOTE_CANDIDATE) {
        change_role(noted, LQ_REPLICA_CANDIDATE, note->a, 0);
    } else if (note->note == LQ_NOTE_LEADER) {
        change_role(noted, LQ_REPLICA_LEADER, note->a, node->id);
    } else if (note->note == LQ_NOTE_SERVING) {
        noted->incarnation = note->a;
    } else if (note->note == LQ_NOTE_DISK_FULL || note->note == LQ_NOTE_DISK_HAS_SPACE) {
        change_flag(&noted->is_full, note->note == LQ_NOTE_DISK_FULL);
    } else if (note->note == LQ_NOTE_QUARANTINE) {
        change_flag(&noted->is_quarantined, note->a != 0);
    }
}

void lq_nodes_check_notes(const struct lq_nodes_node *node)
{
    const struct lq_nodes_noted *noted = &node->noted;
    const struct lq_replica_status status = lq_replica_status(node->replica);
    const struct lq_instance *instance = lq_table_instance(lq_replica_table(node->replica));
    LQ_FAST_ASSERT(status.role == LQ_REPLICA_WAITING || noted->role == status.role);
    LQ_FAST_ASSERT(noted->term == status.term && noted->leader == status.leader);
    LQ_FAST_ASSERT(!status.is_serving || noted->incarnation == status.incarnation);
    LQ_FAST_ASSERT(noted->is_full == status.is_full);
    LQ_FAST_ASSERT(noted->is_quarantined == instance->is_quarantined);
}
