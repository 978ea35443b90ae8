/* `loquet token` creates a bearer token for the HTTP lock API, and its line for the server. */
#include "lq_check.h"
#include "lq_cli.h"
#include "lq_limits.h"
#include "lq_output.h"
#include "lq_revocation.h"
#include "lq_safe_text.h"

#include <openssl/rand.h>
#include <openssl/sha.h>
#include <string.h>

#define RANDOM_BYTES 32

static bool is_name(const char *name)
{
    size_t len = strlen(name);
    return len > 0 && len <= LQ_BEARER_NAME_MAX && name[0] != '#' && !lq_text_needs_escape(name) &&
           !lq_text_has_blank(name);
}

static void append_hex(char *text, const uint8_t *bytes, size_t len)
{
    text += strlen(text);
    for (size_t i = 0; i < len; i++) {
        (void)snprintf(text + 2 * i, sizeof "ff", "%02x", bytes[i]);
    }
}

enum lq_exit lq_cmd_token(const struct lq_cli *cli)
{
    uint8_t random[RANDOM_BYTES], digest[SHA256_DIGEST_LENGTH];
    char token[sizeof LQ_BEARER_PREFIX + 2 * sizeof random] = LQ_BEARER_PREFIX;
    char line[LQ_BEARER_NAME_MAX + sizeof " sha256:" + 2 * sizeof digest];
    if (!is_name(cli->arguments[0])) {
        char hint[LQ_TEXT_HINT_MAX];
        lq_text_non_ascii_hint(hint, sizeof hint, cli->arguments[0]);
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "invalid name: expected 1 to %d bytes of UTF-8 without spaces, control "
                           "characters or a leading #%s",
                           LQ_BEARER_NAME_MAX, hint);
    }
    LQ_CHECK(RAND_priv_bytes(random, sizeof random) == 1);
    append_hex(token, random, sizeof random);
    LQ_CHECK(SHA256((const uint8_t *)token, strlen(token), digest) != NULL);
    (void)snprintf(line, sizeof line, "%s sha256:", cli->arguments[0]);
    append_hex(line, digest, sizeof digest);
    if (cli->json) {
        json_t *object = lq_out_object(cli, "ok");
        lq_json_set_text(object, "bearer_token", token);
        lq_json_set_text(object, "line", line);
        return lq_out_end_json(object);
    }
    (void)printf("%s\n%s\n", token, line);
    lq_out_note(cli, "loquet: give the first line to the client; add the second to the http_tokens "
                     "file of every server, and reload them");
    return lq_out_end();
}
