/* The state file of `loquet fence`. It stores the highest token seen, in one fixed-length line:
 *
 *     "loquet-fence 1 " | token, 20 digits | " " | XXH3 of the preceding bytes, 16 hex digits | "\n"
 *
 * The file is created atomically, so an empty file is corrupt. Updates must not replace the file,
 * because flock(2) locks the inode and not the name. They overwrite the line in place instead,
 * which fits in one sector. All functions return 0 or an errno value. */
#ifndef LQ_FENCE_FILE_H
#define LQ_FENCE_FILE_H

#include <stdint.h>

/* Opens and locks the file, creating it with token 0 if it is missing. `how` is LOCK_EX or LOCK_SH.
 * The caller owns `*ret_fd`, and child commands inherit it. Returns EWOULDBLOCK if the lock is
 * still unavailable at `until_ms` (an lq_time_now_ms value, or LQ_NEVER). */
int lq_fence_open(const char *path, int how, uint64_t until_ms, int *ret_fd);

/* Reads the stored token. Returns EBADMSG if the file is corrupt or is not a state file. */
int lq_fence_read(int fd, uint64_t *ret_token);

/* Writes the token, then syncs the file and its directory entry. */
int lq_fence_write(int fd, const char *path, uint64_t token);

#endif
