// The rows of a loaded topic's ledgers, whether they are in its record or in pages (README.md).
// Of a shadow topic they are those of its source.
//
// Loop: the managed ledger's. Pointers are valid during this turn.
#ifndef GEMINGA_BROKER_STORAGE_LOG_PAGES_ROWS_H
#define GEMINGA_BROKER_STORAGE_LOG_PAGES_ROWS_H

#include "broker/storage/log/managed.h"
#include "broker/storage/log/pages/pages.h"

// Returns the directory of the pages, which precede the ledgers of managed_ledger_stored.
const struct broker_directory *managed_ledger_directory(const struct managed_ledger *ledger);
// Returns NULL if the ledger with this id is in no page.
const struct broker_page *managed_ledger_page(const struct managed_ledger *ledger, int64_t id);
// Return the ordinal before the page's first entry, and the ordinal of its last entry.
uint64_t managed_page_before(const struct managed_ledger *ledger, const struct broker_page *page);
uint64_t managed_page_end(const struct managed_ledger *ledger, const struct broker_page *page);
// Returns the rows of the record, preceded by one row for each storage location of offloaded
// ledgers in pages.
struct proto_ml_info managed_ledger_places(const struct managed_ledger *ledger,
                                           struct rt_arena *arena);

// Returns NULL if the topic has no such ledger, or if it is in a page that is not in memory.
const struct proto_ml_ledger *managed_ledger_row(const struct managed_ledger *ledger, int64_t id);
// Returns the page->count rows of a page, or NULL if it is not in memory.
const struct proto_ml_ledger *managed_page_rows(const struct managed_ledger *ledger,
                                                const struct broker_page *page);

// Sets `ordinal` to the last entry of the leading ledgers that were closed before this time.
// Returns NULL, or a page that is not in memory and has more such ledgers.
const struct broker_page *managed_ledger_closed_before(const struct managed_ledger *ledger,
                                                       uint64_t time_ms, uint64_t *ordinal);

struct managed_page_fetch;
typedef void managed_page_fetch_done_fn(struct managed_page_fetch *fetch, rt_err err);
struct managed_page_fetch {
    managed_page_fetch_done_fn *done;  // private
    struct rt_list link;
};
// Reads a page that is not in memory. After RT_OK the caller looks the page up again in `done`: it
// is in memory, or the directory has changed. After RT_EUNREACHABLE or RT_ECANCELED nothing is
// known about its ledgers.
void managed_page_fetch(struct managed_ledger *ledger, struct managed_page_fetch *fetch,
                        const struct broker_page *page, managed_page_fetch_done_fn *done);

// CHANGING A PAGE, in a managed_edit_fn

// Returns a copy of the rows of one of the topic's own pages. NULL: they are not in memory. Then
// the draft is dropped, and the edit is called again when they are.
struct proto_ml_ledger *managed_draft_page_rows(struct managed_draft *draft,
                                                const struct broker_page *page);
// Replaces the page by one with these rows, whose ids, entries and dates are unchanged. At most
// once for each draft.
void managed_draft_page_replace(struct managed_draft *draft, const struct broker_page *page,
                                const struct proto_ml_ledger *rows);

#endif
