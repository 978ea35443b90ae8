#include "lq_server_set.h"

#include "lq_check.h"
#include "lq_error_class.h"
#include "lq_error_text.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static uint64_t random_u64(void)
{
    uint64_t value = 0;
    LQ_CHECK(getrandom(&value, sizeof value, 0) == (ssize_t)sizeof value);
    return value;
}

static void draw_claim(void *context, uint8_t ret_id[LQ_CLAIM_ID_LEN])
{
    (void)context;
    LQ_CHECK(getrandom(ret_id, LQ_CLAIM_ID_LEN, 0) == LQ_CLAIM_ID_LEN);
}

void lq_server_set_init(struct lq_server_set *cluster)
{
    memset(cluster, 0, sizeof *cluster);
}

void lq_server_set_done(struct lq_server_set *cluster)
{
    lq_core_free(cluster->core);
    lq_client_tls_close(cluster->tls);
    cluster->core = NULL;
    cluster->tls = NULL;
}

static void replace_endpoints(struct lq_server_set *cluster, const struct lq_endpoints *endpoints)
{
    size_t moved[LQ_ADDRESSES_MAX] = {0};

    if (cluster->core != NULL && lq_endpoints_are_same(&cluster->endpoints, endpoints)) {
        memcpy(cluster->endpoints.items, endpoints->items, sizeof endpoints->items);
        return;
    }
    for (size_t i = 0; i < cluster->endpoints.n_addresses; i++) {
        moved[i] = lq_endpoints_find(endpoints, &cluster->endpoints.addresses[i]);
    }
    cluster->endpoints = *endpoints;
    if (cluster->core == NULL) {
        cluster->core = lq_core_new(endpoints->n_addresses, random_u64(),
                                    (struct lq_claim_source){.draw = draw_claim});
        if (lq_endpoints_are_several(endpoints)) {
            lq_core_announce_list(cluster->core);
        }
    } else {
        lq_core_set_addresses(cluster->core, endpoints->n_addresses, moved);
    }
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        lq_core_set_endpoint(cluster->core, i, endpoints->addresses[i].endpoint);
    }
}

void lq_server_set_endpoints(struct lq_server_set *cluster, const struct lq_endpoints *endpoints)
{
    struct lq_endpoints merged = *endpoints;

    for (size_t i = 0; i < cluster->endpoints.n_addresses; i++) {
        const struct lq_endpoint_address *old = &cluster->endpoints.addresses[i];
        if (merged.n_addresses < LQ_ADDRESSES_MAX && lq_endpoints_find(&merged, old) == SIZE_MAX &&
            lq_core_is_handshaking(cluster->core, i)) {
            merged.addresses[merged.n_addresses++] = *old;
        }
    }
    replace_endpoints(cluster, &merged);
}

void lq_server_set_use_tls(struct lq_server_set *cluster, struct lq_client_tls *tls)
{
    LQ_CHECK(cluster->tls == NULL);
    cluster->tls = tls;
}

void lq_server_set_use_name(struct lq_server_set *cluster, const char *name)
{
    char host[HOST_NAME_MAX + 1] = "", text[1024];

    if (name != NULL) {
        (void)snprintf(text, sizeof text, "%s", name);
    } else {
        (void)gethostname(host, sizeof host - 1);
        (void)snprintf(text, sizeof text, "%s/%d %s", host, getpid(),
                       program_invocation_short_name);
    }
    for (char *feed = text; (feed = strchr(feed, '\n')) != NULL;) {
        *feed = ' '; /* a newline would terminate the frame */
    }
    lq_core_set_name(cluster->core, text);
}

bool lq_server_set_is_unreached(const struct lq_operation_outcome *outcome)
{
    return !lq_error_text_is_success(outcome->result) &&
           (outcome->why == LQ_WHY_DIAL || outcome->why == LQ_WHY_NOT_SENT ||
            outcome->why == LQ_WHY_PING_TIMEOUT);
}

/* Returns whether connecting failed because the host name did not resolve or is still being
 * resolved. */
static bool lacks_address(const struct lq_endpoints *endpoints,
                          const struct lq_operation_outcome *outcome)
{
    return outcome->address < endpoints->n_addresses &&
           endpoints->addresses[outcome->address].len == 0 &&
           (outcome->why == LQ_WHY_DIAL || outcome->why == LQ_WHY_NOT_SENT);
}

/* Writes the error message. The TLS configuration, if any, adds details that
 * lq_error_text lacks. */
static void explain(const struct lq_client_tls *tls, const struct lq_operation_outcome *outcome,
                    struct loquet_why *why)
{
    const char *where = why->endpoint[0] != '\0' ? why->endpoint : "a server";
    bool is_tls_failure = outcome->why == LQ_WHY_UNTRUSTED || outcome->why == LQ_WHY_TLS_ALERT;

    if (tls != NULL && is_tls_failure) {
        tls->calls->explain(tls, outcome, where, why->text, sizeof why->text);
    } else if (tls != NULL && outcome->why == LQ_WHY_NO_PERMISSION) {
        lq_error_text_denied(&outcome->denied, tls->name, why->text, sizeof why->text);
    } else {
        lq_error_text(outcome, where, why->text, sizeof why->text);
    }
}

/* Writes the endpoint of an address. Leaves `ret_name` untouched if there is no such address. */
static void name_address(const struct lq_endpoints *endpoints, size_t address, char *ret_name,
                         size_t cap)
{
    if (address < endpoints->n_addresses) {
        lq_endpoints_text(endpoints, endpoints->addresses[address].endpoint, ret_name, cap);
    }
}

