/* Compatibility test for the released feature levels. Nodes of different releases may apply the same
 * log, so all must produce identical outcomes, digests and snapshots. The expected values below came
 * from the lock table of the release that introduced each level, running this exact command
 * sequence. Never update them: a change of behavior needs a new level. */
#include "lq_pool_digest.h"
#include "lq_snapshot.h"
#include "lq_table_runs.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define KEYS        24
#define NODES       3
#define CLAIMS      3    /* per key */
#define ITEMS       6    /* per list */
#define CHECKPOINT  5000 /* commands between comparisons; more from level 4, for its rare cases */
#define CHECKPOINTS 6

struct known {
    uint64_t digest, outcomes, snapshot, snapshot_len;
};

/* The results of release 0.1.0 (commit ed3e671) at each checkpoint. */
static const struct known level_1[CHECKPOINTS] = {
    {UINT64_C(0x0caa714ecf3e8726), UINT64_C(0xe31339746b289afb), UINT64_C(0x7e782c4b7c3002e3),
     1224},
    {UINT64_C(0xf595cc5f49f58a03), UINT64_C(0xb29b80efa25640c6), UINT64_C(0x647003f0548694c4),
     1490},
    {UINT64_C(0x5b55e2dbb4421ffb), UINT64_C(0xd30485c40a7a64d2), UINT64_C(0x0c4953c57613bb79),
     1259},
    {UINT64_C(0x42910b0213efbf76), UINT64_C(0x31fe441564d58898), UINT64_C(0x9ebd497358c62941),
     1363},
    {UINT64_C(0x616c544c54eca91b), UINT64_C(0x541d8375d6b48519), UINT64_C(0x50f6cf183fd95744),
     1252},
    {UINT64_C(0x422bc1763d7bf95b), UINT64_C(0x7c884b2214c35d51), UINT64_C(0xc3aaad6ad2e97a49),
     1293},
};

/* The results of release 0.2.0 (commit 0b10d7c). */
static const struct known level_2[CHECKPOINTS] = {
    {UINT64_C(0x27581500fef23d76), UINT64_C(0xaafa5bd0e312b5ec), UINT64_C(0x13747f6b23f8b629),
     2514},
    {UINT64_C(0x5db3a6dfd2e07085), UINT64_C(0x473b23b49bf7d05d), UINT64_C(0xb49ddd13e586fdbb),
     2202},
    {UINT64_C(0xc2976c1b2331c0a7), UINT64_C(0xddadfcc10010731a), UINT64_C(0x1f84954c109c17ba),
     2348},
    {UINT64_C(0x27bbc598037178e3), UINT64_C(0x0424bc1f3180d1fa), UINT64_C(0xb22cb2f77a6dc89d),
     2394},
    {UINT64_C(0x009aa0dc01f0dc1a), UINT64_C(0xa3ba9b5a509cee11), UINT64_C(0x041e050659972f76),
     2859},
    {UINT64_C(0xfacd0491918d6c09), UINT64_C(0x8ec603345718eec4), UINT64_C(0xf0c84075c9db8367),
     2484},
};

/* The results of release 0.3.0 (commit 6327323). */
static const struct known level_3[CHECKPOINTS] = {
    {UINT64_C(0xab95b888d84e8b27), UINT64_C(0x0dc65249b1fb1242), UINT64_C(0x64169643379ec89a),
     2705},
    {UINT64_C(0xede02939a1671ade), UINT64_C(0x6c66e4397c787273), UINT64_C(0xbc350b8814a7e411),
     2917},
    {UINT64_C(0x70744db67d470ada), UINT64_C(0x584faa0695601145), UINT64_C(0x652c0bf872655766),
     2818},
    {UINT64_C(0x06ab50bf6c3e38ee), UINT64_C(0x5b4a02f0d4e92757), UINT64_C(0xa5b0327ad86ab283),
     2879},
    {UINT64_C(0x31c7d8ae810ef97a), UINT64_C(0x5d970e0966dbbac6), UINT64_C(0x1a47be2aee25c96d),
     1891},
    {UINT64_C(0x038990f145cd2c8e), UINT64_C(0x6b420d4abd9dd4af), UINT64_C(0x657a6bd1fd52a738),
     2914},
};

