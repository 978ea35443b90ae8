/* `loquet locks` lists the held locks. Each page is printed as it arrives, even as JSON, so listing
 * a million locks takes no more memory than one page. */
#include "lq_check.h"
#include "lq_format.h"
#include "lq_lock_query_output.h"
#include "lq_lock_tables.h"
#include "lq_output.h"
#include "lq_reservation_format.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <string.h>

#define ROWS 50

struct listing {
    const struct lq_cli *cli;
    const char *prefix;
    struct lq_sources sources;
    struct lq_source *source;
    struct lq_locks_json_page page;
    char after[LQ_LOCKS_JSON_CURSOR_MAX + 1];
    size_t widths[LQ_COLUMNS_MAX];
    uint64_t n_pages, n_locks;
    uint64_t first_index, first_time_ms, first_keys; /* values from the first page */
    struct lq_format outdated;                       /* warning if any page may be stale */
    uint64_t n_printed;                              /* elements of "locks" in JSON */
    json_t *unheld;                                  /* those of all pages, for JSON */
    json_t *idle_pools;                              /* those of the first page, or NULL */
};

/* ---- Fetching pages. */

/* Fetches the next page. That query may scan the whole table, so a cheaper query is used first to
 * select the node to ask. If the selected node fails, the selection and the fetch are retried once.
 */
static bool fetch(struct listing *listing)
{
    const struct lq_cli *cli = listing->cli;
    struct lq_query query = lq_query_of(LQ_LOCKS_JSON_PAGE, NULL);
    struct lq_query cheap = lq_query_of(LQ_LOCKS_JSON_ACTIVITY, NULL);

    lq_query_text(&query, "prefix", listing->prefix);
    lq_query_text(&query, "holder", cli->holder);
    lq_query_text(&query, "waiting", cli->is_waiting ? "true" : NULL);
    lq_query_text(&query, "sort", cli->is_by_waiters ? "waiters" : NULL);
    lq_query_number(&query, "limit",
                    cli->rows != 0 ? cli->rows
                    : cli->all     ? LQ_LOCKS_JSON_ROWS_MAX
                                   : ROWS);
    lq_query_text(&query, "after", listing->after);
    for (int tries = 0; tries < 2; tries++) {
        if (listing->source == NULL) {
            listing->source =
                lq_best_node_query_run(&listing->sources, &cheap, LQ_BEST_NODE_QUERY_BEST);
        }
        if (listing->source == NULL) {
            return false;
        }
        if (lq_best_node_query_one(&listing->sources, listing->source, &query, LQ_FETCH_SLOW_MS)) {
            LQ_CHECK(lq_locks_json_page(listing->source->call.json, &listing->page));
            return true;
        }
        listing->source = NULL;
    }
    return false;
}

/* Returns the age of the last exclusive lock on the page, or LQ_LOCKS_JSON_NONE. Shared locks are
 * skipped. A shared lock keeps its position in the listing while its holders change, so its age
 * says nothing about the ages of the locks listed after it. */
static uint64_t last_age_ms(const struct lq_locks_json_page *page)
{
    for (size_t i = page->n; i > 0; i--) {
        if (page->rows[i - 1].is_exclusive) {
            return page->rows[i - 1].holder.held_ms;
        }
    }
    return LQ_LOCKS_JSON_NONE;
}

/* Returns true if --all should stop fetching pages. A key moves to the end of the listing when it
 * gets a new holder, so under load the pages may never run out. The listing therefore stops when it
 * reaches locks that were granted after it began. The age of a lock is not always known, so there
 * is a second limit: twice the number of locks that the table had when the listing began. */
static bool has_caught_up(const struct listing *listing)
{
    const struct lq_locks_json_page *page = &listing->page;
    uint64_t held_ms = last_age_ms(page);

    if (listing->n_locks / 2 > listing->first_keys || listing->n_pages / 2 > listing->first_keys) {
        return true;
    }
    return !listing->cli->is_by_waiters && held_ms != LQ_LOCKS_JSON_NONE &&
           listing->first_time_ms + held_ms < page->as_of.time_ms;
}

/* Returns the reservations that belong to the listing, or NULL if the query fails. They are not
 * repeated after a cursor. */
