#include "bookie/client/autorecovery/ledger_scan.h"

static void ledger_page_list(struct ledger_scan *scan, int64_t after);

static void scan_end(struct ledger_scan *scan, rt_err err) {
    for (unsigned i = 0; i < LEDGER_SCAN_READS; i++) rt_arena_fini(&scan->reads[i].arena);
    scan->done(scan, scan->is_stopped ? RT_ECANCELED : err);
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err);

static void metadata_read_next(struct ledger_scan *scan, struct ledger_scan_read *read) {
    if (scan->at == scan->count || scan->is_stopped) return;
    scan->busy++;
    rt_arena_clear(&read->arena);
    read->ledger = scan->ids[scan->at++];
    ledger_store_read(scan->store, &read->op, read->ledger, &read->arena, NULL, on_metadata_read);
}

// Lists the next page, or ends the scan, once all reads of the current page have ended.
static void page_list_next_if_read(struct ledger_scan *scan) {
    if (scan->busy) return;
    if (scan->count < LEDGER_SCAN_PAGE || scan->is_stopped) return scan_end(scan, RT_OK);
    ledger_page_list(scan, scan->ids[scan->count - 1]);
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_scan_read *read = rt_container_of(op, struct ledger_scan_read, op);
    struct ledger_scan *scan = read->scan;
    scan->busy--;
    scan->unread += err && err != RT_ENOTFOUND;  // not found: deleted meanwhile
    scan->ledgers += !err;
    if (!err) scan->found(scan, read->ledger, op->metadata);
    metadata_read_next(scan, read);
    page_list_next_if_read(scan);
}

static void on_ledger_page_listed(struct ledger_store_op *op, rt_err err) {
    struct ledger_scan *scan = rt_container_of(op, struct ledger_scan, list);
    if (err) return scan_end(scan, err);
    scan->count = op->count;
    scan->at = 0;
    for (unsigned i = 0; i < LEDGER_SCAN_READS; i++) metadata_read_next(scan, &scan->reads[i]);
    page_list_next_if_read(scan);
}

static void ledger_page_list(struct ledger_scan *scan, int64_t after) {
    ledger_store_list(scan->store, &scan->list, after, scan->ids, LEDGER_SCAN_PAGE,
                      on_ledger_page_listed);
}

void ledger_scan_start(struct ledger_scan *scan, struct ledger_store *store) {
    scan->store = store;
    scan->ledgers = scan->unread = 0;
    scan->busy = 0;
    scan->is_stopped = false;
    for (unsigned i = 0; i < LEDGER_SCAN_READS; i++)
        scan->reads[i] = (struct ledger_scan_read){.scan = scan};
    ledger_page_list(scan, -1);
}

void ledger_scan_stop(struct ledger_scan *scan) {
    scan->is_stopped = true;
}
