// Whether a file has changed, without reading it.
#ifndef GEMINGA_RUNTIME_FILE_STAMP_H
#define GEMINGA_RUNTIME_FILE_STAMP_H

#include <stdint.h>

struct rt_machine;

// Returns a number that changes when the file at this path is written or replaced. Take it before
// reading the file. 0: unknown, as for a missing or simulated file, or for one that has changed so
// recently that the next change could get the same time. Blocks.
uint64_t rt_file_stamp_now(struct rt_machine *machine, const char *path);
// Returns a number that stays the same while the file or folder stays in its place, and differs for
// a copy of it, unless that is a copy of the whole disk at the same path. 0: unknown. Blocks.
uint64_t rt_file_identity_now(struct rt_machine *machine, const char *path);
// Returns a number that identifies the path's device during this boot. A copy of the disk that is
// in use at the same time, on any machine, gets another number. 0: unknown. Blocks.
uint64_t rt_file_mount_now(struct rt_machine *machine, const char *path);

#endif
