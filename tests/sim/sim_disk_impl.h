/* File operations shared by sim_disk.c and sim_disk_files.c. */
#ifndef SIM_DISK_IMPL_H
#define SIM_DISK_IMPL_H

#include "sim_disk.h"

/* Returns the matching file, or NULL. Adding or removing a file invalidates all file pointers. */
struct sim_file *sim_disk_find(struct sim_disk *disk, enum sim_file_kind kind, uint64_t number,
                               uint64_t term);
struct sim_file *sim_disk_find_part(struct sim_disk *disk, const struct lq_snapshot_name *name);

/* Creates an empty file. */
struct sim_file *sim_disk_add(struct sim_disk *disk, enum sim_file_kind kind, uint64_t number,
                              uint64_t term);

/* Deletes a file. Accepts NULL. */
void sim_disk_remove(struct sim_disk *disk, struct sim_file *file);

/* Sets the file's length, filling any new space with zeros. */
void sim_file_resize(struct sim_file *file, size_t len);

#endif
