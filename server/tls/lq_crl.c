/* The issuer's name in a CRL is unreliable. Go's library, and thus cfssl, rebuilds the name: it
 * reorders the attributes and drops those that it does not know, such as DC and emailAddress. Each
 * entry is therefore also recorded under the CRL's authority key identifier or, if there is none,
 * under the name of the known CA that signed the CRL.
 *
 * A CA that replaces another may reuse its name and serial numbers. If the file has CRLs with one
 * name and different key identifiers, the name applies only to certificates without an identifier. */
#include "lq_crl.h"

#include "lq_check.h"
#include "lq_distinguished_name.h"
#include "lq_mem.h"

#include <gnutls/abstract.h>
#include <string.h>

#define UTC_TIME         0x17
#define GENERALIZED_TIME 0x18

struct crl {
    gnutls_datum_t bytes;
    struct lq_der signed_part, signature, entries;
    /* the issuer of the next entry: its name, and optionally a second id */
    struct lq_cert_id issuers[2];
    size_t n_issuers;
};

/* GnuTLS exposes neither the extensions of an entry nor the signed part. */
static bool read_crl(gnutls_x509_crl_t crl, struct crl *ret_crl)
{
    struct lq_der parts, fields, skipped;
    uint8_t key_id[LQ_CERTIFICATE_KEY_ID_BYTES];
    size_t len = sizeof key_id;
    if (gnutls_x509_crl_export2(crl, GNUTLS_X509_FMT_DER, &ret_crl->bytes) < 0 ||
        !lq_der_take(&(struct lq_der){ret_crl->bytes.data, ret_crl->bytes.size}, LQ_DER_SEQUENCE,
                     &parts)) {
        return false;
    }
    ret_crl->signed_part = parts;
    if (!lq_der_take(&parts, LQ_DER_SEQUENCE, &fields)) {
        return false;
    }
    ret_crl->signed_part.len -= parts.len;
    (void)lq_der_take(&fields, LQ_DER_INTEGER, &skipped);
    if (!lq_der_take(&parts, LQ_DER_SEQUENCE, &skipped) ||
        !lq_der_take(&parts, LQ_DER_BITS, &ret_crl->signature) || ret_crl->signature.len == 0 ||
        !lq_der_take(&fields, LQ_DER_SEQUENCE, &skipped)) {
        return false;
    }
    ret_crl->issuers[ret_crl->n_issuers++] = lq_distinguished_name_id(fields);
    if (gnutls_x509_crl_get_authority_key_id(crl, key_id, &len, NULL) >= 0) {
        ret_crl->issuers[ret_crl->n_issuers++] = lq_cert_id_of(key_id, len);
    }
    if (!lq_der_take(&fields, LQ_DER_SEQUENCE, &skipped)) {
        return false;
    }
    while (lq_der_take(&fields, UTC_TIME, &skipped) ||
           lq_der_take(&fields, GENERALIZED_TIME, &skipped)) {
    }
    return fields.len == 0 || fields.at[0] != LQ_DER_SEQUENCE ||
           lq_der_take(&fields, LQ_DER_SEQUENCE, &ret_crl->entries);
}

/* Returns whether another CRL has the same issuer name and a different key identifier. */
static bool shares_name(const struct crl *crl, const struct crl *all, size_t n)
{
    for (size_t i = 0; i < n && crl->n_issuers == 2; i++) {
        if (all[i].n_issuers == 2 &&
            lq_cert_id_compare(&all[i].issuers[0], &crl->issuers[0]) == 0 &&
            lq_cert_id_compare(&all[i].issuers[1], &crl->issuers[1]) != 0) {
            return true;
        }
    }
    return false;
}

static bool is_signed_by(const struct crl *crl, int algorithm, gnutls_x509_crt_t ca)
{
    /* GnuTLS only reads from a datum. The first byte of a BIT STRING counts its unused bits. */
    const gnutls_datum_t data = {(uint8_t *)(uintptr_t)crl->signed_part.at,
                                 (unsigned)crl->signed_part.len};
    const gnutls_datum_t signature = {(uint8_t *)(uintptr_t)(crl->signature.at + 1),
                                      (unsigned)crl->signature.len - 1};
    gnutls_pubkey_t key;
    bool is_signed;
    LQ_CHECK(gnutls_pubkey_init(&key) == 0);
    is_signed = algorithm > 0 && gnutls_pubkey_import_x509(key, ca, 0) >= 0 &&
                gnutls_pubkey_verify_data2(key, (gnutls_sign_algorithm_t)algorithm,
                                           GNUTLS_VERIFY_ALLOW_BROKEN, &data, &signature) >= 0;
    gnutls_pubkey_deinit(key);
    return is_signed;
}

