/* A cluster configuration: the ids, addresses and roles of its members. The encoding is the one
 * that libraft uses in its log. Encoded configurations come from peers and files, so they are
 * validated here before libraft sees them.
 *
 *   members   format u8 = 1 | n u64 | n times: id u64, NUL-terminated address, role u8
 *             | zero padding to a multiple of 8
 *
 * All numbers are little-endian, as in libraft. */
#ifndef LQ_MEMBERS_H
#define LQ_MEMBERS_H

#include "lq_buffer.h"
#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The address of a member that has never had a peer port. No `peer` option can have this value. */
#define LQ_NO_ADDRESS "0.0.0.0:0"

/* The values match libraft's. */
enum lq_role {
    LQ_ROLE_STANDBY = 0, /* receives the log, but does not count toward a quorum */
    LQ_ROLE_VOTER = 1,
    LQ_ROLE_SPARE = 2, /* listed, but receives nothing */
};

struct lq_member {
    uint32_t node;
    uint8_t role; /* enum lq_role */
    char address[LQ_ADDRESS_MAX + 1];
};

/* Members are listed in the order in which they were added. */
struct lq_members {
    size_t n;
    struct lq_member items[LQ_MEMBERS_MAX];
};

/* Returns the member with the id `node`, or NULL. */
const struct lq_member *lq_members_find(const struct lq_members *members, uint32_t node);

/* Returns whether `node` is a voting member. */
bool lq_members_is_voter(const struct lq_members *members, uint32_t node);

size_t lq_members_n_voters(const struct lq_members *members);

/* Appends a member. Returns false if the id or address is already listed, the id is 0, the address
 * is invalid, or the list is full. */
bool lq_members_add(struct lq_members *members, uint32_t node, const char *address,
                    enum lq_role role);

/* Appends a member with the role LQ_ROLE_SPARE to `members` for each address in `from`. Skips
 * `except_address`, LQ_NO_ADDRESS, addresses that `members` lists, and any that do not fit.
 * Each new member's id is its position in `members`, counting from 1. The ids in `from` are not
 * used, because ids from different clusters may collide. */
void lq_members_add_addresses(struct lq_members *members, const struct lq_members *from,
                              const char *except_address);

/* Removes a member. Returns false if `node` is not a member. */
bool lq_members_remove(struct lq_members *members, uint32_t node);

/* Changes a member's role. Returns false if `node` is not a member. */
bool lq_members_set_role(struct lq_members *members, uint32_t node, enum lq_role role);

/* Changes a member's address. Returns false if `node` is not a member, or the address is invalid or
 * already listed. */
bool lq_members_set_address(struct lq_members *members, uint32_t node, const char *address);

/* Appends the encoding of `members`, which must not be empty, to `out`. */
void lq_members_encode(const struct lq_members *members, struct lq_buffer *out);

/* Decodes all `len` bytes. Returns false unless they are exactly what lq_members_encode produces
 * for a non-empty list. */
bool lq_members_decode(struct lq_members *ret_members, const uint8_t *bytes, size_t len);

#endif
