// The state that a managed ledger has for its pages. Private to broker/storage/log.
#ifndef GEMINGA_BROKER_STORAGE_LOG_PAGES_INTERNAL_H
#define GEMINGA_BROKER_STORAGE_LOG_PAGES_INTERNAL_H

#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/pages/table.h"

// Exists from the first page of a topic until it is closed.
struct managed_pages {
    struct managed_ledger *owner;

    // spans.c
    struct broker_table_block *blocks;  // ascending; those of trimmed pages stay
    size_t block_count;
    struct rt_arena arena;  // of the blocks
    // Has a span group for each of the first blocks, which describes its page as of the topic's
    // loading.
    struct broker_span_filler filler;
    struct broker_table_line *lines;  // of the block that was decoded last
    size_t line_count;
    struct managed_table_load *load;  // NULL: none is under way

    struct rt_list cached;  // rows.c; least recently used first

    uint64_t next_paging_ns;  // paging.c; after an attempt that has not succeeded

    // disposal.c
    struct rt_buf dropped;  // struct broker_page, whose ledgers are still to be deleted
    size_t disposed;
    size_t begun;  // deletions of ledgers, since none was under way
    struct meta_record_op read;
    struct rt_arena read_arena;
    bool is_reading, is_ending;
    struct rt_timer timeout;
    void (*drained)(struct managed_ledger *ledger);  // NULL: nothing waits
};

// spans.c
struct managed_pages *managed_pages_ensure(struct managed_ledger *ledger);
void managed_pages_free(struct managed_ledger *ledger);  // nothing is under way
// Whether a page of the directory has no block in memory.
bool managed_tables_lack(const struct managed_ledger *ledger,
                         const struct broker_directory *directory);
// Reads the blocks that are not in memory. Borrows the directory. May fail with RT_EUNREACHABLE or
// RT_ECANCELED.
void managed_tables_load(struct managed_ledger *ledger, const struct broker_directory *directory,
                         void (*loaded)(struct managed_ledger *ledger, rt_err err));
void managed_tables_cancel(struct managed_ledger *ledger);
void managed_block_add(struct managed_ledger *ledger, const struct broker_table_block *block);
const struct broker_table_block *managed_block_of(const struct managed_ledger *ledger,
                                                  const struct broker_page *page);
// Adds the ledgers of the pages to the list of spans, as far as it lacks them.
void managed_pages_list(struct managed_ledger *ledger, const struct broker_directory *directory);
// Returns the page of an entry, and sets the ordinal before the page and that of its last entry,
// without unpacking spans. Returns NULL if the entry was in no page when the topic was loaded.
const struct broker_page *managed_loaded_page_at(const struct managed_ledger *ledger,
                                                 uint64_t ordinal, uint64_t *before, uint64_t *end);
// Returns NULL if thinning had dropped this ledger before the page was made.
const struct broker_table_line *managed_page_line(const struct managed_ledger *ledger,
                                                  const struct broker_page *page, int64_t id);

// rows.c
// Returns the stored form of a page that is in memory.
struct rt_bytes managed_page_stored(const struct managed_ledger *ledger,
                                    const struct broker_page *page);
void managed_page_fetches_cancel(struct managed_ledger *ledger);
// Frees the pages in memory. spares_used: only pages that were not used since the last call.
void managed_page_cache_clear(struct managed_ledger *ledger, bool spares_used);

// paging.c
// Returns how many ledgers of the topic's record go into a page now.
size_t managed_paging_due(const struct managed_ledger *ledger);
// Returns the change that makes the page that is due, or NULL. It frees itself when it is done.
struct managed_op *managed_paging_begin(struct managed_ledger *ledger);
// Removes the first ledgers, but not all, from the draft's first page.
void managed_draft_page_trim(struct managed_draft *draft, const struct proto_ml_ledger *rows,
                             size_t count);
// Notes a gap behind the last page, if there is one.
void managed_draft_page_mark_gap(struct managed_draft *draft);
// Creates the page and the table that are new in the draft. Calls `created` at once if there are
// none.
void managed_pages_create(struct managed_ledger *ledger,
                          void (*created)(struct managed_ledger *ledger, rt_err err));

// disposal.c: called when the topic's record has changed from `former` to `next`. Deletes what only
// `former` names.
void managed_pages_dispose(struct managed_ledger *ledger, const struct broker_directory *former,
                           const struct broker_directory *next);
void managed_disposal_advance(struct managed_ledger *ledger);  // to be called regularly
// Calls `drained`, perhaps at once, when the deletion of all dropped ledgers has begun, or after a
// few seconds.
void managed_disposal_drain(struct managed_ledger *ledger,
                            void (*drained)(struct managed_ledger *ledger));
// Drains, and then stops. Returns whether it has ended; otherwise ledger_run is called again.
bool managed_disposal_end(struct managed_ledger *ledger);

#endif
