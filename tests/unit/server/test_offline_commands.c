/* Tests the offline operations on a data directory: inspect, recover and restore. */
#include "lq_offline_commands.h"
#include "support/datadir_rig.h"
#include "support/disaster_recovery_rig.h"

#include <jansson.h>
#include <sys/file.h>
#include <sys/syscall.h>

static struct rig rig;
static char *output; /* what the latest operation printed */
static size_t output_len;
static char new_path[PATH_LEN], backup_path[PATH_LEN];

/* Overrides libc's flock to enforce the access mode rules of NFS, where flock is emulated with
 * fcntl(2) locks. */
int flock(int fd, int operation)
{
    int access = fcntl(fd, F_GETFL) & O_ACCMODE;
    if ((operation & LOCK_EX) != 0 ? access == O_RDONLY : access == O_WRONLY) {
        errno = EBADF;
        return -1;
    }
    return (int)syscall(SYS_flock, fd, operation);
}

static void write_snapshot(const char *name, uint64_t index)
{
    struct lq_buffer file = snapshot_at(index, CLUSTER);
    write_file(name, file.bytes, file.len);
    lq_buffer_done(&file);
}

/* Creates and closes the old node's directory, with a snapshot in the middle of its log. */
static void set_up(void)
{
    root_init();
    (void)snprintf(new_path, sizeof new_path, "%s/new", root);
    (void)snprintf(backup_path, sizeof backup_path, "%s/data/backup", root);
    create_datadir();
    old_disk_init(&rig);
    write_segments(&rig.files);
    write_snapshot(snapshot_of(3, 1), 3);
    lq_datadir_close(&dir);
}

static void tear_down(void)
{
    rig_done(&rig);
    free(output);
    output = NULL;
    root_done();
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

static FILE *capture_output(void)
{
    FILE *out;
    free(output);
    out = open_memstream(&output, &output_len);
    ck_assert_ptr_nonnull(out);
    return out;
}

static int inspect(bool as_json)
{
    FILE *out = capture_output();
    int status = lq_offline_inspect(data_path, as_json, out);
    ck_assert_int_eq(fclose(out), 0);
    return status;
}

static struct lq_offline_options options_of(const char *from)
{
    return (struct lq_offline_options){.from = from,
                                       .to = new_path,
                                       .node = NODE,
                                       .address = "three.example:7000",
                                       .segment_bytes = SEGMENT_BYTES};
}

static int run_operation(int (*operation)(const struct lq_offline_options *, FILE *),
                         struct lq_offline_options options)
{
    FILE *out = capture_output();
    int status = operation(&options, out);
    ck_assert_int_eq(fclose(out), 0);
    return status;
}

static int salvage(void)
{
    struct lq_offline_options options = options_of(data_path);
    options.is_salvage = true;
    return run_operation(lq_offline_recover, options);
}

/* Counts the entries in `root`, to check that no partial directory is left behind. */
static int n_directories(void)
{
    DIR *stream = opendir(root);
    const struct dirent *entry;
    int n = 0;
    while ((entry = readdir(stream)) != NULL) {
        n += entry->d_name[0] != '.';
    }
    (void)closedir(stream);
    return n;
}

/* ---- Inspecting. */

LQ_TEST(inspect_prints_text)
{
    static const char *const lines[] = {
        "cluster: 00000000000000c1\n",
        "node: 3\n",
        "verdict: good\n",
        "text: \n",
        "term: 4\n",
        "vote: 2\n",
        "boot: 5\n",
        "first_index: 1\n",
        "last_index: 6\n",
        "last_term: 2\n",
        "snapshot: index 3, term 1, bytes ",
        "segment: number 1, bytes 65536\n",
        "member: node 1, address one:1, role voter\n",
        "member: node 3, address three:1, role voter\n",
        "held_keys: 2\n",
        "waiters: 2\n",
        "last_token: 2\n",
        "table_ms: 5000\n",
    };
    ck_assert_int_eq(inspect(false), 0);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_contains(output, lines[i]);
    }
    assert_contains(output, ", state good\n");
}

