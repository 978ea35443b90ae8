/* Rereads the configuration for a reload, and decides which changes a running server can apply. */
#include "lq_option_parse.h"

#include <stdio.h>
#include <string.h>

bool lq_config_reread(const struct lq_config *running, struct lq_config *ret_config,
                      struct lq_config_error *ret_error)
{
    return lq_config_read(ret_config, running->argc, running->argv, running->environment,
                          ret_error);
}

static bool is_same_quota(const struct lq_config_quota *one, const struct lq_config_quota *other)
{
    return one->limit == other->limit && one->overrides_len == other->overrides_len &&
           memcmp(one->overrides, other->overrides, one->overrides_len) == 0;
}

static bool is_same(const struct lq_option *option, const void *one, const void *other)
{
    switch (option->kind) {
    case LQ_OPTION_ADDRESS:
    case LQ_OPTION_TEXT:
    case LQ_OPTION_LIST:
    case LQ_OPTION_LEVEL:
    case LQ_OPTION_ID:
        return strcmp(one, other) == 0;
    case LQ_OPTION_NUMBER:
    case LQ_OPTION_BYTES:
    case LQ_OPTION_TIME:
        return memcmp(one, other, sizeof(uint64_t)) == 0;
    case LQ_OPTION_QUOTA:
        return is_same_quota(one, other);
    case LQ_OPTION_SWITCH:
        return memcmp(one, other, sizeof(bool)) == 0;
    }
    return false;
}

static bool is_tls_option(const struct lq_option *option)
{
    static const char *const names[] = {"cert",    "key",         "ca",
                                        "peer-ca", "revoked",     "rights",
                                        "tls-min", "http-tokens", "trust-plain-cn"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(option->name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void add_key(struct lq_option_keys *keys, const char *name)
{
    char *key = keys->items[keys->n++];
    (void)snprintf(key, sizeof *keys->items, "%s", name);
    for (char *dash = key; (dash = strchr(dash, '-')) != NULL;) {
        *dash = '_';
    }
}

void lq_config_adopt(struct lq_config *running, const struct lq_config *read,
                     struct lq_option_keys *ret_applied, struct lq_option_keys *ret_pending)
{
    /* Turning TLS or client certificates on or off changes what the ports and the open connections
     * are, so it needs a restart. */
    bool can_apply_tls = running->cert[0] != '\0' && read->cert[0] != '\0' &&
                         (running->ca[0] == '\0') == (read->ca[0] == '\0');
    /* Bearer tokens must not take effect while the server still accepts plaintext. */
    bool can_add_tokens = !running->plain && running->http[0] != '\0';
    size_t n;
    const struct lq_option *options = lq_options(&n);
    ret_applied->n = ret_pending->n = 0;
    for (const struct lq_option *option = options; option < options + n; option++) {
        char *field = (char *)running + option->offset;
        const char *value = (const char *)read + option->offset;
        /* Once a node runs, its data directory has the cluster ID, so the option may be removed. */
        bool is_cluster_id_unset = field == running->cluster_id && value[0] == '\0';
        if (is_same(option, field, value) || is_cluster_id_unset) {
            continue;
        }
        bool is_reloadable =
            option->kind == LQ_OPTION_LEVEL || (can_apply_tls && is_tls_option(option) &&
                                                (can_add_tokens || field != running->http_tokens));
        if (is_reloadable) {
            memcpy(field, value, option->kind == LQ_OPTION_SWITCH ? sizeof(bool) : LQ_CONFIG_TEXT);
            add_key(ret_applied, option->name);
        } else {
            add_key(ret_pending, option->name);
        }
    }
}

void lq_option_keys_format(const struct lq_option_keys *keys, char *ret_text, size_t cap)
{
    ret_text[0] = '\0';
    for (size_t i = 0; i < keys->n; i++) {
        size_t len = strlen(ret_text);
        (void)snprintf(ret_text + len, cap - len, "%s%s", i == 0 ? "" : ", ", keys->items[i]);
    }
}
