#include "datadir_rig.h"

char root[PATH_LEN - 100];
char data_path[PATH_LEN];
struct lq_datadir dir;
const uint8_t hash_secret[16] = {4, 5, 6};

void root_init(void)
{
    const char *tmp = getenv("TMPDIR");
    (void)snprintf(root, sizeof root, "%s/loquet-XXXXXX", tmp == NULL ? "/tmp" : tmp);
    ck_assert_ptr_nonnull(mkdtemp(root));
    (void)snprintf(data_path, sizeof data_path, "%s/data", root);
}

void remove_tree(const char *path)
{
    char below[2 * PATH_LEN];
    DIR *stream = opendir(path);
    const struct dirent *entry;
    while (stream != NULL && (entry = readdir(stream)) != NULL) {
        (void)snprintf(below, sizeof below, "%.150s/%.200s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            unlink(below) != 0) {
            remove_tree(below);
        }
    }
    if (stream != NULL) {
        (void)closedir(stream);
    }
    (void)rmdir(path);
}

void root_done(void)
{
    remove_tree(root);
}

/* ---- Files of the data directory. */

const char *path_of(const char *name)
{
    static char path[2 * PATH_LEN];
    (void)snprintf(path, sizeof path, "%s/%.150s", data_path, name);
    return path;
}

bool exists(const char *name)
{
    return access(path_of(name), F_OK) == 0;
}

void write_file(const char *name, const void *bytes, size_t len)
{
    FILE *file = fopen(path_of(name), "wb");
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_eq(fwrite(bytes, 1, len, file), len);
    ck_assert_int_eq(fclose(file), 0);
}

struct lq_buffer read_file(const char *name)
{
    struct lq_buffer bytes = {0};
    int fd = open(path_of(name), O_RDONLY);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(lq_file_read_all(fd, 1 << 30, &bytes), 0);
    (void)close(fd);
    return bytes;
}

const char *segment_of(uint64_t number)
{
    static char name[LQ_DATADIR_NAME];
    lq_datadir_segment_name(number, name);
    return name;
}

const char *snapshot_of(uint64_t index, uint64_t term)
{
    static char name[LQ_DATADIR_NAME];
    lq_datadir_snapshot_name(index, term, name);
    return name;
}

void patch(const char *name, uint64_t offset, const void *bytes, size_t len)
{
    int fd = open(path_of(name), O_WRONLY);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(pwrite(fd, bytes, len, (off_t)offset), (ssize_t)len);
    (void)close(fd);
}

void flip(const char *name, uint64_t offset)
{
    struct lq_buffer bytes = read_file(name);
    ck_assert_uint_lt(offset, bytes.len);
    bytes.bytes[offset] ^= 4;
    patch(name, offset, bytes.bytes + offset, 1);
    lq_buffer_done(&bytes);
}

/* ---- Opening, filling and recovering the data directory. */

void open_datadir(void)
{
    if (!lq_datadir_open(&dir, data_path)) {
        ck_abort_msg("%s", dir.text);
    }
}

void create_datadir(void)
{
    open_datadir();
    ck_assert(lq_datadir_write_identity(&dir, CLUSTER, NODE));
}

void write_segments(const struct files *files)
{
    for (size_t i = 0; i < files->n; i++) {
        write_file(segment_of(files->names[i]), files->bytes[i], files->lens[i]);
    }
}

struct lq_recovery *recover_datadir(enum lq_recovery_verdict verdict)
{
    enum lq_recovery_verdict found;
    struct lq_recovery *recovery = lq_datadir_recover(&dir, hash_secret, &found);
    if (recovery == NULL || found != verdict) {
        ck_abort_msg("verdict %d, not %d: %s", recovery == NULL ? -1 : (int)found, (int)verdict,
                     dir.text);
    }
    return recovery;
}

void assert_contains(const char *text, const char *expected)
{
    if (strstr(text, expected) == NULL) {
        ck_abort_msg("no \"%s\" in: %s", expected, text);
    }
}