LQ_TEST(inspect_prints_json)
{
    json_t *object, *member;
    ck_assert_int_eq(inspect(true), 0);
    object = json_loads(output, 0, NULL);
    ck_assert_ptr_nonnull(object);
    ck_assert_str_eq(json_string_value(json_object_get(object, "cluster")), "00000000000000c1");
    ck_assert_int_eq(json_integer_value(json_object_get(object, "term")), SEEN_TERM);
    ck_assert_int_eq(json_integer_value(json_object_get(object, "held_keys")), 2);
    ck_assert_uint_eq(json_array_size(json_object_get(object, "members")), 3);
    member = json_array_get(json_object_get(object, "snapshots"), 0);
    ck_assert_int_eq(json_integer_value(json_object_get(member, "index")), 3);
    ck_assert_str_eq(json_string_value(json_object_get(member, "state")), "good");
    json_decref(object);
}

LQ_TEST(empty_directory_is_inspected)
{
    remove_tree(data_path);
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    ck_assert_int_eq(inspect(false), 0);
    assert_contains(output, "verdict: blank\n");
    assert_contains(output, "held_keys: 0\n");
    ck_assert(!exists("lock"));
}

LQ_LOOP_TEST(unreadable_directory_exits_1, 0, 2)
{
    remove_tree(data_path);
    ck_assert_int_eq(inspect(_i == 1), 1);
    assert_contains(output, "error");
    assert_contains(output, "No such file");
}

LQ_LOOP_TEST(damage_exits_2, 0, 3)
{
    static const char *const expected[] = {"verdict: corrupt\n", "state a checksum is wrong",
                                           "the contents do not match the file name"};
    if (_i == 0) {
        flip(segment_of(1), 2 * LQ_SECTOR + 9);
    } else if (_i == 1) {
        write_snapshot(snapshot_of(4, 1), 4);
        flip(snapshot_of(4, 1), 200);
    } else {
        write_snapshot(snapshot_of(2, 1), 3); /* an older snapshot, which recovery does not read */
    }
    ck_assert_int_eq(inspect(false), 2);
    assert_contains(output, expected[_i]);
    /* last_index is omitted if the log is corrupt. */
    ck_assert_int_eq(strstr(output, "last_index") == NULL, _i == 0);
    ck_assert_int_eq(strstr(output, "salvage_index") != NULL, _i == 0);
}

LQ_TEST(torn_journal_warns_that_a_node_may_be_running)
{
    static const uint8_t zeros[LQ_SECTOR];
    struct lq_journal_write last;
    rig_put_entry(&rig, LAST_INDEX + 1, 2000);
    last = rig_finish(&rig);
    files_write(&rig.files, &last);
    write_segments(&rig.files);
    patch(segment_of(1), last.offset + LQ_SECTOR, zeros, sizeof zeros);
    ck_assert_int_eq(inspect(false), 0);
    assert_contains(output, "verdict: torn\n");
    assert_contains(output, "if a node is running on this directory");
}

/* ---- Recovering and restoring. */

static void check_new_datadir(uint32_t node)
{
    struct lq_datadir fresh;
    struct lq_recovery *recovery;
    enum lq_recovery_verdict verdict;
    struct lq_recovery_summary facts;
    if (!lq_datadir_open(&fresh, new_path)) {
        ck_abort_msg("%s", fresh.text);
    }
    ck_assert_uint_eq(fresh.node, node);
    ck_assert_uint_ne(fresh.cluster, CLUSTER);
    recovery = lq_datadir_recover(&fresh, hash_secret, &verdict);
    ck_assert_ptr_nonnull(recovery);
    ck_assert_int_eq(verdict, LQ_RECOVERY_GOOD);
    facts = lq_recovery_summary(recovery);
    ck_assert_uint_eq(facts.members.n, 1);
    ck_assert_uint_eq(facts.members.items[0].node, node);
    ck_assert_str_eq(facts.members.items[0].address, "three.example:7000");
    lq_recovery_free(recovery);
    lq_datadir_close(&fresh);
    ck_assert_int_eq(n_directories(), 2);
}

