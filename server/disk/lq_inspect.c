/* Describes the contents of a data directory as JSON or text. */
#include "lq_inspect.h"

#include "lq_check.h"
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_json.h"
#include "lq_offline_commands.h"
#include "lq_offline_commands_impl.h"
#include "lq_random.h"

#include <inttypes.h>
#include <string.h>

#define MAYBE_RUNNING                                                                              \
    " (if a node is running on this directory, files may change during inspection: try again)"

enum status {
    STATUS_GOOD = 0,
    STATUS_UNREADABLE = 1,
    STATUS_DAMAGED = 2,
};

struct inspection {
    struct lq_datadir dir;
    struct lq_datadir_files files;
    struct lq_recovery *recovery;
    enum lq_recovery_verdict verdict;
    json_t *object;
    enum status status;
};

/* ---- Helpers that add JSON values. */

/* Jansson integers are signed, so the value is clamped. Only a corrupt file has numbers that large.
 */
static void put_number(json_t *object, const char *key, uint64_t value)
{
    lq_json_set(object, key, json_integer(value > INT64_MAX ? INT64_MAX : (json_int_t)value));
}

static json_t *add(json_t *object, const char *key)
{
    json_t *array = json_object_get(object, key), *member = json_object();
    if (array == NULL) {
        array = json_array();
        lq_json_set(object, key, array);
    }
    LQ_CHECK(member != NULL && json_array_append_new(array, member) == 0);
    return member;
}

/* ---- Recovered state. */

static const char *const verdicts[] = {
    [LQ_RECOVERY_BLANK] = "blank",     [LQ_RECOVERY_GOOD] = "good",     [LQ_RECOVERY_TORN] = "torn",
    [LQ_RECOVERY_CORRUPT] = "corrupt", [LQ_RECOVERY_TOO_NEW] = "later",
};

static void put_identity(struct inspection *inspection)
{
    char cluster[17];
    lq_json_set_text(inspection->object, "directory", inspection->dir.path);
    put_number(inspection->object, "layout", LQ_DATADIR_VERSION);
    if (inspection->dir.has_identity) {
        (void)snprintf(cluster, sizeof cluster, "%016" PRIx64, inspection->dir.cluster);
        lq_json_set_text(inspection->object, "cluster", cluster);
        put_number(inspection->object, "node", inspection->dir.node);
    }
}

static void put_verdict(struct inspection *inspection)
{
    char text[LQ_DATADIR_TEXT + sizeof MAYBE_RUNNING] = "";
    lq_json_set_text(inspection->object, "verdict", verdicts[inspection->verdict]);
    if (lq_recovery_is_refused(inspection->verdict)) {
        inspection->status = STATUS_DAMAGED;
    }
    if (inspection->dir.text[0] != '\0') {
        (void)snprintf(text, sizeof text, "%s" MAYBE_RUNNING, inspection->dir.text);
    }
    lq_json_set_text(inspection->object, "text", text);
}

static void put_summary(struct inspection *inspection)
{
    struct lq_recovery_summary summary = lq_recovery_summary(inspection->recovery);
    put_number(inspection->object, "term", summary.term);
    put_number(inspection->object, "vote", summary.vote);
    put_number(inspection->object, "boot", summary.boot);
    put_number(inspection->object, "first_index", summary.first_index);
    put_number(inspection->object, "last_index", summary.last_index);
    put_number(inspection->object, "last_term", summary.last_term);
}

/* A damaged disk may have the newest data, so the operator must be able to compare it too. */
static void put_salvage(struct inspection *inspection, const char *path)
{
    struct lq_recovery_summary summary;
    if (lq_offline_salvage_summary(path, &summary)) {
        put_number(inspection->object, "salvage_index", summary.last_index);
        put_number(inspection->object, "salvage_term", summary.last_term);
    }
}

static void put_members(struct inspection *inspection, const struct lq_members *members)
{
    static const char *const roles[] = {
        [LQ_ROLE_STANDBY] = "standby", [LQ_ROLE_VOTER] = "voter", [LQ_ROLE_SPARE] = "spare"};
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        json_t *item = add(inspection->object, "members");
        put_number(item, "node", member->node);
        lq_json_set_text(item, "address", member->address);
        lq_json_set_text(item, "role", roles[member->role]);
    }
}

/* Replays the log and adds the resulting members and table state. */
static void put_state(struct inspection *inspection)
{
    struct lq_members members;
    struct lq_table_counts counts;
    if (!lq_recovery_replay(inspection->recovery, &members, &counts)) {
        lq_json_set_text(inspection->object, "state", lq_recovery_text(inspection->recovery));
        inspection->status = STATUS_DAMAGED;
        return;
    }
    put_members(inspection, &members);
    put_number(inspection->object, "level", lq_recovery_level(inspection->recovery));
    put_number(inspection->object, "held_keys", counts.keys);
    put_number(inspection->object, "waiters", counts.waiters);
    put_number(inspection->object, "last_token", counts.last_token);
    put_number(inspection->object, "table_ms", counts.time_ms);
}

/* ---- Files. */

