/* Tests opening a data directory: locking, which directories are refused, and the error messages.
 */
#include "lq_repair_advice.h"
#include "support/datadir_rig.h"

#include <signal.h>
#include <sys/wait.h>

static void set_up(void)
{
    root_init();
}

static void tear_down(void)
{
    root_done();
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

static void refuses(const char *expected)
{
    ck_assert(!lq_datadir_open(&dir, data_path));
    assert_contains(dir.text, expected);
    ck_assert_int_eq(dir.fd, -1);
    ck_assert_int_eq(dir.lock_fd, -1);
}

LQ_TEST(new_directory_is_private)
{
    struct stat status;
    open_datadir();
    ck_assert(!dir.has_identity);
    ck_assert_str_eq(dir.text, "");
    ck_assert_int_eq(stat(data_path, &status), 0);
    ck_assert_uint_eq(status.st_mode & 0777, 0700);
    lq_datadir_close(&dir);
}

LQ_TEST(identity_persists)
{
    struct lq_buffer text;
    create_datadir();
    ck_assert(dir.has_identity);
    lq_datadir_close(&dir);
    open_datadir();
    ck_assert(dir.has_identity);
    ck_assert_uint_eq(dir.cluster, CLUSTER);
    ck_assert_uint_eq(dir.node, NODE);
    ck_assert(!exists("identity.tmp"));
    text = read_file("identity");
    lq_buffer_add(&text, "", 1);
    ck_assert_str_eq((const char *)text.bytes, "loquet-data 1\ncluster 00000000000000c1\nnode 3\n");
    lq_buffer_done(&text);
    lq_datadir_close(&dir);
}

static const char *const bad_identities[] = {
    "",
    "loquet-data 1\n",
    "loquet-data 1\ncluster 00000000000000c1\nnode 3",
    "loquet-data 1\ncluster 00000000000000c1\nnode 3\n\n",
    "loquet-data 1\ncluster 00000000000000C1\nnode 3\n",
    "loquet-data 1\ncluster c1\nnode 3\n",
    "loquet-data 1\ncluster 0000000000000000\nnode 3\n",
    "loquet-data 1\ncluster 00000000000000c1\nnode 0\n",
    "loquet-data 1\ncluster 00000000000000c1\nnode +3\n",
    "loquet-data 1\ncluster 00000000000000c1\nnode 4294967299\n",
    "loquet-data 1\ncluster 00000000000000c1\nnode -3\n",
    "loquet-data 01\ncluster 00000000000000c1\nnode 3\n",
    "loquet-data 0\ncluster 00000000000000c1\nnode 3\n",
    "loquet-data -1\ncluster 00000000000000c1\nnode 3\n",
    "loquet-data 1\nnode 3\ncluster 00000000000000c1\n",
    "loquet-data 1\r\ncluster 00000000000000c1\r\nnode 3\r\n",
    "something else\n",
};

LQ_TABLE_TEST(a_damaged_identity_is_refused, bad_identities)
{
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file("identity", bad_identities[_i], strlen(bad_identities[_i]));
    refuses("identity: the file is damaged");
    write_file("identity", "loquet-data 1\ncluster 00000000000000c1\nnode 3\n\0", 47);
    refuses("identity: the file is damaged");
    ck_assert(!exists("lock"));
}

LQ_TEST(a_newer_layout_is_refused)
{
    static const char text[] = "loquet-data 2\nwhatever it says\n";
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file("identity", text, sizeof text - 1);
    refuses("layout version 2");
    ck_assert(!lq_datadir_open_read_only(&dir, data_path));
    assert_contains(dir.text, "newer version of Loquet");
}

LQ_TEST(interrupted_first_start_is_accepted)
{
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file("lock", "", 0);
    write_file("identity.tmp", "loquet", 6);
    ck_assert_int_eq(mkdir(path_of("lost+found"), 0700), 0);
    open_datadir();
    ck_assert(!dir.has_identity);
    lq_datadir_close(&dir);
}

LQ_LOOP_TEST(a_directory_with_unrelated_files_is_refused, 0, 4)
{
    static const char *const names[] = {"passwd", "notes.tmp", "identity.old", "lock2"};
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file(names[_i], "x", 1);
    refuses("is it the right path");
    assert_contains(dir.text, names[_i]);
    ck_assert(!exists("lock"));
}

LQ_LOOP_TEST(files_of_a_node_without_identity_are_refused, 0, 2)
{
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    write_file(_i == 0 ? segment_of(1) : snapshot_of(5, 1), "x", 1);
    refuses("identity file is missing");
}

LQ_TEST(invalid_path_is_refused)
{
    char path[400];
    ck_assert(!lq_datadir_open(&dir, ""));
    assert_contains(dir.text, "1 to 255 bytes");
    memset(path, 'x', sizeof path - 1);
    path[sizeof path - 1] = '\0';
    ck_assert(!lq_datadir_open(&dir, path));
    assert_contains(dir.text, "1 to 255 bytes");
    (void)snprintf(path, sizeof path, "%s/no/such", root);
    ck_assert(!lq_datadir_open(&dir, path));
    assert_contains(dir.text, "no/such: cannot create the data directory");
    assert_contains(dir.text, "parent directory exists");
    (void)snprintf(path, sizeof path, "%s/file", root);
    ck_assert_int_eq(close(open(path, O_CREAT | O_WRONLY, 0600)), 0);
    ck_assert(!lq_datadir_open(&dir, path));
    assert_contains(dir.text, "Not a directory");
}

LQ_TEST(read_only_open_changes_nothing)
{
    ck_assert(!lq_datadir_open_read_only(&dir, data_path));
    assert_contains(dir.text, "cannot open");
    ck_assert_int_ne(access(data_path, F_OK), 0);
    ck_assert_int_eq(mkdir(data_path, 0700), 0);
    ck_assert(lq_datadir_open_read_only(&dir, data_path));
    ck_assert(!exists("lock"));
    ck_assert_int_eq(dir.lock_fd, -1);
    lq_datadir_close(&dir);
}

/* ---- Two processes that open the same directory. */

/* Forks a child that locks the directory. The child exits when `ret_fd` is closed. */
static pid_t hold(int *ret_fd)
{
    int up[2], down[2];
    char byte;
    pid_t pid;
    ck_assert_int_eq(pipe(up), 0);
    ck_assert_int_eq(pipe(down), 0);
    pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid == 0) {
        (void)close(down[1]);
        byte = lq_datadir_open(&dir, data_path) ? 'y' : 'n';
        _exit(write(up[1], &byte, 1) == 1 && read(down[0], &byte, 1) == 0 ? 0 : 1);
    }
    (void)close(up[1]);
    (void)close(down[0]);
    ck_assert_int_eq(read(up[0], &byte, 1), 1);
    ck_assert_int_eq(byte, 'y');
    (void)close(up[0]);
    *ret_fd = down[1];
    return pid;
}