/* The results of release 0.4.0 (commit 1d6a844a). */
static const struct known level_4[CHECKPOINTS] = {
    {UINT64_C(0x537acec24687f6ae), UINT64_C(0x0d758c6998e42aa8), UINT64_C(0xe63da8d2c8224791),
     5149},
    {UINT64_C(0xec0bfb4b6758cec4), UINT64_C(0x50aabacf9d86792f), UINT64_C(0x9b56a6d9382ae3e7),
     5932},
    {UINT64_C(0xfda69841d5afe3b0), UINT64_C(0x307db063fced8365), UINT64_C(0xe93215c552dc3325),
     5914},
    {UINT64_C(0xce5ec940523a009b), UINT64_C(0xa8b4cdc5cf8dce1c), UINT64_C(0x22b4c18f0b34e758),
     6082},
    {UINT64_C(0xb9aa3b5147960059), UINT64_C(0x4beb2a46e36e468b), UINT64_C(0x02b146fee8419ce4),
     6098},
    {UINT64_C(0x1c0575f17e9eeefe), UINT64_C(0x011d233f6fad81ba), UINT64_C(0x5392ce4da99e6d09),
     5157},
};

/* The results of release 0.5.0 (commit 4debf5b6). */
static const struct known level_5[CHECKPOINTS] = {
    {UINT64_C(0x30ba13055a9ed14c), UINT64_C(0x855773722cfec9ef), UINT64_C(0xbebc929fd5dd935f),
     6385},
    {UINT64_C(0x183f2585ae06aa89), UINT64_C(0xe973227236ff51ca), UINT64_C(0xf6ab8868d39fcd84),
     6486},
    {UINT64_C(0x8e8755f38cfa6936), UINT64_C(0x3aab57c9670a3d41), UINT64_C(0x009803a9fbd6c113),
     7385},
    {UINT64_C(0xba087b935d7d2edb), UINT64_C(0x724297ca9ad1bb73), UINT64_C(0x77acb83de3d14756),
     6791},
    {UINT64_C(0x5fadb7c787390b38), UINT64_C(0xd8fadc283fff4961), UINT64_C(0x6aabcd8ea5f0d58c),
     5973},
    {UINT64_C(0x283863ef0a2aec73), UINT64_C(0x223950d918397345), UINT64_C(0xf548ed000a5c793b),
     7156},
};

/* The results of release 0.12.0. */
static const struct known level_6[CHECKPOINTS] = {
    {UINT64_C(0x801f1c7b7ff7d232), UINT64_C(0xce5a0b1b1d8fd764), UINT64_C(0xda057f2e21bbba7f),
     6134},
    {UINT64_C(0x28bfae97d0bdff8d), UINT64_C(0x3ba8b6bc3206f66c), UINT64_C(0xfcad3432549534b0),
     7024},
    {UINT64_C(0x289760970da609aa), UINT64_C(0x1366b86ebc2efaa2), UINT64_C(0xc8f3d3ac71d553bc),
     6719},
    {UINT64_C(0x7b9face0dde8ca95), UINT64_C(0xea92db4e38cfed53), UINT64_C(0x828cb338a8104e76),
     5837},
    {UINT64_C(0x10a68a772e8b8c2e), UINT64_C(0xb1999a8b4670aa9a), UINT64_C(0x94db7c05439387f2),
     7407},
    {UINT64_C(0x6e611f7340adf2b0), UINT64_C(0x2666ed047c1fc20a), UINT64_C(0x41e496f77cfd624a),
     5332},
};