static const char *snapshot_state(struct inspection *inspection, const struct lq_datadir_file *file,
                                  struct lq_buffer *bytes)
{
    struct lq_buffer state = {0};
    struct lq_snapfile_head head;
    enum lq_snapfile_fault fault;
    uint64_t check;
    if (!lq_datadir_read(&inspection->dir, file->name, LQ_DATADIR_SNAPSHOT_MAX,
                         LQ_DATADIR_READ_ONLY, bytes)) {
        return "the file cannot be read";
    }
    fault = lq_snapfile_read(bytes->bytes, bytes->len, UINT64_MAX, &head, &state, &check);
    lq_buffer_done(&state);
    if (fault != LQ_SNAPFILE_OK) {
        return lq_snapfile_fault_text(fault);
    }
    if (head.index != file->number || head.term != file->term) {
        return "the contents do not match the file name";
    }
    return inspection->dir.has_identity && head.cluster != inspection->dir.cluster
               ? "the snapshot belongs to another cluster"
               : "good";
}

static void put_snapshot(struct inspection *inspection, const struct lq_datadir_file *file,
                         struct lq_buffer *bytes)
{
    json_t *item = add(inspection->object, "snapshots");
    const char *state = snapshot_state(inspection, file, bytes);
    put_number(item, "index", file->number);
    put_number(item, "term", file->term);
    put_number(item, "bytes", file->bytes);
    lq_json_set_text(item, "state", state);
    if (strcmp(state, "good") != 0) {
        inspection->status = STATUS_DAMAGED;
    }
}

static void put_files(struct inspection *inspection)
{
    struct lq_buffer bytes = {0};
    for (size_t i = 0; i < inspection->files.n; i++) {
        const struct lq_datadir_file *file = &inspection->files.items[i];
        if (file->kind == LQ_DATADIR_IS_SNAPSHOT) {
            put_snapshot(inspection, file, &bytes);
        } else if (file->kind == LQ_DATADIR_IS_SEGMENT) {
            json_t *item = add(inspection->object, "segments");
            put_number(item, "number", file->number);
            put_number(item, "bytes", file->bytes);
        }
    }
    lq_buffer_done(&bytes);
}

/* ---- Entry points. */

static bool read_directory(struct inspection *inspection, const char *path)
{
    uint8_t secret[16];
    lq_random_fill(secret, sizeof secret);
    if (!lq_datadir_open_read_only(&inspection->dir, path)) {
        return false;
    }
    inspection->recovery = lq_datadir_recover(&inspection->dir, secret, &inspection->verdict);
    return inspection->recovery != NULL && lq_datadir_list(&inspection->dir, &inspection->files);
}

int lq_inspect(const char *path, json_t **ret_object)
{
    struct inspection inspection = {.dir = {.fd = -1, .lock_fd = -1}, .status = STATUS_GOOD};
    inspection.object = json_object();
    LQ_CHECK(inspection.object != NULL);
    if (!read_directory(&inspection, path)) {
        lq_json_set_text(inspection.object, "error", inspection.dir.text);
        inspection.status = STATUS_UNREADABLE;
    } else {
        put_identity(&inspection);
        put_verdict(&inspection);
        put_files(&inspection);
        /* If recovery rejected the directory, there is no valid state to print. */
        if (!lq_recovery_is_refused(inspection.verdict)) {
            put_summary(&inspection);
            put_state(&inspection);
        }
    }
    if (json_object_get(inspection.object, "last_index") == NULL) {
        put_salvage(&inspection, path);
    }
    lq_recovery_free(inspection.recovery);
    lq_datadir_files_done(&inspection.files);
    lq_datadir_close(&inspection.dir);
    *ret_object = inspection.object;
    return (int)inspection.status;
}

int lq_offline_inspect(const char *path, bool as_json, FILE *out)
{
    json_t *object;
    int status = lq_inspect(path, &object);
    if (as_json) {
        (void)json_dumpf(object, out, JSON_INDENT(2));
        (void)fputc('\n', out);
    } else {
        lq_inspect_print(object, out);
    }
    json_decref(object);
    return status;
}

/* ---- Printing as text. */

static void print_value(const json_t *value, FILE *out)
{
    if (json_is_integer(value)) {
        (void)fprintf(out, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    } else {
        (void)fputs(json_string_value(value), out);
    }
}

/* Prints an array element as `key value, key value`. */
static void print_member(json_t *object, FILE *out)
{
    const char *key, *comma = "";
    json_t *value;
    json_object_foreach(object, key, value)
    {
        (void)fprintf(out, "%s%s ", comma, key);
        print_value(value, out);
        comma = ", ";
    }
    (void)fputc('\n', out);
}

/* Prints one line per element, labeled with `key` minus its plural "s". */
static void print_array(const char *key, json_t *array, FILE *out)
{
    size_t i;
    json_t *member;
    json_array_foreach(array, i, member)
    {
        (void)fprintf(out, "%.*s: ", (int)strlen(key) - 1, key);
        print_member(member, out);
    }
}

void lq_inspect_print(json_t *object, FILE *out)
{
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value)
    {
        if (json_is_array(value)) {
            print_array(key, value, out);
        } else {
            (void)fprintf(out, "%s: ", key);
            print_value(value, out);
            (void)fputc('\n', out);
        }
    }
}
