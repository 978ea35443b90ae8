/* Tests that no message of the server repeats a private key or a bearer token. */
#include "lq_admin_impl.h"
#include "lq_config.h"
#include "lq_http_error.h"
#include "lq_log.h"
#include "lq_revocation.h"
#include "lq_secret.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define HIDDEN "5ec2e75ec2e7"

static char secrets[][128] = {
    LQ_BEARER_PREFIX HIDDEN HIDDEN,
    "-----BEGIN PRIVATE KEY-----\nAAAA\n" HIDDEN "\n-----END PRIVATE KEY-----\n",
    " '-----BEGIN EC PRIVATE KEY----- AAAA " HIDDEN " -----END EC PRIVATE KEY-----'",
    "-----BEGIN RSA PRIVATE KEY-----\\nAAAA\\n" HIDDEN "\\n-----END RSA PRIVATE KEY-----",
    "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1J" HIDDEN, /* files in base64: PKCS #8, EC and RSA */
    "LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0t" HIDDEN,
    "LS0tLS1CRUdJTiBSU0EgUFJJVkFURSBLRVktLS0t" HIDDEN,
    "CgotLS0tLUJFR0lOIFBSSVZBVEUgS0VZLS0tLS0K" HIDDEN, /* after two blank lines */
    "MC4CAQAwBQYDK2VwBCIEI" HIDDEN, /* bodies in PKCS #8: Ed25519, P-256 and RSA */
    "MIGHAgEAMBMGByqGSM49A" HIDDEN,
    "MIIEvQIBADANBgkqhkiG9" HIDDEN,
    "MHcCAQEEI" HIDDEN, /* bodies in the older formats: P-256, P-384 and RSA */
    "MIGkAgEBBD" HIDDEN,
    "MIIEpAIBAAKCAQEA" HIDDEN,
};

static void says_only(const char *message, const char *expected)
{
    ck_assert_msg(strstr(message, expected) != NULL && strstr(message, HIDDEN) == NULL, "%s",
                  message);
}

static void refuses(char *first, char *second, char *variable, const char *expected)
{
    static struct lq_config config;
    struct lq_config_error error;
    char name[] = "loquetd", *argv[] = {name, first, second, NULL};
    char *environment[] = {variable, NULL};
    int argc = 1 + (first != NULL) + (second != NULL);
    ck_assert(!lq_config_read(&config, argc, argv, environment, &error));
    says_only(error.text, expected);
}

LQ_TABLE_TEST(secret_as_an_option, secrets)
{
    char flag[] = "--restore", variable[256];
    (void)snprintf(variable, sizeof variable, "LOQUETD_KEY=%.127s", secrets[_i]);
    refuses(NULL, NULL, variable, "LOQUETD_KEY: the value contains a private key");
    refuses(flag, secrets[_i], NULL, "--restore: the value contains a private key");
    refuses(secrets[_i], NULL, NULL, "[redacted]");
}

LQ_TEST(key_file_as_the_configuration)
{
    static const char text[] = "-----BEGIN PRIVATE KEY-----\nA" HIDDEN "+017/\n";
    char flag[64];
    int fd = memfd_create("key", 0);
    ck_assert_int_eq(write(fd, text, sizeof text - 1), sizeof text - 1);
    (void)snprintf(flag, sizeof flag, "--config=/proc/self/fd/%d", fd);
    refuses(flag, NULL, NULL, ":2: syntax error");
    (void)close(fd);
}

LQ_TABLE_TEST(secret_in_a_request, secrets)
{
    const struct lq_log_field fields[] = {
        LQ_TEXT("why", secrets[_i]), LQ_NUMBER("next", 1), {.key = NULL}};
    struct lq_admin_response response = LQ_ADMIN_INVALID("%s: unknown field", secrets[_i]);
    struct lq_http_error error;
    char line[512];
    line[lq_log_format(line, sizeof line - 1, 0, LQ_LOG_INFO, "test", fields)] = '\0';
    says_only(line, " next=1\n");
    says_only(json_string_value(json_object_get(response.json, "message")), ": unknown field");
    json_decref(response.json);
    (void)lq_http_fail(&error, LQ_HTTP_INVALID, secrets[_i], "%s: unknown field", secrets[_i]);
    says_only(error.message, ": unknown field");
    says_only(error.field, "");
}

LQ_TEST(redaction_keeps_a_quote_escaped)
{
    char text[] = "\"PRIVATE KEY-----AAAA\\\" forged=1\"";
    text[lq_secret_redact(text, strlen(text))] = '\0';
    ck_assert_str_eq(text, "\"[redacted]\\\" forged=1\"");
}

LQ_TEST(ordinary_text_is_no_secret)
{
    ck_assert(!lq_secret_is_in("/etc/PRIVATE KEY/lqt_2026/key.pem -----BEGIN CERTIFICATE-----"));
}