/* The results of release 0.14.0 (commit 6fcdd7db). */
static const struct known level_7[CHECKPOINTS] = {
    {UINT64_C(0x9c742c9c2ab18e45), UINT64_C(0xb27f633f0d5c1ef2), UINT64_C(0x7822edd84f40f106),
     5846},
    {UINT64_C(0x74ad51410be26586), UINT64_C(0xa30aa1e5a58066a0), UINT64_C(0xcf176c60fa8dbddb),
     6572},
    {UINT64_C(0xf5dfa3055de3491f), UINT64_C(0x30d0df32132ac235), UINT64_C(0x854eeecddb40ec08),
     7999},
    {UINT64_C(0x16f62a55db5a562a), UINT64_C(0xbf7df8534770fef4), UINT64_C(0xeb785f20c1f1eca4),
     7406},
    {UINT64_C(0x7ed0caec108297b7), UINT64_C(0x7ea6f7338b81c488), UINT64_C(0x2fe13df088469c4b),
     6817},
    {UINT64_C(0xd5c445119e2dc3d2), UINT64_C(0xf21c2123a653df42), UINT64_C(0x115d86575d9f2ebd),
     7829},
};

/* Generator of the command sequence, which must depend on nothing outside this file. */
struct history {
    struct lq_table *table;
    struct lq_outcomes outcomes;
    struct lq_stamp stamp;
    uint64_t random, incarnation[NODES + 1], seq[NODES + 1];
    uint64_t seen; /* hash of all outcomes so far */
    struct lq_claim claims[KEYS][CLAIMS];
    unsigned verdicts; /* a bit for each that has occurred */
    uint8_t level;
};

static uint64_t draw(struct history *history, uint64_t below)
{
    history->random = history->random * UINT64_C(6364136223846793005) + 1442695040888963407;
    return (history->random >> 33) % below;
}

/* Mixes one integer into an FNV-1a hash. */
static void mix(uint64_t *hash, uint64_t number)
{
    for (int i = 0; i < 8; i++) {
        *hash = (*hash ^ (uint8_t)(number >> (8 * i))) * UINT64_C(0x100000001b3);
    }
}

static void apply(struct history *history, const struct lq_command *command)
{
    history->outcomes.count = 0;
    lq_table_apply(history->table, command, &history->stamp, &history->outcomes);
    for (size_t i = 0; i < history->outcomes.count; i++) {
        const struct lq_outcome *outcome = &history->outcomes.items[i];
        mix(&history->seen, outcome->kind);
        mix(&history->seen, outcome->lease_ms);
        mix(&history->seen, outcome->origin.node);
        mix(&history->seen, outcome->origin.incarnation);
        mix(&history->seen, outcome->seq);
        mix(&history->seen, outcome->token);
        mix(&history->seen, outcome->stamp_ms);
        if (history->level >= 4) { /* some states of a claim are too brief for a checkpoint */
            struct lq_origin_state origin = {0};
            (void)lq_table_origin(history->table, outcome->origin.node, &origin);
            mix(&history->seen, origin.n_claimed); /* decides when a leader closes the origin */
            mix(&history->seen, outcome->slot);
            mix(&history->seen, lq_table_digest(history->table));
        }
        if (outcome->kind == LQ_OUTCOME_RUN) {
            mix(&history->seen, outcome->cause);
            history->verdicts |= 1U << outcome->cause;
        }
    }
}

static void open_or_close(struct history *history, uint32_t node)
{
    struct lq_command command = {.type = LQ_COMMAND_ORIGIN_CLOSE, .origin.node = node};
    if (draw(history, 4) > 0) {
        command.type = LQ_COMMAND_ORIGIN_OPEN;
        /* Reopening an incarnation makes the table skip its commands, which keeps queues short. */
        history->incarnation[node] += history->level >= 4 ? 1 : draw(history, 3);
        history->seq[node] = 0;
    }
    command.origin.incarnation = history->incarnation[node];
    apply(history, &command);
}

/* Expires all overdue leases on locks that have waiters. One time in five, it instead applies
 * `command` as an EXPIRE, whether or not that lease is overdue. */
static void expire(struct history *history, struct lq_command command)
{
    struct lq_command due;
    uint8_t key[16];
    if (draw(history, 5) == 0) {
        command.type = LQ_COMMAND_EXPIRE;
        apply(history, &command);
        return;
    }
    while (lq_table_due(history->table, LQ_LEASES_CONTENDED, history->stamp.time_ms, &due)) {
        memcpy(key, due.key, due.key_len);
        due.key = key;
        apply(history, &due);
    }
}

