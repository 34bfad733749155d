// Creates a topic's record in such a way that a deletion of its namespace cannot miss it.
//
// That deletion marks the namespace, writes the root nodes defined below, and then deletes the
// namespace's folders once they are empty. So it finds each record that is created in an existing
// folder. A missing folder is created only after a read has found the namespace unmarked. The same
// transaction checks that the folder's root was not written since before that read. The namespace's
// own record cannot be part of the transaction, since it may be in another store.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_STORAGE_TOPIC_CREATION_H
#define GEMINGA_BROKER_STORAGE_TOPIC_CREATION_H

#include "meta/client/records.h"

enum { BROKER_TOPIC_ROOTS = 2 };
extern const char *const broker_topic_roots[BROKER_TOPIC_ROOTS];

// Like meta_record_create, for ROOT/TENANT/NAMESPACE/DOMAIN/TOPIC. Fails with RT_ENOTFOUND if the
// namespace is deleted, or being deleted. meta_record_cancel ends it.
void broker_topic_record_create(struct meta_records *records, struct meta_record_op *op,
                                struct rt_bytes path, struct rt_bytes data,
                                meta_record_done_fn *done);

#endif