static json_t *fetch_reservations(const struct listing *listing)
{
    const struct lq_cli *cli = listing->cli;

    return cli->after != NULL || cli->holder != NULL ||
                   json_integer_value(json_object_get(listing->source->call.json, "reserved")) == 0
               ? json_array()
               : lq_best_node_query_reservations(&listing->sources, listing->source,
                                                 listing->prefix);
}

/* ---- Printing. */

static void print_json_page(struct listing *listing)
{
    const json_t *locks = json_object_get(listing->source->call.json, "locks");
    json_t *part = json_object();

    lq_report_set(part, "locks", locks);
    (void)json_array_extend(listing->unheld, json_object_get(listing->source->call.json, "unheld"));
    if (listing->n_pages == 0) {
        (void)printf("{\"locks\": [");
    } else if (listing->n_printed > 0 && json_array_size(locks) > 0) {
        (void)printf(", ");
    }
    lq_report_print_members(json_object_get(part, "locks"));
    listing->n_printed += json_array_size(locks);
    json_decref(part);
}

/* Prints the current page. Returns true if another page should be fetched. */
static bool print_page(struct listing *listing)
{
    const struct lq_locks_json_page *page = &listing->page;
    bool has_next = page->next[0] != '\0' && strcmp(page->next, listing->after) != 0;

    if (listing->cli->json) {
        print_json_page(listing);
    } else {
        lq_lock_tables_page(stdout, page, listing->widths);
    }
    if (listing->n_pages++ == 0) {
        listing->first_index = page->as_of.index;
        listing->first_time_ms = page->as_of.time_ms;
        listing->first_keys = page->keys;
        listing->idle_pools =
            json_incref(json_object_get(listing->source->call.json, "idle_pools"));
    }
    if (!page->as_of.is_ready) {
        listing->outdated = lq_format_outdated(&page->as_of);
    }
    listing->n_locks += page->n;
    (void)snprintf(listing->after, sizeof listing->after, "%s", page->next);
    return listing->cli->all && has_next && !has_caught_up(listing);
}

static enum lq_exit end_json(const struct listing *listing, json_t *object)
{
    lq_report_set(object, "unheld", listing->unheld);
    if (listing->idle_pools != NULL) {
        lq_report_set(object, "idle_pools", listing->idle_pools);
    }
    lq_json_set_number(object, "first_index", listing->first_index);
    lq_json_set_bool(object, "outdated", listing->outdated.text[0] != '\0');
    (void)printf("], ");
    lq_report_print_members(object);
    (void)puts("}");
    json_decref(object);
    return lq_out_end();
}

static void print_nothing(const struct listing *listing)
{
    const struct lq_cli *cli = listing->cli;

    (void)printf("no %slock", cli->after != NULL ? "further " : "");
    if (listing->prefix[0] != '\0') {
        (void)printf(" whose key starts with %s", lq_format_key(listing->prefix).text);
    }
    if (cli->holder != NULL) {
        (void)printf(" of '%s'", lq_format_text(cli->holder).text);
    }
    (void)printf(" is %s%s\n", cli->is_waiting || cli->is_by_waiters ? "waited for" : "held",
                 strpbrk(listing->prefix, "*?") != NULL ? " (the prefix is not a glob pattern)"
                 : cli->holder != NULL                  ? LQ_CLI_HOLDER_HINT
                                                        : "");
}

static void print_idle_pools(const json_t *idle)
{
    const json_t *pools = json_object_get(idle, "pools");
    uint64_t total = (uint64_t)json_integer_value(json_object_get(idle, "total"));
    char key[LQ_TEXT_QUOTED_MAX];

    for (size_t i = 0; i < json_array_size(pools); i++) {
        struct lq_locks_json_idle_pool pool = lq_locks_json_idle_pool_at(pools, i);
        lq_text_quote(key, pool.key.bytes, pool.key.len);
        (void)printf("idle pool %s: %s, %" PRIu64 " reserved\n", key,
                     lq_format_count(pool.size, "item").text, pool.reserved);
    }
    if (total > json_array_size(pools)) {
        lq_out_line("%s not shown: give a longer prefix",
                    lq_format_count(total - json_array_size(pools), "idle pool").text);
    }
}

