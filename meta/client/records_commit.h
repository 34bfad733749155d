// Changes several records of records.h at once: all of them or none.
//
// Loop: that of the records.
#ifndef GEMINGA_META_CLIENT_RECORDS_COMMIT_H
#define GEMINGA_META_CLIENT_RECORDS_COMMIT_H

#include "meta/client/records_mount.h"

// `changes` are borrowed until `done`. Their paths must not be mounted or delegated. No parent is
// created, and only the first change may have `made_zxid`.
//
// The request is repeated after a lost reply, so it must be unable to succeed twice. An error may
// then come from the repetition: only a read shows whether the changes were made.
void meta_records_commit(struct meta_records *records, struct meta_record_op *op,
                         const struct meta_record_arguments *changes, size_t count,
                         meta_record_done_fn *done);

#endif
