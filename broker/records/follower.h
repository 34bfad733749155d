// Follows one record of the metadata service, or the list of its children: reads it, reads it again
// after each change and each end of a session, and retries a read that has failed.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_RECORDS_FOLLOWER_H
#define GEMINGA_BROKER_RECORDS_FOLLOWER_H

#include "meta/client/records.h"
#include "runtime/backoff.h"

// Gets the result of a read, or NULL if the record does not exist. May stop the follower.
typedef void broker_record_changed_fn(void *owner, const struct meta_record_op *read);

struct broker_follower_options {
    struct rt_loop *loop;
    struct meta_records *records;
    struct rt_backoff retry;
    bool lists_children;
    void *owner;
    broker_record_changed_fn *changed;
    void (*failed)(void *owner, rt_err err);  // may be NULL; `changed` never gets an error
};

// Starts the first read. The path is `folder` followed by `name`, which may be empty. The callbacks
// run in later turns.
struct broker_follower *broker_follower_start(const struct broker_follower_options *options,
                                              const char *folder, const char *name);
// Reads and reports the record again, although it may be unchanged.
void broker_follower_refresh(struct broker_follower *self);
// No callback runs after this, so the owner may be freed at once. Call it before the records are
// closed. Accepts NULL.
void broker_follower_stop(struct broker_follower *self);

#endif
