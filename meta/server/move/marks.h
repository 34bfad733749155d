// The files by which a move keeps a server from starting with the wrong data. They lie in its data
// directory, and an operator may remove them.
//
//   import/    an import is running or was interrupted
//   IMPORTED   where the files of ZooKeeper ended at the import: for each server a line with the
//              numbers of struct meta_zk_end and its two directories, separated by tabs
//   EXPORTED   the tree was handed back to ZooKeeper
#ifndef GEMINGA_META_SERVER_MOVE_MARKS_H
#define GEMINGA_META_SERVER_MOVE_MARKS_H

#include "meta/server/move/zk_log.h"

#define META_MARK_IMPORTING "import"
#define META_MARK_IMPORTED "IMPORTED"
#define META_MARK_EXPORTED "EXPORTED"

// Decides whether a server may start. A server that has no data of its own but finds ZooKeeper's
// snapshots must not found a cluster: clients would take its empty tree for theirs. It is refused
// if it is alone; otherwise *may_found is cleared. The file "initialize" overrides that.
rt_err meta_marks_check_now(struct rt_machine *machine, const char *data_dir, bool is_alone,
                            bool *may_found, struct rt_why *why);

// Sets *exists for a name in a directory.
rt_err meta_mark_exists_now(struct rt_machine *machine, const char *directory, const char *name,
                            bool *exists, struct rt_why *why);

void meta_mark_end_print(const struct meta_zk_dirs *dirs, const struct meta_zk_end *end,
                         struct rt_buf *text);
// `text` has the lines of IMPORTED. Fails with RT_EBUSY if one of their ZooKeeper servers has
// stored more since the import. Skips unreadable directories: they were copies, or were removed
// after the move.
rt_err meta_mark_ends_check_now(struct rt_machine *machine, struct rt_bytes text,
                                struct rt_why *why);

#endif
