/* Tests input decoding. The result must not depend on how the bytes are split. A malformed frame
 * gets its error code after the responses to earlier requests, and nothing after it is executed. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_frame_notation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct lq_rig *rig;
static struct lq_rig_client *a, *b;

static void setup(void)
{
    rig = lq_rig_new(NULL);
    a = lq_rig_connect(rig);
    b = lq_rig_connect(rig);
}

static void teardown(void)
{
    lq_rig_free(rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 120);

/* ---- Split input. */

/* Returns a stream of requests, followed by the bytes `end`. The stream has all basic opcodes, keys
 * of several lengths, and requests whose result depends on their order. Some owners, tokens and
 * leases contain the byte 10, a newline. The last acquire has to wait. */
static struct lq_rig_bytes conversation(const char *end, size_t end_len)
{
    struct lq_rig_bytes bytes = {0};
    char words[2 * LQ_KEY_MAX];
    char key[LQ_KEY_MAX + 1];
    memset(key, 'k', sizeof key);
    (void)snprintf(words, sizeof words, "A 0 5 3 %.*s", LQ_KEY_MAX, key);
    lq_rig_encode(&bytes, "A 10 10 723401728380766730 k; P 723401728380766730; R 1 k; K 10 1 k");
    lq_rig_encode(&bytes, words);
    lq_rig_encode(&bytes, "A 9 5 1 j; A 9 5 2 j; C 2 j; C 2 j; K 10 3 j; R 723401728380766730 j");
    lq_rig_encode(&bytes, "A 0 5 9 j; R 3 j; A 0 9 10 j; P 10; A 10 10 10 j");
    lq_rig_append(&bytes, end, end_len);
    return bytes;
}

static const char *const ends[] = {"", "A", "?", "A\x0A\x0A", "R\n\n\n\n\n\n\n\n\n", "P 1234567x"};
#define N_ENDS (sizeof ends / sizeof *ends)

/* Sends `bytes` to a new server in pieces and returns the responses as text. A piece ends after
 * byte i if cut[i] is nonzero. If `iterates_between_pieces` is true, the server runs an event loop
 * iteration after each piece. Otherwise it gets all pieces before it executes any request. */
static char *answers_to(const struct lq_rig_bytes *bytes, const uint8_t *cut,
                        bool iterates_between_pieces)
{
    struct lq_rig *fresh = lq_rig_new(NULL);
    struct lq_rig_client *client = lq_rig_connect(fresh);
    char *answers;
    size_t from = 0;
    for (size_t at = 0; at < bytes->len; at++) {
        if (cut[at] != 0 || at + 1 == bytes->len) {
            lq_session_input(client->session, bytes->at + from, at + 1 - from);
            from = at + 1;
            if (iterates_between_pieces) {
                lq_rig_iterate(fresh);
            }
        }
        if (client->session == NULL) {
            break;
        }
    }
    lq_rig_send_eof(client);
    lq_rig_run_until_idle(fresh);
    answers = strdup(lq_rig_recv_text(client));
    lq_rig_free(fresh);
    return answers;
}

static int by_text(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

/* Sorts the responses, so that they can be compared regardless of timing. Frees `answers`. */
static char *sorted(char *answers)
{
    char *parts[64], *rest = answers, *text = calloc(1, strlen(answers) + 3), *end = text;
    size_t n = 0;
    for (char *part; n < 64 && (part = strsep(&rest, ";")) != NULL; n++) {
        parts[n] = part + strspn(part, " ");
    }
    qsort(parts, n, sizeof *parts, by_text);
    for (size_t i = 0; i < n; i++) {
        end = stpcpy(stpcpy(end, parts[i]), i + 1 < n ? ";" : "");
    }
    free(answers);
    return text;
}

/* If the server gets all pieces before it executes any request, the responses and their order do
 * not depend on the split. */
LQ_LOOP_TEST(split_input_gives_identical_responses, 0, N_ENDS)
{
    const char *end = ends[_i];
    struct lq_rig_bytes bytes = conversation(end, strlen(end));
    uint8_t *cut = calloc(1, bytes.len);
    char *whole = answers_to(&bytes, cut, false);
    ck_assert_uint_gt(strlen(whole), 100);
    for (size_t at = 0; at < bytes.len; at++) {
        char *answers;
        cut[at] = 1;
        answers = answers_to(&bytes, cut, false);
        ck_assert_str_eq(answers, whole);
        free(answers);
        cut[at] = 0;
    }
    free(whole);
    free(cut);
    free(bytes.at);
}

/* If the server executes requests between the pieces, the responses are the same but their order
 * may differ. */
LQ_LOOP_TEST(execution_between_reads_only_reorders_responses, 0, N_ENDS)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    const char *end = ends[_i];
    struct lq_rig_bytes bytes = conversation(end, strlen(end));
    uint8_t *cut = calloc(1, bytes.len);
    char *whole = sorted(answers_to(&bytes, cut, true));
    for (int round = 0; round < 60; round++) {
        uint64_t pieces = 1 + lq_rand_below(&rand, 40);
        char *answers;
        /* the first repetition sends one byte at a time */
        for (size_t at = 0; at < bytes.len; at++) {
            cut[at] = round == 0 || lq_rand_below(&rand, bytes.len) < pieces;
        }
        answers = sorted(answers_to(&bytes, cut, true));
        ck_assert_str_eq(answers, whole);
        free(answers);
    }
    free(whole);
    free(cut);
    free(bytes.at);
}

/* A partial frame can wait indefinitely without affecting other clients, and executes once it is
 * complete. */
