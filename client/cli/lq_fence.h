/* The state file of `loquet fence`: the greatest token that was seen, in one line of fixed length.
 *
 *   "loquet-fence 1 " | token, 20 digits | " " | XXH3 of all before, 16 hexadecimal digits | "\n"
 *
 * It is made whole or not at all, so an empty one is damaged. From then on it is overwritten in place,
 * within one sector, since flock(2) is of the file and not of its name. Functions return 0 or the errno
 * value. */
#ifndef LQ_FENCE_H
#define LQ_FENCE_H

#include <stdint.h>

/* Opens the file, which is made with token 0 if there is none, and takes its lock: `how` is LOCK_EX or
 * LOCK_SH. `ret_fd` is the caller's, and is inherited by commands. EWOULDBLOCK: `until_ms`
 * (lq_time_now_ms, or LQ_NEVER) has come. */
int lq_fence_open(const char *path, int how, uint64_t until_ms, int *ret_fd);

/* EBADMSG: it is damaged, or some other file. */
int lq_fence_read(int fd, uint64_t *ret_token);

/* Makes the token and the name of the file durable. */
int lq_fence_write(int fd, const char *path, uint64_t token);

#endif
