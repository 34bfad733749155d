// Whether a file exists in a directory that may be unmounted or replaced at any time.
#ifndef GEMINGA_RUNTIME_DIR_LOOK_H
#define GEMINGA_RUNTIME_DIR_LOOK_H

#include "runtime/machine.h"

struct rt_dir_look {
    const char *dir;
    const char *name, *witness;  // paths within `dir`
    void *memory;                // for the first bytes of the file `witness`
    size_t size;
    // ----
    bool exists;  // `name`
};
// Resolves `dir` once and looks up both names in it. With two separate lookups, one could see a
// bare mount point and the other the mounted share. Fails with RT_ENOTFOUND if `dir` or `witness`
// does not exist. Blocks.
rt_err rt_dir_look_now(struct rt_machine *machine, struct rt_dir_look *look);

#endif