LQ_LOOP_TEST(a_surviving_data_directory_is_recovered, 0, 2)
{
    struct lq_buffer before = read_file(segment_of(1)), after;
    if (_i == 1) { /* an existing empty directory, with a trailing slash */
        ck_assert_int_eq(mkdir(new_path, 0700), 0);
        (void)snprintf(new_path, sizeof new_path, "%s/new/", root);
    }
    if (run_operation(lq_offline_recover, options_of(data_path)) != 0) {
        ck_abort_msg("%s", output);
    }
    assert_contains(output, "up to log index 6 of term 2");
    assert_contains(output, "renew locks for 3636 s after it starts");
    assert_contains(output, "WARNING: the recovered state does not include max_lease");
    assert_contains(output, "This node has term 2, index 6");
    assert_contains(output, "Do not repeat this on the other machines");
    check_new_datadir(NODE);
    after = read_file(segment_of(1));
    ck_assert_uint_eq(after.len, before.len);
    ck_assert_mem_eq(after.bytes, before.bytes, after.len);
    lq_buffer_done(&before);
    lq_buffer_done(&after);
}

LQ_TEST(a_backup_is_restored)
{
    struct lq_offline_options options = options_of(backup_path);
    write_snapshot("backup", 5);
    options.node = 9;
    options.max_lease_s = 7200;
    if (run_operation(lq_offline_restore, options) != 0) {
        ck_abort_msg("%s", output);
    }
    assert_contains(output, "up to log index 5 of term 1");
    assert_contains(output, "renew locks for 7272 s after it starts");
    ck_assert_ptr_null(strstr(output, "no change survived"));
    check_new_datadir(9);
}

LQ_TEST(new_cluster_can_be_inspected)
{
    ck_assert_int_eq(run_operation(lq_offline_recover, options_of(data_path)), 0);
    assert_contains(output, "The new cluster is at feature level 5:");
    (void)snprintf(data_path, sizeof data_path, "%s", new_path);
    ck_assert_int_eq(inspect(false), 0);
    assert_contains(output, "level: 5\n");
    assert_contains(output, "held_keys: 2\n");
    assert_contains(output, "waiters: 0\n");
    assert_contains(output, "member: node 3, address three.example:7000, role voter\n");
}

static void refuses(int status, const char *expected)
{
    ck_assert_int_eq(status, 1);
    assert_contains(output, expected);
    ck_assert_int_eq(n_directories(), access(new_path, F_OK) == 0 ? 2 : 1);
    ck_assert_ptr_null(strstr(output, "Wait for the quarantine to end"));
}

LQ_LOOP_TEST(bad_options_are_refused, 0, 5)
{
    struct lq_offline_options options = options_of(data_path);
    static const char *const expected[] = {"id must not be 0", "HOST:PORT", "HOST:PORT",
                                           "multiple of 512", "not of node 2"};
    options.node = _i == 0 ? 0 : _i == 4 ? 2 : NODE;
    options.address = _i == 1 ? "nowhere" : _i == 2 ? NULL : options.address;
    options.segment_bytes = _i == 3 ? 5000 : SEGMENT_BYTES;
    refuses(run_operation(lq_offline_recover, options), expected[_i]);
    if (_i < 4) {
        write_snapshot("backup", 5);
        options.from = backup_path;
        refuses(run_operation(lq_offline_restore, options), expected[_i]);
    }
}

