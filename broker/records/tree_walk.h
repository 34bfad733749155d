// The position of a depth-first walk over a tree of the metadata service. The caller lists the
// records whose children it wants to visit, and reads the others. Pure.
#ifndef GEMINGA_BROKER_RECORDS_TREE_WALK_H
#define GEMINGA_BROKER_RECORDS_TREE_WALK_H

#include "meta/client/records.h"

// A zero-initialised struct is a walk that has ended.
struct broker_tree_walk {
    const char *path;  // of the current record; valid until the walk moves
    unsigned depth;    // of that record; the root has 0

    struct rt_buf text, pending;  // private: the memory of `path`; a stack of records to visit
};

// Makes `root` the current record.
void broker_tree_walk_begin(struct broker_tree_walk *walk, const char *root);
// Adds the children of the current record, which `list` has read. They are visited next, from the
// last to the first. Copies the names.
void broker_tree_walk_descend(struct broker_tree_walk *walk, const struct meta_record_op *list);
// Moves to the next record. Returns false if there is none.
bool broker_tree_walk_next(struct broker_tree_walk *walk);
// Frees the memory, also before the end.
void broker_tree_walk_fini(struct broker_tree_walk *walk);

#endif
