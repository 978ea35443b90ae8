#include "lq_run_records.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

#define ITEM_BYTES sizeof(struct lq_run_record *)

void lq_run_records_done(struct lq_run_records *records)
{
    for (size_t i = 0; i < records->n; i++) {
        lq_free(records->items[i]);
    }
    lq_free(records->items);
}

/* ---- Queries. */

static int compare(const struct lq_run_record *record, const uint8_t *key, size_t key_len)
{
    size_t common = lq_earlier(record->key_len, key_len);
    int order = common == 0 ? 0 : memcmp(record->key, key, common);
    return order != 0 ? order : (record->key_len > key_len) - (record->key_len < key_len);
}

size_t lq_table_run_index(const struct lq_table *table, const uint8_t *key, size_t key_len)
{
    size_t low = 0, high = table->runs.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(table->runs.items[middle], key, key_len) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct lq_run_record *lq_table_run_at(const struct lq_table *table, size_t index)
{
    return index < table->runs.n ? table->runs.items[index] : NULL;
}

const struct lq_run_record *lq_table_run(const struct lq_table *table, const uint8_t *key,
                                         size_t key_len)
{
    const struct lq_run_record *record =
        lq_table_run_at(table, lq_table_run_index(table, key, key_len));
    return record != NULL && compare(record, key, key_len) == 0 ? record : NULL;
}

size_t lq_table_count_runs(const struct lq_table *table)
{
    return table->runs.n;
}

/* `earliest_ms` spares a full table the search for each request that it refuses. */
const struct lq_run_record *lq_run_records_oldest(struct lq_table *table, uint64_t before_ms)
{
    struct lq_run_records *records = &table->runs;
    const struct lq_run_record *oldest;
    if (records->n == 0 || records->earliest_ms >= before_ms) {
        return NULL;
    }
    oldest = records->items[0];
    for (size_t i = 1; i < records->n; i++) {
        oldest = records->items[i]->began_ms < oldest->began_ms ? records->items[i] : oldest;
    }
    records->earliest_ms = oldest->began_ms;
    return oldest->began_ms < before_ms ? oldest : NULL;
}

/* ---- Changes. */

static void insert(struct lq_run_records *records, size_t index, const uint8_t *key,
                   uint16_t key_len)
{
    if (records->n == records->cap) {
        records->cap = records->cap == 0 ? 16 : 2 * records->cap;
        records->items = lq_realloc(records->items, records->cap, ITEM_BYTES);
    }
    memmove(records->items + index + 1, records->items + index, (records->n - index) * ITEM_BYTES);
    records->n++;
    records->items[index] = lq_calloc(1, sizeof(struct lq_run_record) + key_len);
    records->items[index]->key_len = key_len;
    memcpy(records->items[index]->key, key, key_len);
}

void lq_run_records_put(struct lq_table *table, const uint8_t *key, uint16_t key_len,
                        const struct lq_run_record *fields)
{
    struct lq_run_records *records = &table->runs;
    size_t index = lq_table_run_index(table, key, key_len);
    struct lq_run_record *record;
    LQ_CHECK(fields->began_ms >= records->earliest_ms && fields->name_len <= LQ_NAME_MAX);
    if (index < records->n && compare(records->items[index], key, key_len) == 0) {
        records->digest -= lq_digest_run(records->items[index]);
    } else {
        insert(records, index, key, key_len);
    }
    record = records->items[index];
    record->run = fields->run;
    record->token = fields->token;
    record->began_ms = fields->began_ms;
    record->name_len = fields->name_len;
    memcpy(record->name, fields->name, fields->name_len);
    records->digest += lq_digest_run(record);
}

void lq_run_records_remove(struct lq_table *table, const struct lq_run_record *record)
{
    struct lq_run_records *records = &table->runs;
    size_t index = lq_table_run_index(table, record->key, record->key_len);
    LQ_CHECK(index < records->n && records->items[index] == record);
    records->digest -= lq_digest_run(record);
    lq_free(records->items[index]);
    records->n--;
    memmove(records->items + index, records->items + index + 1, (records->n - index) * ITEM_BYTES);
}

bool lq_run_record_is_from_shedlock(const struct lq_run_record *record)
{
    static const char mark[] = " (ShedLock)";
    size_t mark_len = sizeof mark - 1,
           len = lq_name_len_without_address(record->name, record->name_len);
    return len > lq_name_known_len(record->name, len) + mark_len &&
           memcmp(record->name + len - mark_len, mark, mark_len) == 0;
}
