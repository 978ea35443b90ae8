/* An intrusive AVL tree of integer keys and values. Each node records the size of its subtree and
 * the smallest and largest value in it, so a range of nodes can be counted or skipped without
 * visiting them. Unless stated otherwise, each function takes logarithmic time. */
#ifndef LQ_TREE_H
#define LQ_TREE_H

#include <stddef.h>
#include <stdint.h>

/* Embed this node in the structure that is stored in the tree. */
struct lq_tree_node {
    struct lq_tree_node *parent, *children[2];
    uint64_t key, value;
    uint64_t min_value, max_value; /* over this node's subtree */
    uint32_t count;                /* number of nodes in this node's subtree */
    uint32_t height;
};

/* A zeroed struct is an empty tree. A tree owns no memory. */
struct lq_tree {
    struct lq_tree_node *root;
};

/* Inserts `node` after all nodes whose key is at most `key`. */
void lq_tree_insert(struct lq_tree *tree, struct lq_tree_node *node, uint64_t key, uint64_t value);

/* Removes `node`, which must be in this tree. */
void lq_tree_remove(struct lq_tree *tree, struct lq_tree_node *node);

/* Changes the value of `node`, which must be in this tree. */
void lq_tree_set_value(struct lq_tree *tree, struct lq_tree_node *node, uint64_t value);

static inline uint32_t lq_tree_count(const struct lq_tree *tree)
{
    return tree->root == NULL ? 0 : tree->root->count;
}

/* Describes the nodes whose key is above some bound. */
struct lq_tree_tail {
    struct lq_tree_node *first; /* NULL if there is no such node */
    uint64_t min_value;         /* UINT64_MAX if there is no such node */
    uint32_t count;
};

/* Describes the nodes whose key is greater than `key`. */
struct lq_tree_tail lq_tree_after(const struct lq_tree *tree, uint64_t key);

/* Returns the first node whose value is at most `value`, or NULL. */
struct lq_tree_node *lq_tree_first_up_to(const struct lq_tree *tree, uint64_t value);

/* These functions return the first and the last node whose value is greater than `value`, or NULL. */
struct lq_tree_node *lq_tree_first_above(const struct lq_tree *tree, uint64_t value);
struct lq_tree_node *lq_tree_last_above(const struct lq_tree *tree, uint64_t value);

/* Returns the largest value among the nodes whose key is less than `key`, or 0. */
uint64_t lq_tree_max_before(const struct lq_tree *tree, uint64_t key);

/* Returns the node after `node`, or NULL. Visiting a run of nodes takes constant time for each. */
struct lq_tree_node *lq_tree_next(const struct lq_tree_node *node);

/* Lists the nodes whose value is greater than `value`, in key order. Skips `offset` of them, stores
 * up to `max` in `ret_nodes`, and returns the number stored.
 *
 * A subtree is skipped in one step if its values are all on the same side of `value`. The cost thus
 * never exceeds one descent for each node that is skipped or stored, and does not depend on
 * `offset` if all values are greater. */
size_t lq_tree_select(const struct lq_tree *tree, uint64_t value, size_t offset,
                      struct lq_tree_node **ret_nodes, size_t max);

#endif