LQ_LOOP_TEST(a_target_that_is_in_use_is_refused, 0, 2)
{
    char path[PATH_LEN + 8];
    (void)snprintf(path, sizeof path, "%s", new_path);
    if (_i == 1) {
        ck_assert_int_eq(mkdir(new_path, 0700), 0);
        (void)snprintf(path, sizeof path, "%s/x", new_path);
    }
    ck_assert_int_eq(close(open(path, O_CREAT | O_WRONLY, 0600)), 0);
    refuses(run_operation(lq_offline_recover, options_of(data_path)), "already exists");
    ck_assert_int_eq(access(path, F_OK), 0);
}

LQ_LOOP_TEST(a_target_that_can_not_be_made_is_refused, 0, 3)
{
    static char long_path[400];
    struct lq_offline_options options = options_of(data_path);
    memset(long_path, 'x', sizeof long_path - 1);
    options.to = _i == 0 ? "" : _i == 1 ? long_path : "/no/such/place";
    refuses(run_operation(lq_offline_recover, options), _i < 2 ? "1 to 248 bytes" : "No such file");
}

LQ_TEST(a_running_node_is_not_recovered)
{
    int fd = open(path_of("lock"), O_RDWR);
    ck_assert_int_eq(flock(fd, LOCK_EX), 0);
    refuses(run_operation(lq_offline_recover, options_of(data_path)), "in use by");
    refuses(salvage(), "in use by");
    (void)close(fd);
    ck_assert_int_eq(unlink(path_of("lock")), 0); /* a copied directory may have no lock file */
    ck_assert_int_eq(run_operation(lq_offline_recover, options_of(data_path)), 0);
    ck_assert(!exists("lock"));
}

LQ_TEST(damage_is_not_recovered)
{
    flip(segment_of(1), 2 * LQ_SECTOR + 9);
    refuses(run_operation(lq_offline_recover, options_of(data_path)), "add --salvage");
    write_snapshot("backup", 5);
    flip("backup", 100);
    refuses(run_operation(lq_offline_restore, options_of(backup_path)), "invalid snapshot");
    ck_assert_int_eq(unlink(path_of("backup")), 0);
    refuses(run_operation(lq_offline_restore, options_of(backup_path)), "No such file");
    refuses(run_operation(lq_offline_restore, options_of(data_path)), "Invalid argument");
}

/* ---- Salvaging. Entry N of the old disk is in sector N. */

#define PAGE_BYTES 4096
#define AT_OPEN    (-1)

static const int damage_errors[] = {EIO, EBADMSG, EUCLEAN};

static struct {
    ino_t inode;
    off_t offset;
    int first_error, error; /* of the next read and of all later ones; 0 lets it succeed */
} bad;

static bool is_bad(int fd)
{
    struct stat status;
    return bad.inode != 0 && fstat(fd, &status) == 0 && status.st_ino == bad.inode;
}

static ssize_t read_with_bad_page(int fd, void *bytes, size_t len, off_t offset)
{
    if (is_bad(fd) && offset <= bad.offset && offset + (off_t)len > bad.offset) {
        errno = bad.first_error;
        bad.first_error = bad.error;
        if (errno != 0) {
            return -1;
        }
    }
    return pread(fd, bytes, len, offset);
}

/* Overrides libc's openat, to imitate a damaged inode. */
int openat(int fd, const char *file, int oflag, ...)
{
    int opened = (int)syscall(SYS_openat, fd, file, oflag, 0600);
    if (opened >= 0 && bad.offset == AT_OPEN && is_bad(opened)) {
        (void)close(opened);
        errno = bad.error;
        return -1;
    }
    return opened;
}

static void fail_reads(const char *name, off_t offset, int error)
{
    struct stat status;
    ck_assert_int_eq(stat(path_of(name), &status), 0);
    bad.inode = status.st_ino;
    bad.offset = offset;
    bad.first_error = bad.error = error;
    lq_file_calls.pread = read_with_bad_page;
}