/* Uses the features of levels 2 and 3 in a level 1 request. */
static void modernize(struct history *history, struct lq_command *command)
{
    static const char *const names[] = {"", "web-1", "web-1 deploy", "web-2", "cron"};
    static const uint16_t limits[] = {1, 1, 2, 3, 20, 65535};
    static const uint8_t value[] = "web-1:8080";
    bool is_level_3 = history->level >= 3;
    if (command->type == LQ_COMMAND_CANCEL) {
        return;
    }
    command->name = (const uint8_t *)names[draw(history, sizeof names / sizeof *names)];
    command->name_len = (uint8_t)strlen((const char *)command->name);
    if (command->lease_ms > 0) {
        command->lease_ms += (uint32_t)draw(history, 1000);
    }
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->limit = limits[draw(history, sizeof limits / sizeof *limits)];
    }
    if (command->type == LQ_COMMAND_RENEW && draw(history, 3) == 0) {
        command->lease_ms = 0;
    }
    if (command->type == LQ_COMMAND_FORCE_RELEASE && draw(history, 2) == 0) {
        command->token = lq_table_counts(history->table).last_token - draw(history, KEYS);
    }
    if (is_level_3 && command->type == LQ_COMMAND_ACQUIRE) {
        command->value = value;
        command->value_len = (uint16_t)draw(history, sizeof value);
    }
    if (is_level_3 && command->type == LQ_COMMAND_RENEW && draw(history, 2) == 0) {
        command->type = LQ_COMMAND_EXTEND_ONLY;
    }
}

/* Returns the first attempt of a new claim, or a late, repeated or further one of a recent claim. */
static struct lq_claim draw_claim(struct history *history, size_t key)
{
    struct lq_claim *claim = &history->claims[key][draw(history, CLAIMS)];
    if (claim->attempt == 0 || draw(history, 4) == 0) {
        for (size_t i = 0; i < LQ_CLAIM_ID_LEN; i++) {
            claim->id[i] = (uint8_t)draw(history, 256);
        }
        claim->attempt = 1;
    } else if (claim->attempt > 1 && draw(history, 6) == 0) {
        claim->attempt--;
    } else if (draw(history, 6) > 0) {
        claim->attempt++;
    }
    return *claim;
}

/* Uses the features of level 4 in a level 3 request. Every other key mostly serves as a pool. */
static void use_claims(struct history *history, struct lq_command *command, size_t key)
{
    struct lq_holder holder;
    if (command->type == LQ_COMMAND_CANCEL) {
        command->type = draw(history, 2) == 0 ? LQ_COMMAND_SUSPEND : LQ_COMMAND_CANCEL;
    } else if (command->type == LQ_COMMAND_ACQUIRE) {
        if (draw(history, 5) > 0) {
            command->claim = draw_claim(history, key);
            command->pool = draw(history, 10) > 0 ? key % 2 * UINT64_C(0x0123456789abcdef) : 2;
        }
    } else if (command->type == LQ_COMMAND_RELEASE && draw(history, 2) == 0) {
        command->type = LQ_COMMAND_ABANDON;
        command->token = 0;
        command->claim = draw_claim(history, key);
    } else if (command->type != LQ_COMMAND_FORCE_RELEASE &&
               lq_table_holder(history->table, command->key, command->key_len, draw(history, 2),
                               &holder)) {
        command->token = holder.token; /* a random token would seldom reach a claim's grant */
        if (command->type != LQ_COMMAND_RELEASE && draw(history, 3) == 0) {
            command->type = LQ_COMMAND_CONFIRM;
        }
    }
}

/* The items of pools, two bytes each. The first stands for pools that are only a size, and the other
 * two agree up to a size of 3. */
static const char *const lists[] = {"0\n1\n2\n3\n4\n5\n", "a\nb\nc\nd\ne\nf\n",
                                    "a\nb\nc\nx\ny\nz\n"};

