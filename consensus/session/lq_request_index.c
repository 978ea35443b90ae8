/* The index that CANCEL uses to find a waiting acquire. Of several acquires with the same
 * connection, owner and key, only the oldest is in the hash map, and the others are in a list
 * attached to it. A client therefore cannot lengthen the hash chains by sending duplicates.
 *
 * Most acquires are answered long before any CANCEL arrives. The newest acquires therefore wait in
 * the list `hub->unindexed`, and are hashed only when a CANCEL arrives or that list is full. */
#include "lq_hash.h"
#include "lq_session_hub_impl.h"

#include <string.h>

/* Maximum length of `hub->unindexed`. Indexing that many acquires takes about a millisecond. */
#define UNINDEXED_MAX 4096

static uint64_t owner_hash(const struct lq_hub *hub, const struct lq_request *request)
{
    uint8_t bytes[2 * sizeof(uint64_t) + LQ_KEY_MAX];
    memcpy(bytes, &request->session->id, sizeof(uint64_t));
    memcpy(bytes + sizeof(uint64_t), &request->owner, sizeof(uint64_t));
    memcpy(bytes + 2 * sizeof(uint64_t), request->key, request->key_len);
    return lq_hash_keyed(bytes, 2 * sizeof(uint64_t) + request->key_len, hub->options.secret);
}

uint64_t lq_request_owner_hash(const struct lq_map_node *node, const void *hub)
{
    return owner_hash(hub, LQ_CONTAINER(node, const struct lq_request, by_owner));
}

/* Returns the oldest waiting acquire with the same session, owner and key as `wanted`, or NULL.
 * `hash` is the owner_hash of `wanted`. */
static struct lq_request *find_open(const struct lq_hub *hub, const struct lq_request *wanted,
                                    uint64_t hash)
{
    struct lq_map_node *node = lq_map_chain(&hub->by_owner, hash);
    for (; node != NULL; node = node->next) {
        struct lq_request *request = LQ_CONTAINER(node, struct lq_request, by_owner);
        if (request->session == wanted->session && request->owner == wanted->owner &&
            request->key_len == wanted->key_len &&
            memcmp(request->key, wanted->key, wanted->key_len) == 0) {
            return request;
        }
    }
    return NULL;
}

static void remove_unindexed(struct lq_hub *hub, struct lq_request *request)
{
    lq_list_remove(&request->same_owner);
    request->is_unindexed = false;
    hub->n_unindexed--;
}

/* Moves the oldest acquires from `hub->unindexed` into the hash map, until `n_left` remain. */
static void index_oldest(struct lq_hub *hub, size_t n_left)
{
    while (hub->n_unindexed > n_left) {
        struct lq_request *request =
            LQ_CONTAINER(hub->unindexed.next, struct lq_request, same_owner);
        uint64_t hash = owner_hash(hub, request);
        struct lq_request *first = find_open(hub, request, hash);
        remove_unindexed(hub, request);
        if (first != NULL) {
            lq_list_append(&first->same_owner, &request->same_owner);
        } else {
            lq_map_insert(&hub->by_owner, &request->by_owner, hash);
        }
    }
}

void lq_requests_index(struct lq_hub *hub, struct lq_request *request)
{
    index_oldest(hub, UNINDEXED_MAX - 1);
    lq_list_append(&hub->unindexed, &request->same_owner);
    request->is_unindexed = true;
    hub->n_unindexed++;
}

void lq_requests_unindex(struct lq_hub *hub, struct lq_request *request)
{
    struct lq_list *next = request->same_owner.next;
    bool is_first = request->by_owner.link != NULL;
    bool has_more = !lq_list_is_empty(&request->same_owner);
    if (request->is_unindexed) {
        remove_unindexed(hub, request);
        return;
    }
    lq_list_remove(&request->same_owner);
    if (is_first) {
        lq_map_remove(&hub->by_owner, &request->by_owner);
    }
    if (is_first && has_more) {
        lq_map_insert(&hub->by_owner, &LQ_CONTAINER(next, struct lq_request, same_owner)->by_owner,
                      owner_hash(hub, request));
    }
}

struct lq_request *lq_requests_find_waiting(struct lq_hub *hub, const struct lq_request *cancel)
{
    index_oldest(hub, 0);
    return find_open(hub, cancel, owner_hash(hub, cancel));
}