static void add_signer(struct crl *crl, int algorithm, const struct lq_pem *cas)
{
    for (unsigned i = 0; i < cas->n_certs && crl->n_issuers == 1; i++) {
        gnutls_datum_t name;
        if (is_signed_by(crl, algorithm, cas->certs[i]) &&
            gnutls_x509_crt_get_raw_dn(cas->certs[i], &name) >= 0) {
            crl->issuers[crl->n_issuers++] =
                lq_distinguished_name_id((struct lq_der){name.data, name.size});
            gnutls_free(name.data);
        }
    }
}

/* Applies an entry's certificateIssuer extension. In an indirect CRL, it names the issuer of this
 * entry and of the following ones. */
static void follow_issuer(struct crl *crl, struct lq_der extensions)
{
    static const uint8_t certificate_issuer[] = {0x55, 0x1d, 0x1d};
    struct lq_der extension, oid, value, names, name;
    uint8_t tag;
    while (lq_der_take(&extensions, LQ_DER_SEQUENCE, &extension)) {
        if (!lq_der_take(&extension, LQ_DER_OID, &oid) || oid.len != sizeof certificate_issuer ||
            memcmp(oid.at, certificate_issuer, oid.len) != 0) {
            continue;
        }
        (void)lq_der_take(&extension, LQ_DER_BOOLEAN, &value);
        if (!lq_der_take(&extension, LQ_DER_OCTETS, &value) ||
            !lq_der_take(&value, LQ_DER_SEQUENCE, &names)) {
            continue;
        }
        while (lq_der_next(&names, &tag, &name)) {
            if (tag == LQ_DER_NAME_DIRECTORY) {
                crl->issuers[0] = lq_distinguished_name_id(name);
                crl->n_issuers = 1;
            }
        }
    }
}

static bool add_entries(struct crl *crl, struct lq_buffer *ids, size_t *n_entries)
{
    struct lq_der entry, serial, part;
    uint8_t tag;
    for (; crl->entries.len > 0; ++*n_entries) {
        if (!lq_der_take(&crl->entries, LQ_DER_SEQUENCE, &entry) ||
            !lq_der_take(&entry, LQ_DER_INTEGER, &serial) || !lq_der_next(&entry, &tag, &part)) {
            return false;
        }
        if (lq_der_take(&entry, LQ_DER_SEQUENCE, &part)) {
            follow_issuer(crl, part);
        }
        for (size_t i = 0; i < crl->n_issuers; i++) {
            struct lq_cert_id id =
                lq_certificate_serial_id(&crl->issuers[i], serial.at, serial.len);
            lq_buffer_add(ids, &id, sizeof id);
        }
    }
    return true;
}

bool lq_crl_add_ids(const struct lq_pem *file, const struct lq_pem *cas, size_t n_cas,
                    struct lq_buffer *ids, size_t *n_entries)
{
    struct crl *all = lq_calloc(file->n_crls + 1, sizeof *all);
    bool is_valid = true;
    for (unsigned i = 0; i < file->n_crls && is_valid; i++) {
        is_valid = read_crl(file->crls[i], &all[i]);
    }
    for (unsigned i = 0; i < file->n_crls; i++) {
        struct crl crl = all[i];
        if (shares_name(&crl, all, file->n_crls)) {
            crl.issuers[0] = lq_cert_id_of(&crl.issuers[0], sizeof *crl.issuers);
        }
        for (size_t list = 0; list < n_cas && is_valid; list++) {
            add_signer(&crl, gnutls_x509_crl_get_signature_algorithm(file->crls[i]), &cas[list]);
        }
        is_valid = is_valid && add_entries(&crl, ids, n_entries);
        gnutls_free(crl.bytes.data);
    }
    lq_free(all);
    return is_valid;
}
