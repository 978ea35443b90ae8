/* Loads the client's certificate, key and CA files into an OpenSSL context. */
#include "lq_client_tls_impl.h"
#include "lq_kernel.h"
#include "lq_libc.h"
#include "lq_printable.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Maximum length of a path in an error message. Only the end of a longer path is shown, to leave
 * room for the reason. */
#define PATH_SHOWN_MAX 140

/* ---- Loading files. These functions return an error message, or NULL on success. */

static const char *last_error(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text == NULL ? "unknown OpenSSL error" : text;
}

/* A password callback that stops OpenSSL from prompting on the terminal. If `context` is not NULL,
 * it points to a flag that records the attempt. */
static int refuse_password(char *ret_password, int cap, int is_writing, void *context)
{
    (void)is_writing;
    memset(ret_password, 0, (size_t)cap);
    if (context != NULL) {
        *(bool *)context = true;
    }
    return -1;
}

static bool add_certificate(SSL_CTX *context, enum lq_client_tls_file file, X509 *certificate)
{
    if (file == LQ_CLIENT_TLS_CA) {
        return X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate) == 1;
    }
    if (SSL_CTX_get0_certificate(context) == NULL) {
        return SSL_CTX_use_certificate(context, certificate) == 1;
    }
    return SSL_CTX_add1_chain_cert(context, certificate) == 1;
}

static const char *load_certificates(SSL_CTX *context, enum lq_client_tls_file file, BIO *text)
{
    X509 *certificate;
    size_t n = 0;

    while ((certificate = PEM_read_bio_X509_AUX(text, NULL, refuse_password, NULL)) != NULL) {
        bool added = add_certificate(context, file, certificate);
        X509_free(certificate);
        if (!added) {
            return last_error();
        }
        n++;
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        return "a certificate in the file is corrupt or truncated";
    }
    return n == 0 ? "the file has no certificate in PEM format" : NULL;
}

static const char *load_key(SSL_CTX *context, BIO *text)
{
    bool has_password = false;
    EVP_PKEY *key = PEM_read_bio_PrivateKey(text, NULL, refuse_password, &has_password);
    const char *problem = NULL;

    if (key == NULL) {
        return has_password ? "the key needs a password: decrypt it with 'openssl pkey'"
                            : "the file has no private key in PEM format";
    }
    if (X509_check_private_key(SSL_CTX_get0_certificate(context), key) != 1) {
        problem = "the key does not match the certificate";
    } else if (SSL_CTX_use_PrivateKey(context, key) != 1) {
        problem = last_error();
    }
    EVP_PKEY_free(key);
    return problem;
}

static const char *copy_bytes(int fd, BIO *text)
{
    uint8_t bytes[4096];
    const char *problem = NULL;
    ssize_t n;

    while (problem == NULL && (n = read(fd, bytes, sizeof bytes)) != 0) {
        if (n < 0) {
            problem = errno == EINTR ? NULL : lq_libc_error_text(errno);
        } else if (BIO_write(text, bytes, (int)n) != n || BIO_pending(text) > LQ_TLS_FILE_MAX) {
            problem = "the file is too large";
        }
    }
    OPENSSL_cleanse(bytes, sizeof bytes);
    return problem;
}

static const char *load_file(SSL_CTX *context, enum lq_client_tls_file file, const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    const char *problem;
    BIO *text;

    if (fd < 0) {
        return lq_libc_error_text(errno);
    }
    text = BIO_new(BIO_s_secmem());
    problem = text == NULL ? last_error() : copy_bytes(fd, text);
    (void)close(fd);
    if (problem == NULL) {
        (void)BIO_set_mem_eof_return(text, 0);
        problem = file == LQ_CLIENT_TLS_KEY ? load_key(context, text)
                                            : load_certificates(context, file, text);
    }
    BIO_free(text);
    return problem;
}

/* ---- Creating the OpenSSL context. */

static void set_problem(struct lq_client_tls_client *client, enum lq_client_tls_file file,
                        const char *problem)
{
    static const char roles[LQ_CLIENT_TLS_N_FILES][12] = {"certificate", "key", "CA"};
    const char *path = client->paths[file];
    size_t len = strlen(path), cut = len > PATH_SHOWN_MAX ? len - PATH_SHOWN_MAX : 0;
    char shown[PATH_SHOWN_MAX + 1];

    lq_printable_copy(shown, sizeof shown, path + cut, len - cut);
    (void)snprintf(client->problem, sizeof client->problem, "cannot load the %s '%s%s': %.80s",
                   roles[file], cut > 0 ? "..." : "", shown, problem);
}