LQ_TEST(a_directory_belongs_to_one_process)
{
    char expected[64];
    int fd;
    pid_t pid = hold(&fd);
    (void)snprintf(expected, sizeof expected, "in use by process %ld;", (long)pid);
    refuses(expected);
    ck_assert(lq_datadir_open_read_only(&dir, data_path));
    lq_datadir_close(&dir);
    write_file("lock", "nonsense", 8);
    refuses("in use by another process;");
    (void)close(fd);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    open_datadir();
    lq_datadir_close(&dir);
}

LQ_TEST(a_killed_process_releases_the_directory_lock)
{
    int fd;
    pid_t pid = hold(&fd);
    refuses("in use by");
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    open_datadir();
    lq_datadir_close(&dir);
    (void)close(fd);
}

/* ---- Disk errors. */

static int failing_sync(int fd)
{
    (void)fd;
    errno = EIO;
    return -1;
}

LQ_TEST(failed_sync_leaves_no_identity)
{
    open_datadir();
    lq_file_calls.fsync = failing_sync;
    ck_assert(!lq_datadir_write_identity(&dir, CLUSTER, NODE));
    assert_contains(dir.text, "identity: cannot write: Input/output error");
    assert_contains(dir.text, LQ_ADVICE_REPAIR);
    ck_assert(dir.is_damaged);
    ck_assert(!dir.has_identity);
    ck_assert(!exists("identity"));
    lq_datadir_close(&dir);
}

/* The server may crash after creating the data directory but before syncing its parent. Every later
 * startup must therefore sync the parent, until the node's identity file has been written. */
LQ_TEST(a_directory_is_durable_before_it_has_an_identity)
{
    open_datadir();
    lq_datadir_close(&dir);
    lq_file_calls.fsync = failing_sync;
    refuses("..: cannot sync: Input/output error");
    lq_file_calls.fsync = fsync;
    open_datadir();
    ck_assert(lq_datadir_write_identity(&dir, CLUSTER, NODE));
    lq_datadir_close(&dir);
    lq_file_calls.fsync = failing_sync;
    open_datadir();
    lq_datadir_close(&dir);
}
