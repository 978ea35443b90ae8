#include "lq_help_topics.h"

#include "lq_help.h"
#include "lq_wrap.h"

#include <string.h>

/* The columns where descriptions start. */
#define TOPIC_TEXT 17
#define EXIT_TEXT  9

static void print_options(void)
{
    (void)printf("Global options:\n");
    lq_help_print_options(LQ_CLI_GLOBAL, NULL);
    (void)printf("\nOptions of particular commands:\n");
    lq_help_print_options(~(unsigned)LQ_CLI_GLOBAL, NULL);
}

static void print_exit_codes(void)
{
    (void)printf("Exit codes:\n");
    for (const struct lq_exit_row *row = lq_exit_table; row->code != NULL; row++) {
        lq_wrap_print(stdout, row->text, EXIT_TEXT, printf("  %s", row->code));
    }
}

static const char syntax[] =
    "Syntax:\n"
    "  KEY        1 to 1024 bytes of UTF-8 without line feeds, used verbatim\n"
    "  TOKEN      a fencing token, or the whole line that loquet acquire printed\n"
    "  TIME       seconds, or a duration with units: 1.5, 500ms, 30s, 10m, 2h, 1h30m\n"
    "  HOST:PORT  the port is optional in --endpoints (7311) and --admin (7313).\n"
    "             IPv6 addresses go in brackets: [::1]:7311\n"
    "\n"
    "Options may come before the command or between its arguments, as --wait 10m or\n"
    "--wait=10m. They end at --, and for run and fence at the command to run. Put --\n"
    "before a key that starts with -.\n";

static const char configuration[] =
    "Configuration files:\n"
    "  ~/.config/loquet/loquet.conf  the user file; honors $XDG_CONFIG_HOME\n"
    "  /etc/loquet/loquet.conf       the system file\n"
    "\n"
    "These can set endpoints, admin, lease, wait, name, json, tls, ca, cert and key,\n"
    "as key = value; for example\n"
    "\n"
    "    endpoints = \"10.0.0.1,10.0.0.2\";\n"
    "    lease = 60;\n"
    "    json = true;\n"
    "\n"
    "Options take precedence, then environment variables (LOQUET_ENDPOINTS etc.),\n"
    "then the user file, then the system file. --config or LOQUET_CONFIG selects one\n"
    "file instead of both, and /dev/null selects none. A file can include others with\n"
    "@include \"FILE\".\n";

static const char environment[] =
    "Variables that loquet reads:\n"
    "  LOQUET_ENDPOINTS  default for --endpoints\n"
    "  LOQUET_ADMIN      default for --admin\n"
    "  LOQUET_NAME       default for --name\n"
    "  LOQUET_CONFIG     default for --config\n"
    "  LOQUET_TLS        1 has the effect of --tls\n"
    "  LOQUET_TLS_CA     default for --ca\n"
    "  LOQUET_TLS_CERT   default for --cert\n"
    "  LOQUET_TLS_KEY    default for --key\n"
    "  XDG_CONFIG_HOME   replaces ~/.config in the path of the user's configuration\n"
    "  SHELL             the shell for run --command (default /bin/sh)\n"
    "\n"
    "Variables that loquet run sets for its command:\n"
    "  LOQUET_KEY        the key\n"
    "  LOQUET_TOKEN      the fencing token\n"
    "  LOQUET_KEY_COUNT  the number of keys, including those of --also\n"
    "  LOQUET_KEY_n      key number n, from 1\n"
    "  LOQUET_TOKEN_n    the fencing token of key number n\n"
    "  LOQUET_ITEM       with a pool, the items, joined by commas\n"
    "  LOQUET_ITEMS      with a pool, the items, one per line\n"
    "  LOQUET_SLOT       with a pool, the items' positions from 0, joined by commas\n";

static const char tls[] =
    "TLS:\n"
    "A CA or a client certificate makes every command use TLS, on client and admin\n"
    "ports. --tls, LOQUET_TLS=1 or the setting tls = true does so without a file.\n"
    "Each PEM file has an option, a variable and a setting.\n"
    "\n"
    "  --ca, LOQUET_TLS_CA, ca        the only CAs to trust (default: the system's)\n"
    "  --cert, LOQUET_TLS_CERT, cert  the client certificate, then its intermediates\n"
    "  --key, LOQUET_TLS_KEY, key     its unencrypted key (default: in the same file)\n"
    "\n"
    "Paths in a configuration file are relative to that file. An unusable file exits\n"
    "with 64. A rejected certificate or a missing ACL permission exits with 79.\n";

const struct lq_help_topic lq_help_topics[] = {
    {"options", "All options, starting with the global ones", .print = print_options},
    {"syntax", "How to write keys, tokens, times, addresses and options", .text = syntax},
    {"configuration", "Configuration files, and which setting takes precedence",
     .text = configuration},
    {"environment", "The variables that loquet reads, and those that run sets",
     .text = environment},
    {"tls", "How to connect with TLS and a client certificate", .text = tls},
    {"exit-codes", "What each exit code means", .print = print_exit_codes},
    {.name = NULL},
};

const struct lq_help_topic *lq_help_topics_find(const char *name)
{
    for (const struct lq_help_topic *topic = lq_help_topics; topic->name != NULL; topic++) {
        if (strcmp(topic->name, name) == 0) {
            return topic;
        }
    }
    return NULL;
}

void lq_help_topics_print(const struct lq_help_topic *topic)
{
    if (topic->text != NULL) {
        (void)printf("%s", topic->text);
    } else {
        topic->print();
    }
}

void lq_help_topics_print_list(void)
{
    (void)printf("\nTopics:\n");
    for (const struct lq_help_topic *topic = lq_help_topics; topic->name != NULL; topic++) {
        lq_wrap_print(stdout, topic->summary, TOPIC_TEXT, printf("  %s", topic->name));
    }
}
