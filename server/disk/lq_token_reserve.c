/* The token limit is the highest fencing token that the server may issue. A higher limit is always
 * written to disk first, and the backend gets it once it is durable. A failed write is retried
 * after RETRY_MS. Three events are each logged once: the first failed write, running out of
 * reserved tokens, and the next successful write. */
#include "lq_token_reserve.h"

#include "lq_check.h"
#include "lq_clock.h"
#include "lq_local_backend.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_standalone_datadir.h"
#include "lq_thread.h"

/* Backoff after a failed write. */
#define RETRY_MS 1000

struct lq_token_reserve {
    struct lq_datadir dir;
    uv_loop_t *loop;
    struct lq_backend *backend;
    uint64_t step, first;
    struct lq_tokens durable;
    struct lq_tokens next; /* the token file contents that are being written */
    bool is_writing;       /* the worker thread owns `dir` and `next` */
    /* the current write was already in progress when lq_token_reserve_is_stalled was last called */
    bool is_write_seen;
    bool is_written;   /* the latest write succeeded */
    bool has_failed;   /* a write failure was logged; cleared by a successful write */
    bool is_exhausted; /* running out of tokens was logged; cleared by a successful write */
    uint64_t retry_ms;
};

/* ---- Startup. */

static void log_failure(const struct lq_token_reserve *reserve, const char *msg)
{
    lq_log(LQ_LOG_ERROR, msg, LQ_TEXT("what", reserve->dir.text), LQ_TEXT("setting", "--data-dir"));
}

static void log_start(const struct lq_token_reserve *reserve, const struct lq_tokens *before,
                      uint64_t behind_us)
{
    if (behind_us > 0) {
        lq_log(LQ_LOG_WARN,
               "the wall clock stands before the last tokens of an earlier run: tokens go on above "
               "those. Set the clock right",
               LQ_NUMBER("behind_s", (behind_us + 999999) / 1000000),
               LQ_NUMBER("first_token", reserve->first), LQ_TEXT("data_dir", reserve->dir.path));
        return;
    }
    lq_log(LQ_LOG_INFO,
           before->last == 0 ? "remembers its last tokens from here on"
                             : "remembers the last tokens of the run before",
           LQ_NUMBER("first_token", reserve->first), LQ_TEXT("data_dir", reserve->dir.path));
}

struct lq_token_reserve *lq_token_reserve_new(uv_loop_t *loop, const char *data_dir, uint64_t step)
{
    struct lq_token_reserve *reserve = lq_calloc(1, sizeof *reserve);
    struct lq_tokens before;
    uint64_t behind_us;
    reserve->loop = loop;
    reserve->step = step;
    if (!lq_standalone_datadir_open(&reserve->dir, data_dir, &before)) {
        log_failure(reserve, "cannot use the data directory");
        lq_free(reserve);
        return NULL;
    }
    behind_us =
        lq_tokens_begin(&before, lq_clock_wall_us(), step, &reserve->first, &reserve->durable);
    if (!lq_standalone_datadir_write(&reserve->dir, &reserve->durable)) {
        log_failure(reserve, "cannot write into the data directory, and so not remember tokens");
        lq_datadir_close(&reserve->dir);
        lq_free(reserve);
        return NULL;
    }
    log_start(reserve, &before, behind_us);
    return reserve;
}

uint64_t lq_token_reserve_first(const struct lq_token_reserve *reserve)
{
    return reserve->first;
}

uint64_t lq_token_reserve_last(const struct lq_token_reserve *reserve)
{
    return reserve->durable.last;
}

/* ---- Refilling the reserve. */

static void write_next(void *context)
{
    struct lq_token_reserve *reserve = context;
    reserve->is_written = lq_standalone_datadir_write(&reserve->dir, &reserve->next);
}

static void on_written(void *context)
{
    struct lq_token_reserve *reserve = context;
    reserve->is_writing = reserve->is_write_seen = false;
    if (!reserve->is_written) {
        reserve->retry_ms = lq_clock_ms() + RETRY_MS;
        if (!reserve->has_failed) {
            log_failure(reserve, "cannot write into the data directory: when the tokens that are "
                                 "reserved there are used up, no lock is granted");
        }
        reserve->has_failed = true;
        return;
    }
    reserve->durable = reserve->next;
    lq_local_set_token_limit(reserve->backend, reserve->durable.last);
    if (reserve->has_failed || reserve->is_exhausted) {
        lq_log(LQ_LOG_INFO, "tokens are reserved in the data directory again",
               LQ_TEXT("data_dir", reserve->dir.path));
    }
    reserve->has_failed = reserve->is_exhausted = false;
}

static void write_ahead(struct lq_token_reserve *reserve, uint64_t last)
{
    uint64_t now_us = lq_clock_wall_us();
    reserve->next = (struct lq_tokens){
        .last = last,
        .clock_us = now_us > reserve->durable.clock_us ? now_us : reserve->durable.clock_us};
    reserve->is_writing = true;
    lq_thread_offload(reserve->loop, write_next, on_written, reserve);
}

void lq_token_reserve_refill(struct lq_token_reserve *reserve, struct lq_backend *backend,
                             uint64_t now_ms)
{
    uint64_t promised = lq_local_tokens(backend);
    uint64_t last = lq_tokens_next_bound(reserve->durable.last, promised, reserve->step);
    if (last == reserve->durable.last) {
        return;
    }
    reserve->backend = backend;
    if (promised >= reserve->durable.last && !reserve->is_exhausted) {
        lq_log(LQ_LOG_ERROR,
               "no lock that is free can be granted until more tokens are reserved on the disk",
               LQ_TEXT("data_dir", reserve->dir.path));
        reserve->is_exhausted = true;
    }
    if (!reserve->is_writing && now_ms >= reserve->retry_ms) {
        write_ahead(reserve, last);
    }
}

bool lq_token_reserve_is_stalled(struct lq_token_reserve *reserve)
{
    bool is_stalled = reserve->is_write_seen;
    reserve->is_write_seen = reserve->is_writing;
    return is_stalled;
}

/* ---- Shutdown. */

void lq_token_reserve_free(struct lq_token_reserve *reserve, uint64_t last)
{
    uint64_t now_us = lq_clock_wall_us();
    struct lq_tokens tokens;
    if (reserve == NULL) {
        return;
    }
    LQ_CHECK(!reserve->is_writing);
    tokens = reserve->durable;
    tokens.last = last;
    if (now_us > tokens.clock_us) {
        tokens.clock_us = now_us;
    }
    /* If this write fails, the file still records all reserved tokens as used, which is safe. */
    (void)lq_standalone_datadir_write(&reserve->dir, &tokens);
    lq_datadir_close(&reserve->dir);
    lq_free(reserve);
}