/* Returns one of `lists`, mostly the same for a key. */
static const char *draw_list(struct history *history, size_t key)
{
    return lists[draw(history, 8) > 0 ? key % 3 : draw(history, 3)];
}

/* Makes a prefix of `list` the command's pool. The protocol fixes its digest. */
static void set_pool(struct history *history, struct lq_command *command, const char *list)
{
    command->limit = (uint16_t)(1 + draw(history, ITEMS));
    if (list == lists[0]) {
        command->pool = lq_pool_size_digest(command->limit);
        return;
    }
    command->pool = lq_pool_list_digest((const uint8_t *)list, strlen(list), command->limit);
    if (draw(history, 3) > 0) {
        command->list = (const uint8_t *)list;
        command->list_len = (uint16_t)(2 * command->limit);
    }
}

/* Uses the features of level 5 in a level 4 acquire with a pool. */
static void use_lists(struct history *history, struct lq_command *command, size_t key)
{
    const char *list = draw_list(history, key);
    set_pool(history, command, list);
    command->has_list = command->list_len > 0 || (list != lists[0] && draw(history, 2) == 0);
    if (command->limit > 1 && draw(history, 3) == 0) {
        command->count = (uint8_t)(2 + draw(history, command->limit - 1U));
    }
    ck_assert(lq_command_is_valid_pool_acquire(command));
}

/* Lifts more often than it reserves, so that most keys and items remain available. */
static void change_reservation(struct history *history, struct lq_command command, uint32_t node,
                               size_t key)
{
    const char *list = draw_list(history, key);
    size_t slot = draw(history, ITEMS);
    bool is_item = key % 2 == 1 && draw(history, 6) > 0;
    command.type = draw(history, is_item ? 4 : 10) == 0 ? LQ_COMMAND_RESERVE : LQ_COMMAND_UNRESERVE;
    command.origin = (struct lq_origin_id){.node = node, .incarnation = history->incarnation[node]};
    command.seq = ++history->seq[node];
    command.token = 0;
    command.name = (const uint8_t *)"ops";
    command.name_len = draw(history, 2) == 0 ? 3 : 0;
    if (command.type == LQ_COMMAND_RESERVE) {
        command.reason = (const uint8_t *)"fan broken";
        command.reason_len = draw(history, 2) == 0 ? 3 : 10;
        command.wall_ms = UINT64_C(1700000000000) + history->stamp.time_ms;
        if (is_item && draw(history, 2) == 0) {
            set_pool(history, &command, list);
            slot %= command.limit;
            command.index = (uint16_t)slot;
        }
    }
    if (is_item) {
        command.value = (const uint8_t *)&list[2 * slot];
        command.value_len = 1;
    }
    ck_assert(lq_command_is_valid_reservation(&command));
    apply(history, &command);
}

/* Sends a step, mostly with the token that it needs. A window lasts ten minutes, and some clocks are
 * ten minutes wrong. */
static void change_run(struct history *history, struct lq_command command, uint32_t node)
{
    static const uint8_t kinds[] = {LQ_STEP_BEGIN,     LQ_STEP_BEGIN,     LQ_STEP_BEGIN,
                                    LQ_STEP_TAKE_OVER, LQ_STEP_TAKE_OVER, LQ_STEP_FINISH,
                                    LQ_STEP_FINISH,    LQ_STEP_FORGET};
    const struct lq_run_record *record = lq_table_run(history->table, command.key, command.key_len);
    struct lq_run_step run = {.kind = kinds[draw(history, sizeof kinds)]};
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];
    struct lq_holder holder;
    command.type = LQ_COMMAND_RUN;
    command.origin = (struct lq_origin_id){.node = node, .incarnation = history->incarnation[node]};
    command.seq = ++history->seq[node];
    command.limit = (uint16_t)(5 + draw(history, 3));
    command.wall_ms = UINT64_C(1700000000000) + history->stamp.time_ms;
    command.wall_ms += draw(history, 20) == 0 ? 600000 : 0;
    if (run.kind != LQ_STEP_FORGET) {
        run.launched_ms = command.wall_ms;
        run.launched_ms += draw(history, 5) > 0 ? 0 : draw(history, 1200000) - 600000;
        run.from_ms = run.launched_ms - run.launched_ms % 600000;
        run.to_ms = run.from_ms + 600000;
    }
    if (run.kind == LQ_STEP_FINISH) {
        run.status = (uint8_t)draw(history, 3);
        command.token = record != NULL && draw(history, 5) > 0 ? record->token : command.token;
    } else if (lq_table_holder(history->table, command.key, command.key_len, 0, &holder)) {
        command.token = holder.token;
    }
    lq_run_step_encode(&run, bytes);
    command.value = bytes;
    command.value_len = LQ_RUN_SHORT_STEP_BYTES;
    apply(history, &command);
    if (draw(history, 500) == 0) { /* 20 days pass, so that records become old enough to replace */
        history->stamp.time_ms += 1728000000;
    }
}

