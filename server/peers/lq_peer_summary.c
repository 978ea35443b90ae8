/* Nodes exchange the facts that each needs to warn about the cluster as a whole: the digest of its
 * ACL, the time of the latest backup, and whether it wants its member address to be probed. Nothing
 * but the status depends on them.
 *
 * A node sends its summary when a link comes up and whenever it changes. It also passes on a backup
 * time that it has learned, so that time survives a rolling restart. */
#include "lq_acl.h"
#include "lq_clock.h"
#include "lq_heap.h"
#include "lq_links_impl.h"

#include <string.h>

#define SUMMARY_LEVEL 3
#define MAGIC         "LQNS"
#define MAGIC_BYTES   4
#define BODY_BYTES    (MAGIC_BYTES + 17)

void lq_peer_summary_send(struct lq_conn *conn)
{
    const struct lq_links *links = conn->links;
    const struct lq_security *security = links->options.security;
    uint8_t frame[LQ_MESSAGE_LEN_BYTES + BODY_BYTES];
    struct lq_writer writer = lq_writer_of(frame, sizeof frame);
    bool is_empty = security == NULL && links->backup_wall_ms == 0 && !links->wants_probe;
    if (conn->hello.level < SUMMARY_LEVEL || conn->is_broken ||
        (is_empty && !conn->is_summary_sent)) {
        return;
    }
    conn->is_summary_sent = true;
    lq_write_u32(&writer, BODY_BYTES);
    lq_write_bytes(&writer, MAGIC, MAGIC_BYTES);
    lq_write_u64(&writer, lq_acl_digest(security == NULL ? NULL : security->trust->rights));
    lq_write_u64(&writer, links->backup_wall_ms);
    lq_write_u8(&writer, links->wants_probe);
    lq_outqueue_add(&conn->out, frame, sizeof frame);
}

void lq_peer_summary_broadcast(struct lq_links *links)
{
    for (struct lq_list *at = links->peers.next; at != &links->peers; at = at->next) {
        struct lq_conn *link = LQ_CONTAINER(at, struct lq_links_peer, in_peers)->link;
        if (link != NULL && link->has_messages) {
            lq_peer_summary_send(link);
        }
    }
}

bool lq_peer_summary_receive(struct lq_conn *conn, const uint8_t *body, size_t len)
{
    struct lq_links *links = conn->links;
    struct lq_reader reader;
    uint64_t backup_wall_ms;
    if (len != BODY_BYTES || memcmp(body, MAGIC, MAGIC_BYTES) != 0) {
        return false;
    }
    reader = lq_reader_of(body + MAGIC_BYTES, len - MAGIC_BYTES);
    conn->has_summary = true;
    conn->acl_digest = lq_read_u64(&reader);
    /* A peer whose clock is ahead must not silence the warning about old backups. */
    backup_wall_ms = lq_earlier(lq_read_u64(&reader), lq_clock_wall_us() / 1000);
    conn->wants_probe = lq_read_u8(&reader) != 0;
    if (backup_wall_ms > links->backup_wall_ms) {
        links->backup_wall_ms = backup_wall_ms;
    }
    return true;
}

void lq_links_request_probes(struct lq_links *links, bool is_wanted)
{
    if (links->wants_probe != is_wanted) {
        links->wants_probe = is_wanted;
        lq_peer_summary_broadcast(links);
    }
}

void lq_links_record_backup(struct lq_links *links)
{
    links->backup_wall_ms = lq_clock_wall_us() / 1000;
    lq_peer_summary_broadcast(links);
}

uint64_t lq_links_backup_wall_ms(const struct lq_links *links)
{
    return links->backup_wall_ms;
}
