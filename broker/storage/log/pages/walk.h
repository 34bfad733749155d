// Reads the ledgers of a topic that this broker has not loaded: its record after a sync, and its
// pages.
//
// The topic's owner may move ledgers to a page, replace a page or trim meanwhile. A walk that ends
// with RT_OK has visited each ledger that existed throughout the walk, except those in pages that
// the caller did not want. After an error nothing is known about the remaining ledgers.
//
// Loop: that of the records. `done` runs once, in a later turn.
#ifndef GEMINGA_BROKER_STORAGE_LOG_PAGES_WALK_H
#define GEMINGA_BROKER_STORAGE_LOG_PAGES_WALK_H

#include "broker/storage/log/pages/pages.h"
#include "meta/client/records.h"

struct broker_ledger_walk {
    // Set by the caller, who zeroes all others.
    struct meta_records *records;
    const char *path;  // of the topic's record; borrowed until done
    bool (*wants)(struct broker_ledger_walk *walk, const struct broker_page *page);
    // Gets the rows of each page, then those of the record; valid during the call. A row may come
    // twice.
    void (*visit)(struct broker_ledger_walk *walk, const struct proto_ml_info *rows);
    // RT_ENOTFOUND: the topic does not exist. RT_ECORRUPT: the record or a page is damaged, or a
    // page is missing. Otherwise the errors of records.h.
    void (*done)(struct broker_ledger_walk *walk, rt_err err);
    // ---- Of the record that was read last
    int32_t version;
    bool is_blank;  // no broker has written it yet

    struct meta_record_op op;  // private from here
    struct rt_arena record_arena, page_arena;
    struct broker_log_record record;
    size_t at;       // index of the next page
    int64_t passed;  // the pages up to this ledger are done
    int64_t made_zxid;
    bool has_missed, is_canceled;
    uint64_t missed;  // the last page that was not found
};

void broker_ledger_walk_start(struct broker_ledger_walk *walk);
void broker_ledger_walk_cancel(struct broker_ledger_walk *walk);  // it ends with RT_ECANCELED

// Returns the name of the managed ledger whose record has this path, as a part of the path.
struct rt_bytes broker_record_name(struct rt_bytes path);
// Whether this is the path of a topic's record, and not that of a folder or of a cursor.
bool broker_record_is_topic(struct rt_bytes path);
// Returns the path of the record of a managed ledger.
const char *broker_record_path(struct rt_bytes name, struct rt_arena *arena);

#endif
