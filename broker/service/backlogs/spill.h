// Pages of bytes that a queue in memory keeps on the bookies. They are in ledgers of their own,
// with the replicas and the backlog quota of the queue's namespace, and only this spill can read
// them.
//
// A ledger is deleted when its last page is freed. Its origin is a record that ends with the queue,
// so after a crash the sweep for orphans deletes it (broker/features/upkeep/orphans.h).
//
// One write and one read may be under way. No event runs within a call.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_SPILL_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_SPILL_H

#include "broker/service/service.h"
#include "runtime/slab.h"

struct broker_spill;

struct broker_spill_page {
    size_t size;
    struct spill_ledger *ledger;  // private from here
    int64_t first_entry;
    unsigned entry_count;
};

// Neither event may close the spill.
struct broker_spill_events {
    // Called when a write has ended. RT_EREFUSED means that a limit of bytes is reached. After any
    // error there is no page.
    void (*written)(void *context, struct broker_spill_page page, rt_err err);
    // `bytes` is borrowed. After an error the page may be read again.
    void (*read)(void *context, struct rt_slice bytes, rt_err err);
};

struct broker_spill_options {
    struct rt_bytes space;       // "tenant/namespace"; copied
    struct rt_bytes record_key;  // in the namespace's folder (documents/folder.h); copied
    uint64_t bytes_max;          // of its ledgers; the last page may exceed it
    const struct broker_spill_events *events;
    void *context;
};

struct broker_spill *broker_spill_open(struct broker_service *service,
                                       const struct broker_spill_options *options);
// No event follows. The pages are freed, and the service waits for the deletion of the ledgers.
void broker_spill_close(struct broker_spill *spill);

// The page is `head` followed by `tail`, which may be empty. The spill takes its own references.
void broker_spill_write(struct broker_spill *spill, struct rt_slice head, struct rt_slice tail);
void broker_spill_read(struct broker_spill *spill, const struct broker_spill_page *page);
// Frees a page, which must not be being read.
void broker_spill_free_page(struct broker_spill *spill, const struct broker_spill_page *page);

#endif
