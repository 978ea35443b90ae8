#include "lq_fake_watches.h"

#include "lq_mem.h"

#include <string.h>

static struct lq_fake_watch *watch_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_fake_watch, link);
}

static bool has_key(const struct lq_fake_watch *watch, const struct lq_frame *request)
{
    return watch->request.key_len == request->key_len &&
           memcmp(watch->key, request->key, request->key_len) == 0;
}

void lq_fake_watches_init(struct lq_fake_watches *watches, uint64_t instance)
{
    *watches = (struct lq_fake_watches){.instance = instance, .revision = 1};
    lq_list_init(&watches->list);
}

void lq_fake_watches_add(struct lq_fake_watches *watches, struct lq_fake_session *session,
                         const struct lq_frame *request)
{
    lq_fake_watches_remove(watches, session, request);
    if (request->mode != LQ_WATCH_ONCE) {
        struct lq_fake_watch *watch = lq_calloc(1, sizeof *watch + request->key_len);
        watch->session = session;
        watch->request = *request;
        watch->request.key = memcpy(watch->key, request->key, request->key_len);
        lq_list_append(&watches->list, &watch->link);
    }
}

void lq_fake_watches_remove(struct lq_fake_watches *watches, const struct lq_fake_session *session,
                            const struct lq_frame *request)
{
    struct lq_list *at = watches->list.next;

    while (at != &watches->list) {
        struct lq_fake_watch *watch = watch_at(at);
        at = at->next;
        bool is_selected = watch->session == session &&
                           (request == NULL ||
                            (watch->request.owner == request->owner && has_key(watch, request)));
        if (is_selected) {
            lq_list_remove(&watch->link);
            lq_free(watch);
        }
    }
}

void lq_fake_watches_mark(struct lq_fake_watches *watches, const struct lq_frame *request,
                          enum lq_watch_mode mode)
{
    watches->revision++;
    for (struct lq_list *at = watches->list.next; at != &watches->list; at = at->next) {
        struct lq_fake_watch *watch = watch_at(at);
        watch->is_due |= watch->request.mode == mode && has_key(watch, request);
    }
}
