#include "lq_snapshot_window.h"

#include "lq_check.h"
#include "lq_replica_limits.h"

/* The queue may delay messages by QUEUE_MS plus one round trip, of at most QUEUE_RTT_MAX_MS. The
 * round trip lets the window double while the link is not yet full, and covers the pause in which
 * TCP repairs a loss. */
#define QUEUE_MS         40
#define QUEUE_RTT_MAX_MS 200

#define CHUNK_BYTES_MIN   1024
#define CHUNKS_PER_WINDOW 8

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    if (value < low) {
        return low;
    }
    return value > high ? high : value;
}

void lq_snapshot_window_init(struct lq_snapshot_window *window, uint64_t offset)
{
    window->acked = window->next = offset;
    window->size_bytes = LQ_SNAPSHOT_WINDOW_MIN;
    window->rtt_ms = 0;
    window->first = window->count = 0;
}

size_t lq_snapshot_window_next_len(const struct lq_snapshot_window *window, uint64_t total)
{
    uint64_t len = LQ_CHUNK_BYTES;
    if (window->next - window->acked >= window->size_bytes ||
        window->count == LQ_SNAPSHOT_WINDOW_CHUNKS) {
        return 0;
    }
    while (len > CHUNK_BYTES_MIN && len > window->size_bytes / CHUNKS_PER_WINDOW) {
        len /= 2;
    }
    len -= window->next % len; /* aligns the peer's writes */
    return (size_t)clamp(len, 0, total - window->next);
}

void lq_snapshot_window_sent(struct lq_snapshot_window *window, size_t len, uint64_t now_ms)
{
    LQ_CHECK(window->count < LQ_SNAPSHOT_WINDOW_CHUNKS);
    window->next += len;
    window->chunks[(window->first + window->count++) % LQ_SNAPSHOT_WINDOW_CHUNKS] =
        (struct lq_sent_chunk){window->next, now_ms, window->next - window->acked};
}

/* Moves the window toward the size that `chunk` suggests. Within one round trip, the window at most
 * triples or loses a quarter, so that neither a burst nor a pause of the link misleads it. */
static void resize(struct lq_snapshot_window *window, const struct lq_sent_chunk *chunk,
                   uint64_t acked_bytes, uint64_t now_ms)
{
    uint64_t took_ms = now_ms > chunk->sent_ms ? now_ms - chunk->sent_ms : 1;
    uint64_t size = window->size_bytes, span_ms;
    /* The smallest window builds no queue worth avoiding. If even its chunks are late, the route
     * has become longer. */
    if (window->rtt_ms == 0 || took_ms < window->rtt_ms || size == LQ_SNAPSHOT_WINDOW_MIN) {
        window->rtt_ms = took_ms;
    }
    span_ms = window->rtt_ms + QUEUE_MS + clamp(window->rtt_ms, 0, QUEUE_RTT_MAX_MS);
    size = clamp(chunk->flight_bytes * span_ms / took_ms, size - clamp(acked_bytes, 0, size) / 4,
                 size + 2 * acked_bytes);
    window->size_bytes = clamp(size, LQ_SNAPSHOT_WINDOW_MIN, LQ_SNAPSHOT_WINDOW_MAX);
}

void lq_snapshot_window_acked(struct lq_snapshot_window *window, uint64_t offset, uint64_t now_ms)
{
    const struct lq_sent_chunk *last = NULL;
    LQ_CHECK(offset > window->acked);
    while (window->count > 0 && window->chunks[window->first].end <= offset) {
        last = &window->chunks[window->first];
        window->first = (window->first + 1) % LQ_SNAPSHOT_WINDOW_CHUNKS;
        window->count--;
    }
    if (last != NULL) {
        resize(window, last, offset - window->acked, now_ms);
    }
    window->acked = offset;
    window->next = offset > window->next ? offset : window->next;
}