/* Adds entries 7 to 14 in the second page, 15 to 20 in the third, and a snapshot at index 12. */
static void extend_log(void)
{
    for (uint64_t index = LAST_INDEX + 1; index <= 20; index++) {
        struct lq_buffer bytes;
        uint8_t type = make_entry(index, &bytes);
        put_bytes(&rig, index, type, &bytes);
        rig_flush(&rig);
        lq_buffer_done(&bytes);
    }
    write_segments(&rig.files);
    write_snapshot(snapshot_of(12, 2), 12);
}

static void assert_salvaged(const char *expected)
{
    ck_assert_msg(salvage() == 0, "%s", output);
    assert_contains(output, expected);
    check_new_datadir(NODE);
    remove_tree(new_path);
}

#define ALL_KEPT "up to log index 20, from a snapshot and 8 log entries.\n"

enum file { IDENTITY, SNAPSHOT, SEGMENT };

static const char *name_of(enum file file)
{
    return file == IDENTITY ? "identity" : file == SNAPSHOT ? snapshot_of(12, 2) : segment_of(1);
}

static const struct {
    enum file file;
    off_t offset;
    const char *report;
} read_faults[] = {
    {IDENTITY, AT_OPEN, ALL_KEPT "May be lost"},
    {IDENTITY, 0, ALL_KEPT "May be lost"},
    {SNAPSHOT, AT_OPEN, "index 20, from a snapshot and 17 log entries.\nMay be lost"},
    {SNAPSHOT, 0, "index 20, from a snapshot and 17 log entries.\nMay be lost"},
    {SEGMENT, AT_OPEN, "and 0 log entries.\nLost: any later entries"},
    {SEGMENT, 0, ALL_KEPT "May be lost"},
    {SEGMENT, PAGE_BYTES, "and 0 log entries.\nLost: log entries 13 to at least 20."},
    {SEGMENT, 8192, "and 2 log entries.\nLost: any later entries"},
    {SEGMENT, SEGMENT_BYTES - 1, ALL_KEPT "May be lost"},
};

LQ_TABLE_TEST(salvage_reads_around_damage_but_reports_other_errors, read_faults)
{
    extend_log();
    fail_reads(name_of(read_faults[_i].file), read_faults[_i].offset, EACCES);
    refuses(salvage(), "Permission denied");
    for (size_t i = 0; i < sizeof damage_errors / sizeof *damage_errors; i++) {
        bad.first_error = bad.error = damage_errors[i];
        assert_salvaged(read_faults[_i].report);
    }
}

LQ_TEST(salvage_loses_nothing_to_a_transient_read_error)
{
    extend_log();
    fail_reads(name_of(SNAPSHOT), 0, 0);
    bad.first_error = EIO;
    assert_salvaged(ALL_KEPT "May be lost");
}

LQ_TEST(a_read_error_suggests_salvage)
{
    fail_reads(segment_of(1), PAGE_BYTES, EIO);
    refuses(run_operation(lq_offline_recover, options_of(data_path)), "--salvage");
}

LQ_TEST(salvage_does_not_skip_what_the_operator_can_repair)
{
    rig_begin_segment(&rig);
    extend_log();
    fail_reads(segment_of(2), PAGE_BYTES - 1, ENOMEM);
    bad.first_error = EIO;
    refuses(salvage(), "Cannot allocate memory");
    fail_reads(".", AT_OPEN, EMFILE);
    refuses(salvage(), "Too many open files");
    bad.inode = 0;
    write_file("segment-3.old", "", 0);
    refuses(salvage(), "restore its original name");
    write_file("identity", "loquet-data 2\n", 14);
    refuses(salvage(), "use a newer version");
}

LQ_LOOP_TEST(salvage_reports_the_loss_and_ignores_a_foreign_snapshot, 0, 2)
{
    struct lq_buffer foreign = snapshot_at(6, NEW_CLUSTER);
    write_file(snapshot_of(6, 2), foreign.bytes, foreign.len);
    lq_buffer_done(&foreign);
    flip(segment_of(1), 5 * LQ_SECTOR + 70);
    ck_assert(_i == 0 || unlink(path_of(snapshot_of(3, 1))) == 0);
    assert_salvaged(_i == 0 ? "index 4, from a snapshot and 1 log entries" : "index 4, from 4 log");
    assert_contains(output, "Lost: log entries 5 to at least 6.");
    assert_contains(output, "shows an index above 4 for a backup");
    ck_assert_ptr_null(strstr(output, "no change survived"));
}

