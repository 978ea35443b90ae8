/* Encoders and decoders for the ZooKeeper messages that its lock recipe needs. The layouts come
 * from zookeeper.jute. A message is a 32-bit length and a body. Integers are big-endian, and a
 * string is a 32-bit length followed by its bytes.
 *
 * Encoders write at `out`, which must have room for the path and LQ_BENCH_ZK_EXTRA_BYTES more, and
 * return a pointer past the message. */
#ifndef LQ_BENCH_ZOOKEEPER_WIRE_H
#define LQ_BENCH_ZOOKEEPER_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    LQ_BENCH_ZK_EXTRA_BYTES = 64,
    LQ_BENCH_ZK_XID_NOTIFICATION = -1,
    LQ_BENCH_ZK_EVENT_DELETED = 2,
    LQ_BENCH_ZK_NO_NODE = -101,
    LQ_BENCH_ZK_NODE_EXISTS = -110,
};

enum lq_bench_zk_mode {
    LQ_BENCH_ZK_PERSISTENT = 0,
    LQ_BENCH_ZK_EPHEMERAL = 1,
    LQ_BENCH_ZK_EPHEMERAL_SEQUENTIAL = 3,
};

struct lq_bench_zk_string {
    const uint8_t *bytes;
    size_t len;
};

uint8_t *lq_bench_zk_put_connect(uint8_t *out, uint32_t timeout_ms);
uint8_t *lq_bench_zk_put_close(uint8_t *out, uint32_t xid);

/* `xid` is the request's ID, which the response repeats. */
uint8_t *lq_bench_zk_put_create(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path,
                                enum lq_bench_zk_mode mode);
uint8_t *lq_bench_zk_put_delete(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path);
uint8_t *lq_bench_zk_put_list(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path);

/* Encodes a getData request that sets a watch, if the node exists. */
uint8_t *lq_bench_zk_put_watch(uint8_t *out, uint32_t xid, struct lq_bench_zk_string path);

/* The unread rest of a message. A read past the end sets `is_truncated` and returns zeros. */
struct lq_bench_zk_reader {
    const uint8_t *at;
    size_t left;
    bool is_truncated;
};

int32_t lq_bench_zk_get_int(struct lq_bench_zk_reader *reader);
uint64_t lq_bench_zk_get_long(struct lq_bench_zk_reader *reader);
struct lq_bench_zk_string lq_bench_zk_get_string(struct lq_bench_zk_reader *reader);

#endif
