/* `loquet revoke` and `loquet unrevoke` add and lift a revocation (lq_revocation.h). */
#include "lq_admin_target.h"
#include "lq_change_failure.h"
#include "lq_check.h"
#include "lq_output.h"
#include "lq_printable.h"
#include "lq_revocation.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

struct action {
    const char *path;
    const char *done, *not_done, *unconfirmed;
};

static const struct action revoking = {
    .path = "/v1/revocations",
    .done = "is revoked",
    .not_done = "nothing was revoked",
    .unconfirmed = "the revocation may be in force, but this is not confirmed for every node"};

static const struct action lifting = {
    .path = "/v1/revocations/lift",
    .done = "is not revoked",
    .not_done = "the revocation was not lifted",
    .unconfirmed = "the revocation may have been lifted, but this is not confirmed"};

static void digest_subject(const void *bytes, size_t len, char ret_subject[LQ_SUBJECT_DIGEST_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    LQ_CHECK(SHA256(bytes, len, digest) != NULL);
    lq_subject_of_digest(digest, ret_subject);
}

/* Identifies the public key of the file's first certificate. The others are its issuers, whose
 * revocation would affect other clients. Returns an error message, or NULL. */
static const char *read_subject(const char *path, char ret_subject[LQ_SUBJECT_DIGEST_SIZE])
{
    uint8_t *der = NULL;
    FILE *file = fopen(path, "re");
    X509 *certificate;
    int len = 0;
    if (file == NULL) {
        return strerror(errno);
    }
    certificate = PEM_read_X509(file, NULL, NULL, (char[]){""});
    (void)fclose(file);
    if (certificate != NULL && X509_get0_pubkey(certificate) != NULL) {
        len = i2d_PUBKEY(X509_get0_pubkey(certificate), &der);
    }
    if (len > 0) {
        digest_subject(der, (size_t)len, ret_subject);
    }
    OPENSSL_free(der);
    X509_free(certificate);
    return len > 0 ? NULL : "the file has no valid PEM certificate";
}

/* Why a revocation may do less than intended. */
struct caveats {
    bool omits_peers, has_no_rule;
};

static void on_committed(void *context, const json_t *response)
{
    struct caveats *caveats = context;
    caveats->omits_peers =
        json_is_false(json_object_get(json_object_get(response, "revocation"), "covers_peers"));
    caveats->has_no_rule = json_is_false(json_object_get(response, "has_permissions"));
}

static enum lq_exit print_success(const struct lq_cli *cli, const struct action *action,
                                  const char *subject, struct caveats caveats)
{
    if (cli->json) {
        json_t *object = lq_out_object(cli, "done");
        lq_json_set_text(object, "subject", subject);
        if (action == &revoking) {
            lq_json_set_bool(object, "covers_peers", !caveats.omits_peers);
        }
        if (caveats.has_no_rule) {
            lq_json_set_bool(object, "has_permissions", false);
        }
        return lq_out_end_json(object);
    }
    lq_out_line("done: %s %s", subject, action->done);
    if (caveats.has_no_rule) {
        lq_out_warn("no ACL rule applies to '%s'. Check the spelling, because only this exact name "
                    "is revoked",
                    subject);
    }
    if (caveats.omits_peers) {
        lq_out_line("Every node refuses it as a client. If it belongs to a former node, repeat the "
                    "command once all members are connected with TLS, to close the peer port too.");
    }
    return lq_out_end();
}

/* A script can fall back to the revocation file, so a cluster that is too old has its own result. */
static enum lq_exit print_failure(const struct lq_cli *cli, const struct action *action,
                                  struct lq_member_outcome *outcome)
{
    if (lq_change_failure_explain_older_leader(outcome) || outcome->refusal == LQ_REFUSAL_LEVEL) {
        return lq_out_fail(cli, "level", LQ_EXIT_REFUSED, "%s: %s", action->not_done,
                           outcome->message);
    }
    return lq_change_failure_print(cli, outcome, action->not_done, action->unconfirmed);
}

static enum lq_exit send_change(const struct lq_cli *cli, const struct action *action,
                                const char *subject)
{
    struct caveats caveats = {0};
    struct lq_endpoints admins;
    struct lq_member_outcome outcome;
    struct lq_member_change change = {.admins = &admins,
                                      .path = action->path,
                                      .wait_ms = lq_member_wait_ms(cli),
                                      .on_committed = on_committed,
                                      .context = &caveats};
    char *body;
    if (!lq_admin_target_to_change(cli, &admins)) {
        return LQ_EXIT_USAGE;
    }
    change.body = body =
        lq_json_dump(json_pack("{s:s, s:s*}", "subject", subject, "reason", cli->reason));
    lq_member_change_run(&change, &outcome);
    free(body);
    return outcome.end == LQ_MEMBER_IN_EFFECT ? print_success(cli, action, subject, caveats)
                                              : print_failure(cli, action, &outcome);
}

static enum lq_exit run(const struct lq_cli *cli, const struct action *action)
{
    char key[LQ_SUBJECT_DIGEST_SIZE];
    const char *subject, *why;
    if ((cli->certificate != NULL) == (cli->n_arguments > 0)) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "give either a subject or --certificate. Try: loquet %s --help",
                           cli->command->name);
    }
    if (cli->certificate != NULL) {
        why = read_subject(cli->certificate, key);
        if (why != NULL && lq_printable_looks_like_pem(cli->certificate)) {
            return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                               "--certificate must be the path of a file, not its content");
        }
        return why == NULL ? send_change(cli, action, key)
                           : lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "--certificate %.300s: %s",
                                         cli->certificate, why);
    }
    subject = cli->arguments[0];
    if (lq_is_bearer_token(subject)) {
        digest_subject(subject, strlen(subject), key);
        return send_change(cli, action, key);
    }
    why = read_subject(subject, key) == NULL ? "this is a certificate file: use --certificate"
                                             : lq_subject_error(subject);
    return why == NULL ? send_change(cli, action, subject)
                       : lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "invalid subject: %s", why);
}

enum lq_exit lq_cmd_revoke(const struct lq_cli *cli)
{
    return run(cli, &revoking);
}

enum lq_exit lq_cmd_unrevoke(const struct lq_cli *cli)
{
    return run(cli, &lifting);
}
