#include "lq_fake_records.h"

#include "lq_mem.h"

#include <string.h>

/* The server's limits for one identity, which all clients of the test double share. */
#define RECORD_MS   300000
#define RECORDS_MAX 16384

static struct lq_fake_record *record_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_fake_record, link);
}

static void drop_oldest(struct lq_fake_records *records)
{
    lq_free(record_at(lq_list_take(&records->list)));
    records->n--;
}

void lq_fake_records_init(struct lq_fake_records *records)
{
    lq_list_init(&records->list);
    records->n = 0;
}

void lq_fake_records_expire(struct lq_fake_records *records, uint64_t now_ms)
{
    while (records->n > 0 && record_at(records->list.next)->ends_ms <= now_ms) {
        drop_oldest(records);
    }
}

struct lq_fake_record *lq_fake_records_find(const struct lq_fake_records *records,
                                            const struct lq_frame *request)
{
    for (struct lq_list *at = records->list.next; at != &records->list; at = at->next) {
        struct lq_fake_record *record = record_at(at);
        if (lq_claim_matches(&record->claim, &request->claim) &&
            record->key_len == request->key_len &&
            memcmp(record->key, request->key, record->key_len) == 0) {
            return record;
        }
    }
    return NULL;
}

void lq_fake_records_put(struct lq_fake_records *records, const struct lq_frame *request,
                         uint64_t arrival, uint64_t now_ms)
{
    struct lq_fake_record *record = lq_fake_records_find(records, request);

    if (record != NULL) {
        lq_list_remove(&record->link);
    } else {
        record = lq_malloc(sizeof *record + request->key_len);
        record->key_len = request->key_len;
        memcpy(record->key, request->key, request->key_len);
        records->n++;
    }
    record->claim = request->claim;
    record->arrival = arrival;
    record->ends_ms = now_ms + RECORD_MS;
    lq_list_append(&records->list, &record->link);
    if (records->n > RECORDS_MAX) {
        drop_oldest(records);
    }
}
