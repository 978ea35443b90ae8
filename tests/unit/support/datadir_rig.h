/* What the tests of the data directory share: a directory of their own below TMPDIR, gone
 * afterwards, and its files as bytes. */
#ifndef DATADIR_RIG_H
#define DATADIR_RIG_H

#include "journal_rig.h"
#include "lq_datadir.h"
#include "lq_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_LEN 200

extern char root[PATH_LEN - 100]; /* of this test */
extern char data_path[PATH_LEN];  /* the data directory in it, not made yet */
extern struct lq_datadir dir;
extern const uint8_t hash_secret[16];

void root_init(void);

/* Removes a directory with its files, and with those in directories of it. */
void remove_tree(const char *path);

void root_done(void);

/* ---- Files of the data directory. */

const char *path_of(const char *name);

bool exists(const char *name);

void write_file(const char *name, const void *bytes, size_t len);

struct lq_buffer read_file(const char *name);

const char *segment_of(uint64_t number);

const char *snapshot_of(uint64_t index, uint64_t term);

/* Writes `len` bytes over those at `offset`. */
void patch(const char *name, uint64_t offset, const void *bytes, size_t len);

void flip(const char *name, uint64_t offset);

/* ---- The directory. */

void open_datadir(void);

void create_datadir(void);

/* Writes the segments of a journal in memory. */
void write_segments(const struct files *files);

struct lq_recovery *recover_datadir(enum lq_recovery_verdict verdict);

void assert_contains(const char *text, const char *expected);

#endif
