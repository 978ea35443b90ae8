#include "lq_once_options.h"

#include "lq_check.h"
#include "lq_zone.h"

#include <regex.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define QUOTE_AT "the whole value of --at in quotes, as in --at 'Mon-Fri 02:00 Europe/Paris'"

/* ---- Words that belong to --at. In `--at 02:00 CET sync -- ./job`, the program `sync` would run under the
 * key "CET", and its success would be recorded. */

static bool is_zone(const char *word)
{
    return strcasecmp(word, "UTC") == 0 || (strchr(word, '/') != NULL && lq_zone_is_known(word));
}

/* Returns true for what people write after a time: a zone, PM, another time, an offset, or the common
 * abbreviation of a zone. */
static bool continues_a_time(const char *word)
{
    regex_t syntax;
    bool is_match;

    LQ_CHECK(regcomp(&syntax,
                     "^([0-9]{1,2}:[0-9]{2}|(UTC|GMT)?[-+][0-9:]*|GMT|"
                     "[CEW]ES?T|([CEMP]|A[CEW]|NZ)[SD]T|[BHIJK]ST|MSK)$",
                     REG_EXTENDED | REG_NOSUB) == 0);
    is_match = regexec(&syntax, word, 0, NULL, 0) == 0;
    regfree(&syntax);
    return is_match || lq_due_is_am_or_pm(word) || is_zone(word);
}

static const char *check_words(const struct lq_cli *cli)
{
    static char message[500];
    char *const *words = cli->arguments;
    bool may_go_on = !cli->due.is_any && cli->due.zone[0] == '\0';
    bool is_key_certain = cli->has_dashes || cli->n_arguments < 2;

    if (may_go_on && cli->n_arguments > 0 && is_zone(words[0])) {
        (void)snprintf(message, sizeof message, "the key '%.100s' is a time zone, so put " QUOTE_AT,
                       words[0]);
    } else if (may_go_on && !is_key_certain && cli->word_after_at != NULL &&
               continues_a_time(cli->word_after_at)) {
        (void)snprintf(message, sizeof message,
                       "'%.100s' seems to belong to --at. If so, put " QUOTE_AT
                       ". Otherwise put -- between the key and the command",
                       cli->word_after_at);
    } else if (!is_key_certain && cli->n_arguments > 2 && strcmp(words[2], "--") == 0) {
        (void)snprintf(message, sizeof message,
                       "both '%.100s' and '%.100s' stand before --, where only the key belongs. "
                       "Put " QUOTE_AT ", and put -- directly after the key",
                       words[0], words[1]);
    } else {
        return NULL;
    }
    return message;
}

/* ---- Options. */

static bool has_one_exclusive_lock(const struct lq_cli *cli)
{
    return cli->n_also == 0 && cli->limit == 0 && cli->pool == NULL && !cli->is_shared;
}

/* --redo is a takeover of whichever run the record has, so it needs no schedule. */
static const char *check_redo(const struct lq_cli *cli)
{
    if (!has_one_exclusive_lock(cli)) {
        return "--redo needs one exclusive lock, so it cannot be combined with --also, --limit, "
               "--pool or --shared";
    }
    if (cli->keep_ms != 0) {
        return "--redo cannot be combined with --keep-at-least, because the hold could block the "
               "next scheduled run";
    }
    return cli->is_wait_endless ? "--redo cannot wait forever, so give --wait a time of up to a day"
                                : NULL;
}

static const char *check_once(const struct lq_cli *cli)
{
    if (!cli->due.is_given) {
        return "--once-per needs --at, which says when the job is due, as in --at 02:00 or --at "
               "'Mon-Fri 02:00'. For a timer that only counts an interval, write --at any";
    }
    return has_one_exclusive_lock(cli)
               ? NULL
               : "--once-per needs one exclusive lock, so it cannot be combined with --also, "
                 "--limit, --pool or --shared";
}

static const char *check_plain(const struct lq_cli *cli)
{
    return cli->takes_over             ? "--take-over needs --once-per"
           : cli->due.is_given         ? "--at needs --once-per"
           : cli->overdue_after_s != 0 ? "--overdue-after needs --once-per"
                                       : NULL;
}

static const char *choose_wait(struct lq_cli *cli)
{
    uint32_t most_ms = lq_cli_once_wait_max_ms(cli);

    cli->has_default_wait = (cli->used & LQ_CLI_WAIT) == 0;
    if (cli->has_default_wait) {
        cli->wait_ms = most_ms < LQ_CLI_ONCE_WAIT_MS ? most_ms : LQ_CLI_ONCE_WAIT_MS;
    }
    return cli->wait_ms <= most_ms && !cli->is_wait_endless
               ? NULL
               : "--wait cannot be longer than the period of --once-per, or than a day";
}

const char *lq_once_options_check(struct lq_cli *cli)
{
    /* This comes first, because a stray word can turn later options into arguments. */
    const char *problem = cli->due.is_given ? check_words(cli) : NULL;

    if (problem != NULL) {
        return problem;
    }
    if (cli->period_s == 0 && !cli->redoes) {
        return check_plain(cli);
    }
    if (cli->period_s != 0 && cli->has_timeout) {
        return "--timeout does not limit the job, so it is refused beside --once-per. To limit the "
               "job, begin its command with timeout, as in: timeout 6h ./job. To limit the wait "
               "for the lock, use --wait";
    }
    problem = cli->redoes ? check_redo(cli) : check_once(cli);
    cli->takes_over |= cli->redoes;
    cli->period_s = cli->period_s != 0 ? cli->period_s : LQ_DAY_S; /* for the wait and the lease */
    return problem != NULL ? problem : choose_wait(cli);
}
