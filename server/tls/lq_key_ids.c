#include "lq_key_ids.h"

#include "lq_buffer.h"
#include "lq_der.h"

#include <gnutls/abstract.h>
#include <string.h>

#define TAG_CONSTRUCTED 0x20
#define TAG_MASK        0xa1 /* maskGenAlgorithm in RSASSA-PSS-params */
#define TAG_NONE        0

/* Returns whether `oid` is that of a SHA-2 or SHA-3 algorithm, 2.16.840.1.101.3.4.2.N. */
static bool is_hash(struct lq_der oid)
{
    static const uint8_t arc[] = {0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02};
    return oid.len == sizeof arc + 1 && memcmp(oid.at, arc, sizeof arc) == 0;
}

static void add_element(struct lq_buffer *out, uint8_t tag, struct lq_der body)
{
    uint8_t n_bytes = 0;
    for (size_t rest = body.len < 0x80 ? 0 : body.len; rest > 0; rest >>= 8) {
        n_bytes++;
    }
    lq_buffer_add(out, (uint8_t[]){tag, (uint8_t)(n_bytes == 0 ? body.len : 0x80U + n_bytes)}, 2);
    while (n_bytes-- > 0) {
        *lq_buffer_extend(out, 1) = (uint8_t)(body.len >> (8 * n_bytes));
    }
    lq_buffer_add(out, body.at, body.len);
}

/* Copies a key without the elements that have `omitted_tag`, and adds OpenSSL's NULL parameters.
 * GnuTLS wrote the input, which bounds the recursion. */
static void recode(struct lq_der in, uint8_t omitted_tag, struct lq_buffer *out)
{
    struct lq_der body;
    uint8_t tag;
    while (lq_der_next(&in, &tag, &body)) {
        struct lq_buffer inner = {0};
        if (tag == omitted_tag) {
            continue;
        }
        if ((tag & TAG_CONSTRUCTED) != 0) {
            recode(body, omitted_tag, &inner);
            body = (struct lq_der){inner.bytes, inner.len};
        }
        add_element(out, tag, body);
        if (tag == LQ_DER_OID && is_hash(body) && in.len == 0) {
            lq_buffer_add(out, (uint8_t[]){LQ_DER_NULL, 0}, 2);
        }
        lq_buffer_done(&inner);
    }
}

static struct lq_cert_id openssl_id(gnutls_datum_t key, uint8_t omitted_tag)
{
    struct lq_buffer recoded = {0};
    struct lq_cert_id id;
    recode((struct lq_der){key.data, key.size}, omitted_tag, &recoded);
    id = lq_cert_id_of(recoded.bytes, recoded.len);
    lq_buffer_done(&recoded);
    return id;
}

bool lq_key_ids(gnutls_x509_crt_t cert, struct lq_cert_id ret_ids[LQ_KEY_IDS])
{
    gnutls_pubkey_t key = NULL;
    gnutls_datum_t der = {0};
    size_t len = sizeof ret_ids[0].bytes;
    bool is_read;
    if (gnutls_x509_crt_get_key_id(cert, GNUTLS_KEYID_USE_SHA256, ret_ids[0].bytes, &len) < 0) {
        return false;
    }
    if (gnutls_x509_crt_get_pk_algorithm(cert, NULL) != GNUTLS_PK_RSA_PSS) {
        ret_ids[1] = ret_ids[2] = ret_ids[0];
        return true;
    }
    is_read = gnutls_pubkey_init(&key) >= 0 && gnutls_pubkey_import_x509(key, cert, 0) >= 0 &&
              gnutls_pubkey_export2(key, GNUTLS_X509_FMT_DER, &der) >= 0;
    if (is_read) {
        ret_ids[1] = openssl_id(der, TAG_NONE);
        ret_ids[2] = openssl_id(der, TAG_MASK);
    }
    gnutls_free(der.data);
    gnutls_pubkey_deinit(key);
    return is_read;
}
