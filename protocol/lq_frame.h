/* The frames of the client protocol: docs/protocol.md is the rule, this is its code. Both
 * directions, pure: bytes in, a frame out, and back. A frame is a fixed header, then a key (or
 * nothing, or a text), then one line feed. */
#ifndef LQ_FRAME_H
#define LQ_FRAME_H

#include <stddef.h>
#include <stdint.h>

/* The op byte. An answer may share its letter with the request. */
enum lq_op {
    LQ_OP_ACQUIRE = 'A',  /* request; answer: granted */
    LQ_OP_RELEASE = 'R',  /* request; answer: released */
    LQ_OP_RENEW = 'K',    /* request; answer: renewed */
    LQ_OP_CANCEL = 'C',   /* request only */
    LQ_OP_PING = 'P',     /* request and answer */
    LQ_OP_TIMEOUT = 'T',  /* answer: not granted, the wait is over */
    LQ_OP_BUSY = 'B',     /* answer: not granted, no room */
    LQ_OP_NOT_HELD = 'N', /* answer: this token does not hold the key */
    LQ_OP_ERROR = 'E',    /* answer: the server closes the connection */
    LQ_OP_INFO = 'I',     /* request: who the client is; answer: whether the server can decide */
    LQ_OP_FAILED = 'F',   /* answer: that request certainly was not done */
    LQ_OP_SHARE =
        'S', /* request: acquire, with a limit of holders and times in ms; answered as A */
    LQ_OP_EXTEND = 'L',      /* request: renew, in ms; answered as K */
    LQ_OP_WHO = 'W',         /* request and answer: who holds the key */
    LQ_OP_EXTEND_ONLY = 'X', /* request: an L that never shortens the lease; answer: the lease
                                already ends later, so nothing changed */
    LQ_OP_INSTANCE = 'D',    /* answer: the cluster's instance id */
};

/* The code of an error frame. */
enum lq_wire_error {
    LQ_WIRE_OK = 0, /* never sent */
    LQ_WIRE_UNKNOWN_OP = 1,
    LQ_WIRE_EMPTY_KEY = 2,
    LQ_WIRE_KEY_TOO_LONG = 3,
    LQ_WIRE_KEY_NOT_UTF8 = 4,
    LQ_WIRE_LEASE_ZERO = 5,
    LQ_WIRE_SHUTTING_DOWN = 6,
    LQ_WIRE_NO_LEADER = 7,
    LQ_WIRE_LEASE_TOO_LONG = 8,
    LQ_WIRE_NO_RIGHT = 9,
    LQ_WIRE_NEEDS_TLS = 10,
    LQ_WIRE_CERTIFICATE = 11, /* that of this connection is no longer accepted */
};

/* The reason in an F. Others may come: none of them means that anything was done. */
enum lq_wire_reason {
    LQ_REASON_NONE = 0, /* never sent */
    LQ_REASON_NO_RIGHT = 1,
    LQ_REASON_RANGE = 2, /* a number is outside of what the protocol or the servers allow */
    LQ_REASON_LEVEL = 3, /* the servers of this cluster do not all know that request yet */
    LQ_REASON_NO_LEADER = 4,
    LQ_REASON_STOPPING = 5,
    LQ_REASON_QUARANTINE = 6, /* locks of an earlier server or cluster may still be held */
};

/* The nonce of a P that asks for the frames I and F: "loquet?2". Others get neither. */
#define LQ_PROBE_NONCE UINT64_C(0x6c6f717565743f32)

/* The nonce that also asks for D, and for levels above 2 in I: "loquet?3". */
#define LQ_PROBE_3_NONCE UINT64_C(0x6c6f717565743f33)

/* In the answer W: the lock is older than the level that keeps the time of grants. */
#define LQ_HELD_UNKNOWN UINT64_MAX

/* One frame of either direction. Fields that its op does not have are 0. */
struct lq_frame {
    uint8_t op;        /* enum lq_op, or any byte on its way in */
    uint8_t wait_s;    /* request A */
    uint8_t lease_s;   /* requests A, K */
    uint8_t code;      /* E: enum lq_wire_error; a bad request: the code to answer it with;
                          F: enum lq_wire_reason */
    uint8_t level;     /* answer I: what may be asked of the server */
    uint8_t ready;     /* answer I: 1 it can decide now, 0 ask another one */
    uint8_t failed_op; /* F: the op of the request */
    uint16_t key_len;  /* bytes at `key` */
    uint8_t name_len;  /* answer W: bytes at `name` */
    uint16_t limit;    /* S: the most holders; answer W: the smallest limit of the holders */
    uint16_t index;    /* W: which holder, from 0, the longest-standing first */
    uint16_t
        holders; /* answer W: how many there are; 0: the key is free, and only `waiters` counts */
    uint32_t waiters;  /* answer W */
    uint32_t wait_ms;  /* S */
    uint32_t lease_ms; /* S; L, X: 0 is as long as the lease it has; answer W: what is left of it */
    uint64_t held_ms;  /* answer W: since the grant; LQ_HELD_UNKNOWN */
    uint64_t owner; /* A, S, T, B, C: correlation of one acquire; P: its nonce; F: the number of the
                          request: its owner or token; D: the instance id, 0 for none */
    uint64_t token; /* R, N, K, L, X, answer A: the fencing token */
    const uint8_t
        *name; /* answer W: as `key`; first what the server knows, then, behind a blank, what
                            the client said of itself */
    const uint8_t *key; /* not owned: inside the decoded bytes, or the caller's; E, I: the text */
};

enum lq_decoded {
    LQ_DECODED_FRAME, /* a whole, valid frame */
    LQ_DECODED_MORE,  /* the bytes so far are the beginning of a frame */
    LQ_DECODED_BAD,   /* no continuation can make this valid; frame.code says why */
};

/* Decodes the request at the start of `len` bytes.
 * FRAME: fills `ret_frame` and sets `ret_used` to its size in bytes. MORE: call again with the same
 * bytes and more behind them; at most LQ_FRAME_MAX bytes can be outstanding. BAD: only
 * `ret_frame->code` and `op` are set. The result depends on the bytes alone, not on how they were
 * split. Of several faults, that of the earlier byte is reported: unknown op, lease 0, then the
 * key. */
enum lq_decoded lq_request_decode(const uint8_t *bytes, size_t len, struct lq_frame *ret_frame,
                                  size_t *ret_used);

/* The same for answers, as a client reads them. An E's text is its key. */
enum lq_decoded lq_answer_decode(const uint8_t *bytes, size_t len, struct lq_frame *ret_frame,
                                 size_t *ret_used);

/* Writes a request to `ret_bytes` (`cap` bytes long) and returns its size, or 0 when it does not
 * fit. The caller has checked the key (lq_key_is_valid) and the lease; the op must be one of a
 * request. */
size_t lq_request_encode(const struct lq_frame *frame, uint8_t *ret_bytes, size_t cap);

/* The same for answers. */
size_t lq_answer_encode(const struct lq_frame *frame, uint8_t *ret_bytes, size_t cap);

/* The text that goes with an error code: what was wrong, in words for the person who wrote the
 * client. */
const char *lq_wire_error_text(uint8_t code);

#endif
