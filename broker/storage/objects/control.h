// What the owner of a store does to it besides requests.
//
// Loop: the store's.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_CONTROL_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_CONTROL_H

#include "broker/storage/objects/objects.h"

// What the first request does to the mark of a folder (folder.c).
enum object_marking {
    OBJECT_MARK_REQUIRED,  // nothing
    OBJECT_MARK_EXTENDED,  // adds the id to the mark, if there is one
    OBJECT_MARK_CREATED    // also creates the mark
};
struct object_mark {
    const char *id;  // NULL: any mark counts
    enum object_marking marking;
};
// From now on a folder accepts writes, and reports objects as missing, only if its mark file has
// the id. Called before the first request. Other stores have no mark.
void object_store_mark(struct object_store *store, struct object_mark mark);

// Ends the requests that are under way with RT_ECANCELED, later. The store stays open.
void object_store_cancel_all(struct object_store *store);

#endif
