// Appends records to a managed ledger, each as an entry of its own or several in one entry, in the
// format of Pulsar's transaction logs: 0x0E01, 0x0001, then a Protocol Buffers message whose
// repeated field 1 has the records. A record that is alone is stored without this frame.
//
// Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_RECORD_WRITER_H
#define GEMINGA_BROKER_STORAGE_LOG_RECORD_WRITER_H

#include "broker/storage/log/managed.h"

enum { MANAGED_BATCH_MAGIC = 0x0e01, MANAGED_BATCH_VERSION = 1, MANAGED_BATCH_HEAD = 4 };

// Settings for storing several records in one entry. An entry is complete after `delay_ms`, or
// earlier when it reaches `records_max` or `bytes_max`.
struct managed_batching {
    bool is_on;
    int64_t records_max, bytes_max;
    uint64_t delay_ms;
};

// Owned by the caller, borrowed until `done`, which is called once, in a later turn. Records
// complete in the order of the calls. Errors are those of managed_ledger_append.
struct managed_record {
    void (*done)(struct managed_record *record, rt_err err);
    uint64_t ordinal;      // result: the entry
    uint32_t index, size;  // result: its place among the records of the entry; size 0: it is alone
    struct managed_add add;  // private from here
    struct rt_list link;
};

struct managed_record_writer {
    struct managed_ledger *ledger;
    struct rt_loop *loop;  // private from here
    struct managed_batching batching;
    struct rt_list records;  // of the next entry
    uint32_t count;
    struct rt_buf bytes;
    size_t first;  // size of the frame in front of the first record
    struct rt_timer timer;
};

// The caller sets the writer's `ledger` once that ledger is open.
void managed_record_writer_init(struct managed_record_writer *self, struct rt_loop *loop,
                                const struct managed_batching *batching);
// Queues a record, and keeps a reference to the payload. Returns an error if the record cannot be
// accepted now; `done` is not called then.
rt_err managed_record_append(struct managed_record_writer *self, struct managed_record *record,
                             struct rt_slice payload,
                             void (*done)(struct managed_record *record, rt_err err));
// Sends the records that wait. Call it before the ledger is closed.
void managed_record_writer_close(struct managed_record_writer *self);

#endif
