/* A bounded reader for DER, for the parts of certificates and CRLs that GnuTLS does not expose. */
#ifndef LQ_DER_H
#define LQ_DER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_DER_BOOLEAN  0x01
#define LQ_DER_INTEGER  0x02
#define LQ_DER_BITS     0x03
#define LQ_DER_OCTETS   0x04
#define LQ_DER_NULL     0x05
#define LQ_DER_OID      0x06
#define LQ_DER_SEQUENCE 0x30
#define LQ_DER_SET      0x31

/* The tags of the alternatives of GeneralName (RFC 5280, 4.2.1.6). */
#define LQ_DER_NAME_DNS       0x82
#define LQ_DER_NAME_DIRECTORY 0xa4
#define LQ_DER_NAME_URI       0x86
#define LQ_DER_NAME_IP        0x87

/* Bytes that have not been read yet. */
struct lq_der {
    const uint8_t *at;
    size_t len;
};

/* Consumes one element. Returns false, and consumes nothing, if `in` is empty or malformed. */
static inline bool lq_der_next(struct lq_der *in, uint8_t *ret_tag, struct lq_der *ret_body)
{
    size_t header = 2, len;
    if (in->len < header) {
        return false;
    }
    len = in->at[1];
    if (len >= 0x80) {
        header += len - 0x80;
        if (header == 2 || header > 6 || header > in->len) {
            return false;
        }
        len = 0;
        for (size_t i = 2; i < header; i++) {
            len = len << 8 | in->at[i];
        }
    }
    if (len > in->len - header) {
        return false;
    }
    *ret_tag = in->at[0];
    *ret_body = (struct lq_der){in->at + header, len};
    *in = (struct lq_der){in->at + header + len, in->len - header - len};
    return true;
}

/* Like lq_der_next, but consumes the element only if it has `tag`. */
static inline bool lq_der_take(struct lq_der *in, uint8_t tag, struct lq_der *ret_body)
{
    return in->len > 0 && in->at[0] == tag && lq_der_next(in, &tag, ret_body);
}

#endif
