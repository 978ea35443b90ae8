#include "lq_shared_settings.h"

#include "lq_check.h"
#include "lq_option_parse.h"

#include <string.h>
#include <xxhash.h>

/* Peers send the digests in this order, so new settings go to the end. Options that depend on the
 * machine, such as max_connections, are left out. */
static const char *const names[] = {"rights",          "revoked",
                                    "http_tokens",     "ca",
                                    "tls_min",         "http",
                                    "max_lease",       "max_keys",
                                    "max_waiters",     "max_waiters_per_key",
                                    "max_state_bytes", "max_requests",
                                    "max_watches",     "max_watches_per_connection",
                                    "lock_quota",      "connection_quota",
                                    "quarantine",      "heartbeat_ms",
                                    "election_ms",     "origin_timeout_ms"};

_Static_assert(sizeof names / sizeof *names == LQ_SHARED_SETTINGS, "one name per digest");

enum { REVOKED = LQ_SHARED_ACL + 1, HTTP_TOKENS, CA, TLS_MIN, HTTP, FIRST_PLAIN_OPTION };

const char *lq_shared_setting_name(size_t i)
{
    LQ_CHECK(i < LQ_SHARED_SETTINGS);
    return names[i];
}

static uint64_t digest_of_quota(const struct lq_config_quota *quota)
{
    struct lq_reader overrides = lq_reader_of(quota->overrides, quota->overrides_len);
    uint64_t sum = quota->limit;
    while (overrides.left > 0) {
        size_t len = lq_read_u8(&overrides);
        const uint8_t *name = lq_read_bytes(&overrides, len);
        sum += XXH3_64bits_withSeed(name, len, lq_read_u32(&overrides));
    }
    return sum;
}

/* A number is its own digest. */
static uint64_t digest_of_option(const struct lq_config *config, const char *name)
{
    const struct lq_option *option = lq_option_find(name);
    const void *field;
    LQ_CHECK(option != NULL);
    field = (const char *)config + option->offset;
    return option->kind == LQ_OPTION_QUOTA ? digest_of_quota(field) : *(const uint64_t *)field;
}

static uint64_t digest_of_cas(const struct lq_anchors *anchors)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < anchors->n; i++) {
        sum += XXH3_64bits(anchors->items[i].ids, sizeof *anchors->items[i].ids);
    }
    return sum;
}

struct lq_shared_settings lq_shared_settings_of(const struct lq_config *config,
                                                const struct lq_security *security)
{
    struct lq_shared_settings settings = {.n = LQ_SHARED_SETTINGS};
    if (security != NULL) {
        const struct lq_trust_store *trust = security->trust;
        settings.digests[LQ_SHARED_ACL] = lq_acl_digest(trust->rights);
        settings.digests[REVOKED] =
            trust->n_revoked == 0
                ? 0
                : XXH3_64bits(trust->revoked, trust->n_revoked * sizeof *trust->revoked);
        settings.digests[HTTP_TOKENS] = lq_bearer_tokens_digest(trust->http_tokens);
        settings.digests[CA] = digest_of_cas(&trust->clients);
        settings.digests[TLS_MIN] = strcmp(security->config.tls_min, "1.3") != 0;
    }
    if (config != NULL) {
        settings.digests[HTTP] = config->http[0] != '\0';
        for (size_t i = FIRST_PLAIN_OPTION; i < LQ_SHARED_SETTINGS; i++) {
            settings.digests[i] = digest_of_option(config, names[i]);
        }
    }
    return settings;
}
