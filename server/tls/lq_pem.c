/* Parses PEM files of certificates and CRLs. */
#include "lq_pem.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <stdbool.h>
#include <string.h>

static unsigned char *find(unsigned char *from, const unsigned char *end, const char *word)
{
    return memmem(from, (size_t)(end - from), word, strlen(word));
}

static bool has(const gnutls_datum_t *block, const char *word)
{
    return find(block->data, block->data + block->size, word) != NULL;
}

static const char *add_block(struct lq_pem *pem, const gnutls_datum_t *block)
{
    if (!has(block, "-----END ")) {
        return "the file is truncated: an END line is missing";
    }
    if (has(block, "-----BEGIN CERTIFICATE-")) {
        pem->certs = lq_realloc(pem->certs, pem->n_certs + 1, sizeof(gnutls_x509_crt_t));
        LQ_CHECK(gnutls_x509_crt_init(&pem->certs[pem->n_certs]) == 0);
        return gnutls_x509_crt_import(pem->certs[pem->n_certs++], block, GNUTLS_X509_FMT_PEM) < 0
                   ? "a certificate in the file is damaged"
                   : NULL;
    }
    if (has(block, "-----BEGIN X509 CRL-")) {
        pem->crls = lq_realloc(pem->crls, pem->n_crls + 1, sizeof(gnutls_x509_crl_t));
        LQ_CHECK(gnutls_x509_crl_init(&pem->crls[pem->n_crls]) == 0);
        return gnutls_x509_crl_import(pem->crls[pem->n_crls++], block, GNUTLS_X509_FMT_PEM) < 0
                   ? "a CRL in the file is damaged"
                   : NULL;
    }
    return has(block, "PRIVATE KEY-----") || has(block, "PARAMETERS-----")
               ? NULL
               : "a PEM block is neither CERTIFICATE nor X509 CRL";
}

static bool has_only_comments(const gnutls_datum_t *text)
{
    bool is_comment = false;
    for (unsigned i = 0; i < text->size; i++) {
        unsigned char byte = text->data[i];
        is_comment = byte == '#' || (is_comment && byte != '\n' && byte != '\r');
        if (!is_comment && byte != ' ' && byte != '\t' && byte != '\r' && byte != '\n') {
            return false;
        }
    }
    return true;
}

/* Checks the data outside the PEM blocks of `text`. Returns NULL if it is valid, or else the
 * reason. Plain text between blocks is allowed, because tools write it there. DER, UTF-16 and a
 * block without a BEGIN line are errors. Skipping them would silently ignore data that the operator
 * intended to load. */
static const char *stray_in(const gnutls_datum_t *text)
{
    unsigned char *end = text->data + text->size;
    int n_open = 0;
    for (unsigned char *at = text->data; at < end; at++) {
        size_t left = (size_t)(end - at);
        if (*at < '\t') {
            return "part of the file is DER or UTF-16 instead of PEM";
        }
        n_open += left >= 11 && memcmp(at, "-----BEGIN ", 11) == 0;
        n_open -= left >= 9 && memcmp(at, "-----END ", 9) == 0;
        if (n_open < 0) {
            return "a BEGIN line is missing or damaged";
        }
    }
    return NULL;
}

const char *lq_pem_read(struct lq_pem *pem, const gnutls_datum_t *text)
{
    unsigned char *end = text->data + text->size, *at = find(text->data, end, "-----BEGIN ");
    const char *stray = stray_in(text);
    if (stray != NULL) {
        return stray;
    }
    while (at != NULL) {
        unsigned char *next = find(at + 1, end, "-----BEGIN ");
        const char *why =
            add_block(pem, &(gnutls_datum_t){at, (unsigned)((next == NULL ? end : next) - at)});
        if (why != NULL) {
            return why;
        }
        at = next;
    }
    return pem->n_certs + pem->n_crls > 0 || has_only_comments(text)
               ? NULL
               : "the file contains no certificate in PEM form (-----BEGIN CERTIFICATE-----)";
}

void lq_pem_done(struct lq_pem *pem)
{
    for (unsigned i = 0; i < pem->n_certs; i++) {
        gnutls_x509_crt_deinit(pem->certs[i]);
    }
    for (unsigned i = 0; i < pem->n_crls; i++) {
        gnutls_x509_crl_deinit(pem->crls[i]);
    }
    lq_free(pem->certs);
    lq_free(pem->crls);
    *pem = (struct lq_pem){0};
}