/* Requires the server's certificate to have an extended key usage. OpenSSL would otherwise accept a
 * certificate without one for any purpose. */
static int verify(int is_good, X509_STORE_CTX *store)
{
    if (is_good == 1 && X509_STORE_CTX_get_error_depth(store) == 0 &&
        (X509_get_extension_flags(X509_STORE_CTX_get0_cert(store)) & EXFLAG_XKUSAGE) == 0) {
        X509_STORE_CTX_set_error(store, X509_V_ERR_INVALID_PURPOSE);
        return 0;
    }
    return is_good;
}

static bool has_default_trust_store(void)
{
    return secure_getenv(X509_get_default_cert_file_env()) != NULL ||
           secure_getenv(X509_get_default_cert_dir_env()) != NULL ||
           access(X509_get_default_cert_file(), F_OK) == 0 ||
           access(X509_get_default_cert_dir(), F_OK) == 0;
}

/* OpenSSL knows only the paths of the distribution that built it. A bundled copy, as in the
 * tarball, may run on another. As with OpenSSL's own paths, an unusable file trusts nobody. */
static bool trust_system_cas(SSL_CTX *context)
{
    static const char bundles[][56] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* Red Hat, Amazon Linux */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
        "/etc/ssl/cert.pem",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora 44 */
    };

    if (has_default_trust_store()) {
        return SSL_CTX_set_default_verify_paths(context) == 1;
    }
    for (size_t i = 0; i < sizeof bundles / sizeof bundles[0]; i++) {
        if (SSL_CTX_load_verify_locations(context, bundles[i], NULL) == 1) {
            break;
        }
    }
    ERR_clear_error();
    return true;
}

static bool configure(SSL_CTX *context, const struct lq_client_tls_client *client)
{
    X509_VERIFY_PARAM *checks = SSL_CTX_get0_param(context);

    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, verify);
    X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
                                                X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    /* Prefer X25519, which the server requests anyway. Offering P-384 first, as some system
     * configurations do, would double the cost of the handshake. If a group in this list is
     * unavailable, the call fails and the system's list stays in effect. */
    (void)SSL_CTX_set1_groups_list(context, (char[]){"X25519:P-256:P-384"});
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_cipher_list(context, LQ_CLIENT_TLS_CIPHERS) == 1 &&
           X509_VERIFY_PARAM_set_flags(checks, X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
           (client->paths[LQ_CLIENT_TLS_CA] != NULL || trust_system_cas(context));
}

SSL_CTX *lq_client_tls_context_new(struct lq_client_tls_client *client)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());

    if (context == NULL || !configure(context, client)) {
        const char *reason = last_error(); /* "malloc failure" if getrandom is denied */
        const char *denied = lq_kernel_check();
        (void)snprintf(client->problem, sizeof client->problem, "cannot set up TLS: %s",
                       denied != NULL ? denied : reason);
        goto fail;
    }
    for (enum lq_client_tls_file file = LQ_CLIENT_TLS_CERT; file <= LQ_CLIENT_TLS_CA; file++) {
        const char *path = client->paths[file];
        const char *problem = path == NULL ? NULL : load_file(context, file, path);
        if (problem != NULL) {
            set_problem(client, file, problem);
            goto fail;
        }
    }
    return context;
fail:
    SSL_CTX_free(context);
    return NULL;
}

/* ---- Reading the client's identity from its certificate. */

static void write_name(const ASN1_STRING *name, char *ret_name, size_t cap)
{
    unsigned char *bytes = NULL;
    int len = ASN1_STRING_to_UTF8(&bytes, name);
    size_t n = 0;

    for (int i = 0; i < len && cap - n >= sizeof "%XX"; i++) {
        bool is_plain = bytes[i] > ' ' && bytes[i] != 0x7F;
        n += (size_t)snprintf(ret_name + n, cap - n, is_plain ? "%c" : "%%%02X", bytes[i]);
    }
    OPENSSL_free(bytes);
}

void lq_client_tls_context_name(const SSL_CTX *context, char *ret_name, size_t cap)
{
    const X509 *certificate = SSL_CTX_get0_certificate(context);
    const X509_NAME *subject;
    GENERAL_NAMES *names;
    int place;

    ret_name[0] = '\0';
    if (certificate == NULL) {
        return;
    }
    names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && ret_name[0] == '\0'; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_URI || name->type == GEN_DNS) {
            write_name(name->d.ia5, ret_name, cap);
        }
    }
    GENERAL_NAMES_free(names);
    subject = X509_get_subject_name(certificate);
    place = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (ret_name[0] == '\0' && place >= 0) {
        write_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, place)), ret_name, cap);
    }
}
