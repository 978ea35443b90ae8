/* Fixture for the data directory tests: a temporary directory under TMPDIR that is removed
 * afterwards, and helpers that read and modify its files. */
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

extern char root[PATH_LEN - 100]; /* this test's temporary directory */
extern char data_path[PATH_LEN];  /* the data directory under `root`; not created yet */
extern struct lq_datadir dir;
extern const uint8_t hash_secret[16];

void root_init(void);

/* Removes a directory recursively. */
void remove_tree(const char *path);

void root_done(void);

/* ---- Files of the data directory. */

const char *path_of(const char *name);

bool exists(const char *name);

void write_file(const char *name, const void *bytes, size_t len);

struct lq_buffer read_file(const char *name);

const char *segment_of(uint64_t number);

const char *snapshot_of(uint64_t index, uint64_t term);

/* Overwrites `len` bytes at `offset`. */
void patch(const char *name, uint64_t offset, const void *bytes, size_t len);

void flip(const char *name, uint64_t offset);

/* ---- Opening, filling and recovering the data directory. */

void open_datadir(void);

void create_datadir(void);

/* Writes the segments of an in-memory journal to the data directory. */
void write_segments(const struct files *files);

struct lq_recovery *recover_datadir(enum lq_recovery_verdict verdict);

void assert_contains(const char *text, const char *expected);

#endif