LQ_TEST(salvage_reports_a_loss_that_only_the_name_of_a_snapshot_shows)
{
    write_file(snapshot_of(9, 2), "", 0);
    assert_salvaged("Lost: log entries 7 to at least 9.");
}

LQ_TEST(salvage_warns_if_no_change_survived)
{
    static const uint8_t zeros[5 * LQ_SECTOR];
    ck_assert_int_eq(unlink(path_of(snapshot_of(3, 1))), 0);
    flip(segment_of(1), 3 * LQ_SECTOR + 70);
    assert_salvaged("index 2, from 2 log entries");
    ck_assert_ptr_null(strstr(output, "no change survived"));
    write_snapshot(snapshot_of(LQ_DURABLE_FIRST_INDEX, 1), LQ_DURABLE_FIRST_INDEX);
    assert_salvaged("WARNING: no change survived");
    patch(segment_of(1), 3 * LQ_SECTOR, zeros, sizeof zeros);
    assert_salvaged("looks intact");
    ck_assert_ptr_null(strstr(output, "no change survived"));
}

LQ_TEST(salvage_needs_a_snapshot_or_the_start_of_the_log)
{
    ck_assert_int_eq(unlink(path_of(snapshot_of(3, 1))), 0);
    patch(segment_of(1), LQ_SECTOR, (uint8_t[LQ_SECTOR]){0}, LQ_SECTOR);
    refuses(salvage(), "nothing can be salvaged");
    ck_assert_ptr_null(strstr(output, "Kept"));
}

static const char *const identities[] = {NULL, "junk",
                                         "loquet-data 1\ncluster 00000000000000c3\nnode 3\n",
                                         "loquet-data 1\ncluster 00000000000000c1\nnode 7\n"};

LQ_TABLE_TEST(salvage_overrules_a_missing_or_wrong_identity, identities)
{
    ck_assert_int_eq(unlink(path_of("identity")), 0);
    if (identities[_i] != NULL) {
        write_file("identity", identities[_i], strlen(identities[_i]));
    }
    if (_i == 3) { /* the identity still tells which snapshot is foreign */
        struct lq_buffer foreign = snapshot_at(5, NEW_CLUSTER);
        write_file(snapshot_of(5, 1), foreign.bytes, foreign.len);
        lq_buffer_done(&foreign);
    }
    assert_salvaged("index 6, from a snapshot and 3 log entries.\nMay be lost");
}

LQ_TEST(salvage_accepts_any_node_id)
{
    struct lq_offline_options options = options_of(data_path);
    options.is_salvage = true;
    options.node = NODE + 1;
    ck_assert_int_eq(run_operation(lq_offline_recover, options), 0);
    check_new_datadir(NODE + 1);
}

/* ---- Disk errors while the new directory is written. */

static int n_left;

static int sync_or_fail(int fd)
{
    errno = EIO;
    return n_left-- > 0 ? fsync(fd) : -1;
}

LQ_TEST(failed_recovery_leaves_nothing)
{
    int n = 0;
    lq_file_calls.fsync = sync_or_fail;
    for (;; n++) {
        n_left = n;
        if (run_operation(lq_offline_recover, options_of(data_path)) == 0) {
            break;
        }
        assert_contains(output, "Input/output error");
        ck_assert_int_le(n, 7);
        ck_assert_int_eq(n_directories(), 1);
    }
    ck_assert_int_eq(
        n, 7); /* syncs: parent, snapshot, segment, directory, identity, directory, parent */
    lq_file_calls.fsync = fsync;
    check_new_datadir(NODE);
}
