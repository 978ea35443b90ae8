/* Hand-written encoders and decoders for the etcd v3 messages that etcd's lock recipe needs. The
 * field numbers come from etcd's rpc.proto and kv.proto.
 *
 * A key is a byte string with a length. A prefix selects all keys that start with it, and its last
 * byte must be less than 255. Encoders return the message length, or 0 if the buffer is too small.
 * Decoders return 0, or -1 for a malformed message, in which case *ret is unspecified. */
#ifndef LQ_BENCH_ETCD_WIRE_H
#define LQ_BENCH_ETCD_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_bench_etcd_key {
    const uint8_t *bytes;
    size_t len;
};

struct lq_bench_etcd_buffer {
    uint8_t *bytes;
    size_t size;
};

/* Encodes a transaction that creates `key` under `lease` if the key does not exist. If `prefix` is
 * not empty, it must be a prefix of `key`, and the transaction also fetches the oldest key with
 * that prefix. */
size_t lq_bench_etcd_put_create(struct lq_bench_etcd_buffer buffer, struct lq_bench_etcd_key key,
                                struct lq_bench_etcd_key prefix, int64_t lease);

struct lq_bench_etcd_created {
    bool succeeded; /* the key did not exist before */
    /* The store's revision after the transaction. If the key was created, this is also its creation
     * revision. */
    int64_t revision;
    int64_t oldest; /* creation revision of the oldest key with the prefix; 0 if not requested */
};
int lq_bench_etcd_get_created(const uint8_t *bytes, size_t len, struct lq_bench_etcd_created *ret);

/* Encodes a query that finds the newest key among those that start with `prefix` and were created
 * before `revision`. */
size_t lq_bench_etcd_put_before(struct lq_bench_etcd_buffer buffer, struct lq_bench_etcd_key prefix,
                                int64_t revision);

struct lq_bench_etcd_before {
    int64_t revision; /* revision at which the query was evaluated */
    bool found;
    struct lq_bench_etcd_key key; /* points into the message */
};
int lq_bench_etcd_get_before(const uint8_t *bytes, size_t len, struct lq_bench_etcd_before *ret);

size_t lq_bench_etcd_put_delete(struct lq_bench_etcd_buffer buffer, struct lq_bench_etcd_key key);
int lq_bench_etcd_get_deleted(const uint8_t *bytes, size_t len, uint64_t *ret_count);

size_t lq_bench_etcd_put_grant(struct lq_bench_etcd_buffer buffer, uint32_t ttl_s);
int lq_bench_etcd_get_granted(const uint8_t *bytes, size_t len, int64_t *ret_lease);

/* These encode requests to watch a key starting at `revision`, and to cancel a watch. */
size_t lq_bench_etcd_put_watch(struct lq_bench_etcd_buffer buffer, struct lq_bench_etcd_key key,
                               int64_t revision);
size_t lq_bench_etcd_put_unwatch(struct lq_bench_etcd_buffer buffer, int64_t watch);

struct lq_bench_etcd_watched {
    int64_t watch;
    bool created;  /* the watch was created, and `watch` is its ID */
    bool canceled; /* the watch was canceled */
    bool deleted;  /* the watched key was deleted */
};
int lq_bench_etcd_get_watched(const uint8_t *bytes, size_t len, struct lq_bench_etcd_watched *ret);

#endif
