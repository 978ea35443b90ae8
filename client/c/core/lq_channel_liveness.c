/* The probes and pings of one channel, and the times at which its server counts as silent. */
#include "lq_channel.h"

#include "lq_check.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"

#include <string.h>

/* The nonce of a PING that follows a pending one. Only the pending one is timed. */
#define EXTRA_NONCE 0

/* ---- The handshake. */

void lq_channel_send_probes(struct lq_channel *channel)
{
    struct lq_frame probe = {.op = LQ_OP_PING, .owner = LQ_PROBE_NONCE};
    struct lq_frame probe_3 = {.op = LQ_OP_PING, .owner = LQ_PROBE_3_NONCE};

    LQ_CHECK(lq_channel_put_control(channel, &probe_3)); /* the buffer is empty, so both fit */
    LQ_CHECK(lq_channel_put_control(channel, &probe));
}

void lq_channel_inquire(struct lq_channel *channel, const struct lq_operation *request)
{
    struct lq_frame inquiry = {
        .op = LQ_OP_EXTEND_ONLY, .key = request->key, .key_len = request->key_len};

    channel->handshake = LQ_HANDSHAKE_INQUIRING;
    /* The frame always fits, because the buffer holds at most the handshake PINGs and the client's
     * name. */
    LQ_CHECK(lq_channel_put_control(channel, &inquiry));
}

void lq_channel_send_name(struct lq_channel *channel, const char *name)
{
    struct lq_frame info = {
        .op = LQ_OP_INFO, .key = (const uint8_t *)name, .key_len = (uint16_t)strlen(name)};

    /* The frame always fits, because the buffer holds at most the handshake PINGs. */
    LQ_CHECK(lq_channel_put_control(channel, &info));
}

/* ---- Pings. */

bool lq_channel_is_stale(const struct lq_channel *channel, uint64_t now_ms)
{
    return channel->liveness == LQ_LIVENESS_QUIET || now_ms >= channel->heard_ms + LQ_QUIET_MS;
}

void lq_channel_ping(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    struct lq_frame ping = {.op = LQ_OP_PING, .owner = core->nonce + 1};

    if (channel->liveness == LQ_LIVENESS_LIVE) {
        core->nonce++;
        channel->ping_nonce = ping.owner;
        channel->liveness = LQ_LIVENESS_PINGED;
        channel->pinged_ms = channel->spoke_ms = now_ms;
        /* The PING may not fit in the output buffer. The connection is then stalled anyway, and
         * will be closed when the PING times out. */
        (void)lq_channel_put_control(channel, &ping);
    }
}

bool lq_channel_pong(struct lq_channel *channel, uint64_t nonce)
{
    if (nonce == EXTRA_NONCE && channel->n_extra_pings > 0) {
        channel->n_extra_pings--;
        return true;
    }
    if (channel->liveness == LQ_LIVENESS_LIVE || nonce != channel->ping_nonce) {
        return false;
    }
    channel->liveness = LQ_LIVENESS_LIVE;
    channel->stagger_ms = LQ_NEVER;
    channel->latest_ms = channel->heard_ms - channel->pinged_ms;
    channel->rtt_ms = lq_earlier(channel->rtt_ms, channel->latest_ms);
    return true;
}

uint64_t lq_channel_silence_ms(const struct lq_channel *channel)
{
    if (channel->n_sent + channel->n_watches == 0) {
        return LQ_NEVER;
    }
    if (channel->liveness != LQ_LIVENESS_LIVE) {
        return lq_later(lq_later(channel->received_ms, channel->pinged_ms) + LQ_PING_TIMEOUT_MS,
                        channel->excused_until_ms);
    }
    return channel->received_ms + LQ_PING_AFTER_MS;
}

/* ---- Waiting claims and releases. */

/* Returns when the pending PING is overdue. A server that still sends other frames is not frozen. */
static uint64_t overdue_ms(const struct lq_channel *channel, uint64_t patience_ms)
{
    return lq_later(channel->pinged_ms, channel->heard_ms) +
           lq_later(patience_ms, LQ_DOUBT_RTTS * channel->probe_ms);
}

uint64_t lq_channel_early_check_ms(const struct lq_channel *channel)
{
    /* The link may have become slow since the handshake. */
    uint64_t patience_ms = lq_later(LQ_EARLY_DOUBT_MS, LQ_DOUBT_RTTS * channel->latest_ms);
    uint64_t ping_ms;

    if (channel->asked_ms == LQ_NEVER || channel->n_sent == 0) {
        return LQ_NEVER;
    }
    ping_ms = channel->asked_ms + LQ_EARLY_PING_MS;
    if (channel->liveness == LQ_LIVENESS_LIVE) {
        return ping_ms;
    }
    return lq_later(lq_later(ping_ms, overdue_ms(channel, patience_ms)), channel->excused_until_ms);
}

uint64_t lq_channel_keep_alive_ms(const struct lq_channel *channel)
{
    if (channel->n_waiting_claims == 0 || LQ_PLANTED(LQ_PLANT_CLIENT_SILENT_WAITER)) {
        return LQ_NEVER;
    }
    return channel->spoke_ms + LQ_CLAIM_PING_MS;
}

void lq_channel_keep_alive(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms)
{
    const struct lq_frame extra = {.op = LQ_OP_PING, .owner = EXTRA_NONCE};

    if (channel->liveness == LQ_LIVENESS_LIVE) {
        lq_channel_ping(core, channel, now_ms);
    } else {
        channel->n_extra_pings += lq_channel_put_control(channel, &extra);
    }
    channel->spoke_ms = now_ms;
}

uint64_t lq_channel_doubt_ms(const struct lq_channel *channel)
{
    uint64_t at_ms = LQ_NEVER;

    if (channel->phase != LQ_CHANNEL_OPEN || LQ_PLANTED(LQ_PLANT_CLIENT_NO_DOUBT)) {
        return LQ_NEVER;
    }
    if (channel->n_waiting_claims == 0 &&
        (channel->n_releases == 0 || !channel->has_failed_early_check)) {
        return LQ_NEVER;
    }
    if (channel->liveness != LQ_LIVENESS_LIVE) {
        at_ms =
            channel->has_failed_early_check ? channel->pinged_ms : overdue_ms(channel, LQ_DOUBT_MS);
    }
    if (channel->unready_ms != LQ_NEVER) {
        at_ms = lq_earlier(at_ms, channel->unready_ms + LQ_DOUBT_MS);
    }
    return lq_later(at_ms, channel->excused_until_ms);
}
