// The driver "filesystem": what a request does with files (folder.c), and on which thread
// (folder_driver.c). Private to these two.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_FOLDER_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_FOLDER_H

#include "broker/storage/objects/control.h"
#include "broker/storage/objects/store.h"

// One attempt of a request. Runs on a thread that may hang forever, so it touches nothing outside
// this struct.
struct folder_job {
    // Only its operands, its answer and its `why` are used.
    struct object_request *request;
    struct rt_machine *machine;
    const char *folder;
    struct object_mark mark;
    bool is_marked;         // the folder had the mark; set here, too
    struct rt_arena arena;  // for paths
};
rt_err folder_perform(struct folder_job *job);

#endif