static void explain_conflict(const struct lq_endpoints *endpoints,
                             const struct lq_conflict *conflict, struct loquet_why *why)
{
    char names[2][sizeof why->endpoint] = {"one server", "another server"};

    for (size_t i = 0; i < 2; i++) {
        name_address(endpoints, conflict->addresses[i], names[i], sizeof names[i]);
    }
    lq_error_text_conflict(conflict, names[0], names[1], why->text, sizeof why->text);
}

static void explain_interruption(const struct lq_endpoints *endpoints,
                                 const struct lq_operation_outcome *outcome, struct loquet_why *why)
{
    char name[sizeof why->endpoint] = "a server";

    name_address(endpoints, outcome->interruption.address, name, sizeof name);
    lq_error_text_add_interruption(outcome, name, why->text, sizeof why->text);
}

static bool has_timed_out(const struct lq_endpoints *endpoints, size_t i)
{
    const struct lq_endpoint_address *address = &endpoints->addresses[i];

    return address->len == 0 &&
           (!address->is_missing || endpoints->items[address->endpoint].has_timed_out);
}

/* Appends why the name of address `i` has no address. */
static void add_unresolved(const struct lq_endpoints *endpoints, size_t i, struct loquet_why *why)
{
    const char *cause =
        endpoints->addresses[i].is_missing ? LQ_ENDPOINTS_TIMED_OUT : "the DNS lookup timed out";
    bool has_cause = has_timed_out(endpoints, i);
    size_t len = strlen(why->text);
    char name[sizeof why->endpoint];

    name_address(endpoints, i, name, sizeof name);
    (void)snprintf(why->text + len, sizeof why->text - len, "%sno address is known for %.160s%s%s",
                   len > 0 ? "; " : "", name, has_cause ? ": " : "", has_cause ? cause : "");
}

static void explain_outcome(const struct lq_server_set *cluster,
                            const struct lq_operation_outcome *outcome, struct loquet_why *ret_why)
{
    const struct lq_endpoints *endpoints = &cluster->endpoints;

    ret_why->text[0] = ret_why->endpoint[0] = '\0';
    ret_why->error = (uint8_t)lq_error_class_of(outcome);
    name_address(endpoints, outcome->address, ret_why->endpoint, sizeof ret_why->endpoint);
    if (lacks_address(endpoints, outcome)) {
        add_unresolved(endpoints, outcome->address, ret_why);
    } else if (outcome->why == LQ_WHY_TWO_INSTANCES) {
        explain_conflict(endpoints, &outcome->conflict, ret_why);
    } else if (!lq_error_text_is_success(outcome->result)) {
        explain(cluster->tls, outcome, ret_why);
    }
    if (outcome->result == LOQUET_INDETERMINATE) {
        explain_interruption(endpoints, outcome, ret_why);
    }
}

/* The address that failed last may not be the one that the request was waiting for. */
static void add_timed_out_lookup(const struct lq_endpoints *endpoints,
                                 const struct lq_operation_outcome *outcome, struct loquet_why *why)
{
    if (lacks_address(endpoints, outcome) && has_timed_out(endpoints, outcome->address)) {
        return;
    }
    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        if (has_timed_out(endpoints, i)) {
            add_unresolved(endpoints, i, why);
            return;
        }
    }
}

void lq_server_set_explain(const struct lq_server_set *cluster,
                           const struct lq_operation_outcome *outcome, struct loquet_why *ret_why)
{
    explain_outcome(cluster, outcome, ret_why);
    if (lq_server_set_is_unreached(outcome)) {
        add_timed_out_lookup(&cluster->endpoints, outcome, ret_why);
        lq_endpoints_add_hint(cluster->endpoints.items, cluster->endpoints.n, ret_why->text,
                              sizeof ret_why->text);
    }
    if (outcome->is_continued) {
        lq_error_text_add_continued(ret_why->text, sizeof ret_why->text);
    }
}

/* Explains the failure of an endpoint by the first of its addresses that was dialed. */
static void explain_endpoint(const struct lq_server_set *cluster, size_t endpoint,
                             struct loquet_why *ret_why)
{
    const struct lq_endpoints *endpoints = &cluster->endpoints;

    for (size_t i = 0; i < endpoints->n_addresses; i++) {
        const struct lq_operation_outcome failure = lq_core_first_failure(cluster->core, i);
        if (endpoints->addresses[i].endpoint == endpoint && failure.why != LQ_WHY_NOTHING) {
            explain_outcome(cluster, &failure, ret_why);
            return;
        }
    }
    lq_endpoints_text(endpoints, endpoint, ret_why->endpoint, sizeof ret_why->endpoint);
    (void)snprintf(ret_why->text, sizeof ret_why->text, "%.200s has not been tried yet",
                   ret_why->endpoint);
}

void lq_server_set_explain_unreached(const struct lq_server_set *cluster, char *ret_text,
                                     size_t cap)
{
    (void)snprintf(ret_text, cap, "never connected to a ready server");
    for (size_t i = 0; i < cluster->endpoints.n; i++) {
        size_t len = strlen(ret_text);
        struct loquet_why why;

        explain_endpoint(cluster, i, &why);
        (void)snprintf(ret_text + len, cap - len, "%s %s", i == 0 ? ":" : ";", why.text);
    }
    lq_endpoints_add_hint(cluster->endpoints.items, cluster->endpoints.n, ret_text, cap);
}