static void change_revocation(struct history *history)
{
    struct lq_revocation_change change = {.action = LQ_REVOCATION_ADD};
    struct lq_revocation *revocation = &change.revocation;
    *revocation = (struct lq_revocation){.at_ms = history->stamp.time_ms, .by = "ops"};
    (void)snprintf(revocation->subject, sizeof revocation->subject, "web-%u",
                   (unsigned)draw(history, 12));
    memcpy(revocation->reason, "stolen", draw(history, sizeof "stolen"));
    revocation->covers_peers = draw(history, 2) == 0;
    if (draw(history, 3) == 0) {
        change.action = LQ_REVOCATION_LIFT;
    }
    lq_table_change_revocation(history->table, &change);
}

/* Follows an attempt with links for the next keys that seldom serve as pools. */
static void send_links(struct history *history, struct lq_command command, size_t key)
{
    char keys[2][16];
    command.wait_ms = 0;
    for (size_t i = 0, count = draw(history, 4); i < count; i++) {
        command.list = command.key;
        command.list_len = command.key_len;
        key = (key + 2) % KEYS;
        command.key_len = (uint16_t)snprintf(keys[i % 2], sizeof *keys, "key %zu", key);
        command.key = (const uint8_t *)keys[i % 2];
        command.seq = ++history->seq[command.origin.node];
        apply(history, &command);
    }
}

static void request(struct history *history, struct lq_command command, uint32_t node, size_t key)
{
    static const uint8_t types[] = {
        LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE, LQ_COMMAND_ACQUIRE,
        LQ_COMMAND_RELEASE, LQ_COMMAND_RENEW,   LQ_COMMAND_CANCEL,
        LQ_COMMAND_RELEASE, LQ_COMMAND_ACQUIRE, LQ_COMMAND_FORCE_RELEASE};
    command.type = types[draw(history, sizeof types)];
    command.origin = (struct lq_origin_id){.node = node, .incarnation = history->incarnation[node]};
    command.seq = ++history->seq[node];
    if (command.type == LQ_COMMAND_ACQUIRE) {
        command.limit = 1;
        command.wait_ms = 1000 * (uint32_t)draw(history, 3);
        command.owner = draw(history, 1000);
    }
    if (command.type == LQ_COMMAND_ACQUIRE || command.type == LQ_COMMAND_RENEW) {
        command.lease_ms = 1000 * (uint32_t)(1 + draw(history, 255));
    }
    if (command.type == LQ_COMMAND_ACQUIRE || command.type == LQ_COMMAND_FORCE_RELEASE) {
        command.token = 0;
    }
    if (command.type == LQ_COMMAND_CANCEL) {
        command.target = command.seq - draw(history, 40);
        command.key_len = 0;
    }
    if (history->level >= 2) {
        modernize(history, &command);
    }
    if (history->level >= 4) {
        use_claims(history, &command, key);
    }
    if (history->level >= 5 && command.pool != 0) {
        use_lists(history, &command, key);
    }
    apply(history, &command);
    if (history->level >= 7 && command.type == LQ_COMMAND_ACQUIRE && command.pool == 0 &&
        lq_claim_is_set(&command.claim)) {
        send_links(history, command, key);
    }
}