LQ_TEST(partial_frame_executes_once_complete)
{
    lq_rig_send(a, "A\0\x05\0\0\0\0\0\0\0\x07ke", 13);
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "A 0 5 1 other");
    lq_rig_advance(rig, 1000000);
    LQ_RECEIVES(a, "");
    LQ_RECEIVES(b, "A 1 1 other");
    ck_assert(lq_session_wants_input(a->session));
    lq_rig_send(a, "y\n", 2);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 2 7 key");
}

/* ---- Malformed frames. */

/* A malformed frame and the expected ERROR response. */
struct fault {
    const char *bytes;
    size_t len;
    const char *answer;
};

#define FAULT(literal, code)                                                                       \
    {                                                                                              \
        literal, sizeof(literal) - 1, code                                                         \
    }
#define NUMBER "\0\0\0\0\0\0\0\x01"

static const struct fault faults[] = {
    FAULT("?", "E 1"),
    FAULT("\n", "E 1"),
    FAULT("\0", "E 1"),
    FAULT("\xFF", "E 1"),
    FAULT("a", "E 1"),
    FAULT("T", "E 1"),
    FAULT("B", "E 1"),
    FAULT("N", "E 1"),
    FAULT("E", "E 1"),
    FAULT("A\x01\x01" NUMBER "\n", "E 2"),
    FAULT("R" NUMBER "\n", "E 2"),
    FAULT("K\x01" NUMBER "\n", "E 2"),
    FAULT("C" NUMBER "\n", "E 2"),
    FAULT("P" NUMBER "x", "E 3"),
    FAULT("R" NUMBER "\xFF\n", "E 4"),
    FAULT("A\x01\x01" NUMBER "\xC3\n", "E 4"),
    FAULT("K\x01" NUMBER "\xED\xA0\x80\n", "E 4"),
    FAULT("C" NUMBER "a\xC0\x80\n", "E 4"),
    FAULT("A\x01\0", "E 5"),
    FAULT("K\0", "E 5"),
};
#define N_FAULTS (sizeof faults / sizeof *faults)

/* Sends each malformed frame whole, and then byte by byte. Earlier requests get their responses,
 * then ERROR is sent and the connection closes. Later requests are ignored. */
LQ_LOOP_TEST(bad_frame_gets_its_error_code, 0, N_FAULTS)
{
    const struct fault *fault = &faults[_i];
    struct lq_rig_client *clients[] = {a, b};
    for (int i = 0; i < 2; i++) {
        struct lq_rig_client *client = clients[i];
        lq_rig_send_text(client, "A 0 255 7 k%d", i);
        for (size_t at = 0; at < fault->len; at++) {
            lq_rig_send(client, fault->bytes + at, 1);
            if (i == 1) {
                lq_rig_iterate(rig);
            }
        }
        lq_rig_send_text(client, "R %d k%d; A 0 5 8 never", i + 1, i);
        lq_rig_run_until_idle(rig);
        ck_assert_str_eq(lq_rig_recv_text(client) + strlen("A 1 7 k0; "), fault->answer);
        ck_assert_int_eq(client->end, LQ_RIG_CLOSED);
    }
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 2);
    ck_assert_uint_eq(lq_hub_counters(rig->hub).errors, 2);
}

/* A key is rejected as soon as 1025 bytes have arrived without a newline; 1024 are accepted. */
LQ_TEST(a_key_is_too_long_at_1025)
{
    char key[LQ_KEY_MAX + 1];
    memset(key, 'k', sizeof key);
    lq_rig_send(a, "R" NUMBER, 9);
    lq_rig_send(a, key, LQ_KEY_MAX);
    lq_rig_send(b, "R" NUMBER, 9);
    lq_rig_send(b, key, LQ_KEY_MAX);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "");
    lq_rig_send(a, "k", 1);
    lq_rig_send(b, "\n", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "E 3");
    ck_assert_uint_eq(lq_rig_recv_count(b, LQ_OP_NOT_HELD), 1);
}

/* An ERROR frame carries a human-readable message. */
LQ_TEST(an_error_has_a_text)
{
    struct lq_frame answer;
    lq_rig_send(a, "?", 1);
    lq_rig_run_until_idle(rig);
    ck_assert(lq_rig_next(a, &answer));
    ck_assert_uint_eq(answer.code, LQ_WIRE_UNKNOWN_OP);
    ck_assert_uint_gt(answer.key_len, 10);
}

/* An acquire that the client canceled before the malformed frame gets TIMEOUT. An acquire that is
 * canceled because of the malformed frame gets no response. */
LQ_TEST(a_cancel_before_a_bad_frame_is_answered)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 5 2 k; A 9 5 3 k; C 2 k");
    lq_rig_send(a, "?", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; T 2 k; E 1");
}

/* A grant caused by a request before the malformed frame is delivered, even to a waiter on the same
 * connection. */
LQ_TEST(a_grant_before_a_bad_frame_is_answered)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 5 2 k; A 9 5 3 k; R 1 k");
    lq_rig_send(a, "?", 1);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; R 1 k; A 2 2 k; E 1");
    ck_assert_uint_eq(lq_rig_holder(rig, "k", 1), 2);
}

/* The session stops reading after a malformed frame. */
LQ_TEST(input_after_a_bad_frame_is_ignored)
{
    lq_rig_set_window(a, 0);
    lq_rig_send(a, "?", 1);
    lq_rig_run_until_idle(rig);
    ck_assert(!lq_session_wants_input(a->session));
    lq_session_input(a->session, (const uint8_t *)"P" NUMBER "\n", 10);
    lq_rig_run_until_idle(rig);
    lq_rig_set_window(a, LQ_RIG_OPEN_WINDOW);
    LQ_RECEIVES(a, "E 1");
}
