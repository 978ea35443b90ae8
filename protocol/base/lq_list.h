/* An intrusive, circular, doubly linked list. The list head is itself a link. The head of an empty
 * list points to itself, and so does a member that is not in a list. Insertion allocates nothing,
 * and removal takes constant time. */
#ifndef LQ_LIST_H
#define LQ_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_list {
    struct lq_list *next, *prev;
};

/* Returns the structure of type `type` whose member `field` is at `pointer` (container_of). */
#define LQ_CONTAINER(pointer, type, field) ((type *)((uintptr_t)(pointer)-offsetof(type, field)))

static inline void lq_list_init(struct lq_list *list)
{
    list->next = list->prev = list;
}

static inline bool lq_list_is_empty(const struct lq_list *list)
{
    return list->next == list;
}

/* Appends `member`, which must not be in a list. */
static inline void lq_list_append(struct lq_list *list, struct lq_list *member)
{
    member->next = list;
    member->prev = list->prev;
    list->prev->next = member;
    list->prev = member;
}

/* Removes `member` from its list. Does nothing if `member` is not in a list. */
static inline void lq_list_remove(struct lq_list *member)
{
    member->prev->next = member->next;
    member->next->prev = member->prev;
    lq_list_init(member);
}

/* Removes and returns the first member, or returns NULL if the list is empty. */
static inline struct lq_list *lq_list_take(struct lq_list *list)
{
    struct lq_list *first = list->next;
    if (first == list) {
        return NULL;
    }
    lq_list_remove(first);
    return first;
}

/* Moves all members of `from` to the end of `list`, preserving their order and leaving `from`
 * empty. */
static inline void lq_list_splice(struct lq_list *list, struct lq_list *from)
{
    if (lq_list_is_empty(from)) {
        return;
    }
    from->next->prev = list->prev;
    list->prev->next = from->next;
    from->prev->next = list;
    list->prev = from->prev;
    lq_list_init(from);
}

#endif