/* Varies the limits that levels 2 and 3 have added, as a change of the leader may. */
static void change_limits(struct history *history)
{
    history->stamp.limits.lease_ms = draw(history, 2) == 0 ? 100000 : 300000;
    if (history->level >= 3) {
        history->stamp.limits.lock_quota.limit =
            (history->level >= 4 ? 15 : 5) * (uint32_t)draw(history, 3);
    }
}

static void step(struct history *history)
{
    char key[16];
    /* Claims matter most on contended keys. */
    size_t number = draw(history, history->level >= 4 && draw(history, 2) == 0 ? 4 : KEYS);
    int len = snprintf(key, sizeof key, "key %zu", number);
    uint64_t last = lq_table_counts(history->table).last_token, what = draw(history, 100);
    uint32_t node = (uint32_t)(1 + draw(history, NODES));
    struct lq_command command = {.key = (const uint8_t *)key, .key_len = (uint16_t)len};
    command.token = last - draw(history, last < KEYS ? last + 1 : KEYS);
    history->stamp.time_ms += draw(history, 1500);
    if (what < 2) {
        open_or_close(history, node);
    } else if (what < 12) {
        expire(history, command);
    } else if (history->level >= 2 && what < 13) {
        change_limits(history);
    } else if (history->level >= 2 && what < 16) {
        command.type = LQ_COMMAND_ADMIT;
        apply(history, &command);
    } else if (history->level >= 4 && what < 17) {
        change_revocation(history);
    } else if (history->level >= 5 && what < 25) {
        change_reservation(history, command, node, number);
    } else if (history->level >= 6 && what < 50) {
        change_run(history, command, node);
    } else {
        request(history, command, node, number);
    }
}

static struct known checkpoint_of(struct history *history)
{
    struct known is = {.digest = lq_table_digest(history->table),
                       .outcomes = history->seen,
                       .snapshot = UINT64_C(0xcbf29ce484222325)};
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(history->table, &bytes);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    for (size_t i = 0; i < bytes.len; i++) {
        mix(&is.snapshot, bytes.bytes[i]);
    }
    is.snapshot_len = bytes.len;
    lq_buffer_done(&bytes);
    return is;
}

static void begin(struct history *history, uint8_t level)
{
    static const uint8_t secret[16] = {1};
    *history = (struct history){.table = lq_table_new(secret, 1), .random = 1, .seen = 1};
    history->stamp = (struct lq_stamp){
        .time_ms = 1000,
        .limits = {.keys = 20, .waiters_per_key = 6, .waiters = 60, .state_bytes = 20000}};
    lq_outcomes_init(&history->outcomes);
    history->level = level;
    if (level >= 2) {
        lq_table_raise_level(history->table,
                             &(struct lq_level_entry){
                                 .level = level, .token = 1000, .instance = level >= 3 ? 7 : 0});
        change_limits(history);
    }
}

LQ_FIXTURE(.timeout_s = 60);

LQ_LOOP_TEST(matches_the_release, 1, 8)
{
    static const struct known *const releases[] = {NULL,    level_1, level_2, level_3,
                                                   level_4, level_5, level_6, level_7};
    const struct known *known = releases[_i];
    struct history history;
    begin(&history, (uint8_t)_i);
    for (size_t at = 0; at < CHECKPOINTS; at++) {
        struct known is;
        for (int i = 0; i < (_i >= 4 ? 5 : 1) * CHECKPOINT; i++) {
            step(&history);
            if (_i >= 4 && i % 500 == 0) { /* few snapshots have a waiter with a pool */
                mix(&history.seen, checkpoint_of(&history).snapshot);
            }
        }
        is = checkpoint_of(&history);
        ck_assert_uint_eq(is.outcomes, known[at].outcomes);
        ck_assert_uint_eq(is.digest, known[at].digest);
        ck_assert_uint_eq(is.snapshot_len, known[at].snapshot_len);
        ck_assert_uint_eq(is.snapshot, known[at].snapshot);
    }
    ck_assert_uint_eq(history.verdicts, _i >= 6 ? 0xFF : 0);
    lq_outcomes_done(&history.outcomes);
    lq_table_free(history.table);
}
