/* Follows the log lines (notes) of a test node (replica_rig.h), and checks that they tell an operator
 * the node's true state. */
#ifndef LQ_REPLICA_NOTES_H
#define LQ_REPLICA_NOTES_H

#include "replica_rig.h"

/* Fails the test if the note reports a change to the state that was noted before. */
void lq_nodes_record_note(struct lq_nodes_node *node, const struct lq_effect *note);

/* Fails the test if the node's state has changed without a note. Call this after an iteration. */
void lq_nodes_check_notes(const struct lq_nodes_node *node);

#endif
