// A fake journal in memory that replaces the functions bookie_journal_*. The test controls its
// disk.
#ifndef GEMINGA_TESTS_UNIT_BOOKIE_CORE_FAKE_JOURNAL_H
#define GEMINGA_TESTS_UNIT_BOOKIE_CORE_FAKE_JOURNAL_H

#include <stdbool.h>

#include "bookie/server/journal/journal.h"

enum { FAKE_RECORDS_MAX = 4096 };

struct fake_record {
    struct rt_buf bytes;
    struct bookie_journal_op *op;  // NULL: its callback has run
    bool is_force, is_deferred, is_durable;
    bool has_crc32c;  // the core has passed the checksum of the bytes, which was right
};

struct bookie_journal {
    struct rt_loop *loop;
    struct rt_task task;
    bool task_queued;
    bool holds;        // records are not written ...
    bool holds_syncs;  // ... or written and not synced ...
    bool fails;        // ... or the disk is broken
    bool shares;       // batches are large: the core may reference records
    unsigned room;  // number of appends accepted before RT_EBUSY
    unsigned count, told;
    struct fake_record records[FAKE_RECORDS_MAX];
};

void fake_journal_open(struct bookie_journal *journal, struct rt_loop *loop);
void fake_journal_close(struct bookie_journal *journal);
void fake_journal_release(struct bookie_journal *journal);  // continues after `holds`
// Returns the appended records in order, durable or not, as in "key 1, entry 1/0, fence 2, lac 3,
// force".
void fake_journal_print(const struct bookie_journal *journal, struct rt_buf *text);

#endif