static enum lq_exit end_text(const struct listing *listing, const json_t *reservations)
{
    const struct lq_locks_json_page *page = &listing->page;
    char after[LQ_TEXT_QUOTED_MAX];

    if (listing->n_locks == 0 && page->next[0] == '\0') {
        print_nothing(listing);
    }
    lq_reservation_format_print(
        stdout, NULL,
        (struct lq_locks_json_reservations){reservations, json_array_size(reservations)});
    print_idle_pools(listing->idle_pools);
    lq_out_line("%" PRIu64 " shown; in total %s and %s, %s", listing->n_locks,
                lq_format_count(page->keys, "lock").text,
                lq_format_count(page->waiters, "waiter").text,
                lq_format_as_of(&page->as_of, listing->source->address).text);
    if (listing->first_index != page->as_of.index) {
        lq_out_line("these totals are from the last of %" PRIu64
                    " pages; the first was as of index %" PRIu64,
                    listing->n_pages, listing->first_index);
    }
    if (page->next[0] != '\0') {
        lq_text_quote(after, page->next, strlen(page->next));
        lq_out_line("%s continue with --after %s",
                    listing->cli->all ? "more locks were granted in the meantime:"
                                      : "there are more: use --all, or",
                    after);
    }
    lq_report_warnings(&listing->sources, listing->source);
    if (reservations == NULL) {
        lq_out_warn("the reservations could not be read from %s", listing->source->address);
    }
    if (page->as_of.is_ready && listing->outdated.text[0] != '\0') {
        lq_out_warn("on an earlier page: %s", listing->outdated.text);
    }
    return lq_out_end();
}

/* Finishes a partly printed listing after all nodes have stopped responding. */
static enum lq_exit report_incomplete(const struct listing *listing)
{
    struct lq_report_failure failure = lq_report_explain(&listing->sources);
    char after[LQ_TEXT_QUOTED_MAX];

    if (listing->cli->json) {
        json_t *object = lq_out_object(listing->cli, "incomplete");
        lq_json_set_text(object, "message", failure.message);
        lq_json_set_number(object, "exit", LQ_EXIT_UNAVAILABLE);
        lq_json_set_text(object, "next", listing->after);
        (void)end_json(listing, object);
    } else {
        lq_text_quote(after, listing->after, strlen(listing->after));
        lq_out_warn("the list is incomplete, continue with --after %s: %s", after, failure.message);
    }
    return LQ_EXIT_UNAVAILABLE;
}

/* ---- Entry point. */

static enum lq_exit list(struct listing *listing)
{
    static const char *const fields[] = {"keys", "waiters", "next", NULL};
    json_t *object, *reservations;

    for (bool has_next = true; has_next;) {
        if (!fetch(listing)) {
            return listing->n_pages == 0 ? lq_report_fail(&listing->sources)
                                         : report_incomplete(listing);
        }
        has_next = print_page(listing);
        if (lq_out_end() != LQ_EXIT_OK) {
            return LQ_EXIT_OUTPUT;
        }
    }
    reservations = fetch_reservations(listing);
    if (!listing->cli->json) {
        enum lq_exit code = end_text(listing, reservations);
        json_decref(reservations);
        return code;
    }
    object = lq_report_object(listing->cli, "ok", listing->source);
    lq_report_copy_fields(object, listing->source->call.json, fields);
    lq_json_set(object, "reservations", reservations != NULL ? reservations : json_null());
    return end_json(listing, object);
}

enum lq_exit lq_cmd_locks(const struct lq_cli *cli)
{
    static struct listing listing;
    const char *prefix = lq_report_check_prefix(cli);
    enum lq_exit code;

    if (prefix == NULL || !lq_sources_init(&listing.sources, cli)) {
        return LQ_EXIT_USAGE;
    }
    listing.cli = cli;
    listing.prefix = prefix;
    (void)snprintf(listing.after, sizeof listing.after, "%s", cli->after == NULL ? "" : cli->after);
    listing.unheld = json_array();
    code = list(&listing);
    json_decref(listing.unheld);
    json_decref(listing.idle_pools);
    lq_sources_done(&listing.sources);
    return code;
}
