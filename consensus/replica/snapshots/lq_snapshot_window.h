/* Flow control for a file that is sent in chunks over a link that other messages share.
 *
 * The window holds what the link delivers in one round trip, plus a short queue. It is large enough
 * to fill the link, and small enough that a heartbeat does not wait long behind it. Each
 * acknowledgment measures the delivery rate: the bytes that were in flight when its chunk was sent,
 * divided by the time that the chunk took. Chunks shrink with the window, so that none occupies a
 * slow link for long. */
#ifndef LQ_SNAPSHOT_WINDOW_H
#define LQ_SNAPSHOT_WINDOW_H

#include <stddef.h>
#include <stdint.h>

/* The smallest window takes 130 ms at 256 Kbit/s. The largest fills 400 Mbit/s at a round trip of
 * 300 ms. */
#define LQ_SNAPSHOT_WINDOW_MIN (UINT32_C(4) << 10)
#define LQ_SNAPSHOT_WINDOW_MAX (UINT32_C(16) << 20)

/* Limit on the chunks in flight. The largest window holds 128. */
#define LQ_SNAPSHOT_WINDOW_CHUNKS 160

struct lq_sent_chunk {
    uint64_t end, sent_ms;
    uint64_t flight_bytes; /* unacknowledged when the chunk was sent, itself included */
};

struct lq_snapshot_window {
    uint64_t acked; /* the peer has the bytes before this offset */
    uint64_t next;  /* offset of the next chunk */
    uint64_t size_bytes;
    uint64_t rtt_ms; /* the round-trip time without a queue; 0: not measured yet */
    struct lq_sent_chunk
        chunks[LQ_SNAPSHOT_WINDOW_CHUNKS]; /* ring buffer of the chunks in flight */
    size_t first, count;
};

/* Starts or restarts at `offset`, with nothing in flight. */
void lq_snapshot_window_init(struct lq_snapshot_window *window, uint64_t offset);

/* Returns the length of the next chunk of a file of `total` bytes, or 0 if none may be sent now. */
size_t lq_snapshot_window_next_len(const struct lq_snapshot_window *window, uint64_t total);

/* Records that the chunk at `next` was sent. */
void lq_snapshot_window_sent(struct lq_snapshot_window *window, size_t len, uint64_t now_ms);

/* Records that the peer has the bytes before `offset`, which must exceed `acked`. */
void lq_snapshot_window_acked(struct lq_snapshot_window *window, uint64_t offset, uint64_t now_ms);

#endif
