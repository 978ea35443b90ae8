/* Tests when the file system of a data directory deserves a warning. */
#include "lq_test.h"

#include "lq_volume.h"

#include <linux/magic.h>

#define MIB (1 << 20)

static const struct {
    long type;
    unsigned total_mib, free_mib, inodes, free_inodes;
    bool is_in_memory, is_nearly_full;
} rows[] = {
    {EXT4_SUPER_MAGIC, 1000000, 1024, 100, 32, false, false},
    {EXT4_SUPER_MAGIC, 1000000, 1024, 100, 31, false, true},
    {EXT4_SUPER_MAGIC, 1000000, 1023, 100, 32, false, true},
    {BTRFS_SUPER_MAGIC, 1000, 100, 0, 0, false, false},
    {BTRFS_SUPER_MAGIC, 1000, 99, 0, 0, false, true},
    {TMPFS_MAGIC, 40, 16, 100, 90, true, false},
    {TMPFS_MAGIC, 40, 15, 100, 90, true, true},
    {RAMFS_MAGIC, 0, 0, 0, 0, true, false},
};

LQ_TABLE_TEST(the_threshold_depends_on_the_size, rows)
{
    const struct statfs status = {.f_type = rows[_i].type,
                                  .f_frsize = MIB,
                                  .f_blocks = rows[_i].total_mib,
                                  .f_bavail = rows[_i].free_mib,
                                  .f_files = rows[_i].inodes,
                                  .f_ffree = rows[_i].free_inodes};
    struct lq_volume volume = lq_volume_of(&status, UINT64_C(8) * MIB);
    ck_assert_int_eq(volume.is_in_memory, rows[_i].is_in_memory);
    ck_assert_int_eq(volume.is_nearly_full, rows[_i].is_nearly_full);
}
