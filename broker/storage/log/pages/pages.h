// The stored form of a topic's record whose oldest ledgers are listed in pages (README.md). Pure.
//
// A PAGE is an immutable record with the rows of consecutive closed ledgers. The topic's record has
// a DIRECTORY with a summary of each page, and the rows of all later ledgers. A record without
// pages is in Pulsar's format. One with pages is no protobuf message, so a reader that knows no
// pages fails and does not take their ledgers as trimmed.
//
// A TABLE repeats the ids, entries and dates of the ledgers of many pages, so that a topic is
// loaded with few reads. A topic whose table is missing is loaded from its pages.
//
// Decoded structs borrow from the decoded bytes and the arena.
#ifndef GEMINGA_BROKER_STORAGE_LOG_PAGES_PAGES_H
#define GEMINGA_BROKER_STORAGE_LOG_PAGES_PAGES_H

#include "broker/storage/log/record_codec.h"

// Has a folder for each topic with pages, and in it the pages and tables.
#define BROKER_PAGES_ROOT "/ledger-pages"

enum { BROKER_PAGE_LEDGERS = 1024, BROKER_PAGE_LEDGERS_MAX = 8192, BROKER_TABLE_PAGES_MAX = 64 };

// A property of an offloaded ledger's driver. Unlike the location, its value differs from ledger to
// ledger.
#define BROKER_PLACE_LEDGER_KEY "gemingaSourceLedger"

// A property of a topic that has Kafka's offsets, and of its ledgers.
#define BROKER_OFFSETS_KEY "geminga.offsets"
// A property of a ledger whose successor was dropped by thinning.
#define BROKER_BEFORE_GAP_KEY "geminga.beforeGap"

// The Kafka offsets of a page (broker/features/offsets).
struct broker_page_offsets {
    bool are_known;    // its rows have segments for all entries, each joined to the one before it
    bool has_counted;  // some messages have no stamp
    int64_t first, end, timestamp_bound;
};

// When the entries of a page were published (ledger_dates.h).
struct broker_page_times {
    bool are_known;
    uint64_t earliest_ms, latest_ms;
};

// The summary of the rows of a page that are not trimmed.
struct broker_page {
    uint64_t id, table;
    int64_t first_ledger, last_ledger;  // rows in front of first_ledger are trimmed
    uint64_t count, entries, bytes, offloaded_bytes;
    int64_t first_closed_ms, closed_ms;  // of the first ledger; the latest of all
    int64_t before_gap;  // the last ledger behind which thinning has dropped one; -1: none
    struct broker_page_offsets offsets;
    struct broker_page_times times;
    // An encoded proto_ml_info with one row for each storage location that has offloaded ledgers of
    // the page.
    struct rt_bytes places;
};

struct broker_directory {
    const struct broker_page *pages;  // ascending
    size_t count;
};

// THE TOPIC'S RECORD

struct broker_log_record {
    struct proto_ml_info info;  // its ledgers are those behind the pages
    struct broker_directory directory;
    enum proto_ml_compression compression;
    size_t size;  // as it was stored, without the directory
};

bool broker_record_has_pages(struct rt_bytes stored);
// Decodes a record in either form, compressed or not; an empty record is valid. Fails with
// RT_ECORRUPT.
rt_err broker_record_decode(struct rt_bytes stored, struct rt_arena *arena,
                            struct broker_log_record *record);
// Encodes the record, replacing the content of `stored`. For `wanted` and record->compression see
// broker_record_compress.
void broker_record_encode(const struct broker_log_record *record,
                          const struct broker_record_codec *wanted, struct rt_buf *stored);
// Adds the page directory to a record that is stored in Pulsar's format. Changes nothing if the
// directory is empty.
void broker_record_add_directory(const struct broker_directory *directory, struct rt_buf *stored);
// Returns the page between whose first and last ledger this id lies, or NULL.
const struct broker_page *broker_directory_find(const struct broker_directory *directory,
                                                int64_t ledger);
// Whether the directory names a page or a table with this id.
bool broker_directory_has_id(const struct broker_directory *directory, uint64_t id);

// NAMES. An id includes the version of the topic's record that its writer was about to replace. So
// if a later version of the record does not name the id, no version ever will.

static inline uint64_t broker_page_id(int32_t version, uint32_t random) {
    return (uint64_t)(uint32_t)version << 32 | random;
}
static inline int32_t broker_page_id_version(uint64_t id) {
    return (int32_t)(uint32_t)(id >> 32);
}

enum broker_page_kind { BROKER_PAGE_ROWS, BROKER_PAGE_TABLE };
// These append to `path`. `name` is that of the managed ledger:
// "tenant/namespace/persistent/topic".
void broker_pages_folder(struct rt_bytes name, struct rt_buf *path);
void broker_page_path(struct rt_bytes name, enum broker_page_kind kind, uint64_t id,
                      struct rt_buf *path);
// Appends the name of the managed ledger that a child of BROKER_PAGES_ROOT belongs to.
void broker_pages_folder_parse(struct rt_bytes child, struct rt_buf *name);
// Returns false if a child of such a folder is neither a page nor a table.
bool broker_page_name_parse(struct rt_bytes child, enum broker_page_kind *kind, uint64_t *id);

// PAGES are compressed records in Pulsar's format that have only ledgers.

// Replaces the content of `stored`.
void broker_page_encode(const struct proto_ml_ledger *rows, size_t count, struct rt_buf *stored);
// Decodes the rows that are not trimmed. Fails with RT_ECORRUPT if they are damaged or do not match
// the summary. With `page` NULL, for a page that no record names, it decodes all rows.
rt_err broker_page_decode(struct rt_bytes stored, const struct broker_page *page,
                          struct rt_arena *arena, struct proto_ml_info *rows);
bool broker_place_is_same(const struct proto_ml_offload_driver *a,
                          const struct proto_ml_offload_driver *b);
// Returns the summary of at least one row, without ids.
struct broker_page broker_page_summarize(const struct proto_ml_ledger *rows, size_t count,
                                         struct rt_arena *arena);
// Returns how many of the first ledgers of the record go into its next page; 0: none is due.
// is_crowded: the record is so large that ledgers on the bookies go there, too. page_ledgers 0:
// never.
size_t broker_page_due(const struct broker_log_record *record, size_t page_ledgers,
                       bool is_crowded);
// Returns the ledgers per page, reduced if the metadata service has a low size limit, so that the
// rows of two pages fit into the record.
size_t broker_page_ledgers_within(size_t page_ledgers, size_t size_max);
// Whether a record of this size is crowded, if the metadata service stores at most size_max.
static inline bool broker_record_is_crowded(size_t size, size_t size_max) {
    return size > size_max / 5 * 2;
}

// BUILDING the records of a topic from the list of all its ledgers

struct broker_built_page {
    enum broker_page_kind kind;
    uint64_t id;
    struct rt_bytes stored;
};
struct broker_built_record {
    struct broker_log_record record;
    const struct broker_built_page *pages;  // and tables; to be created before the record
    size_t count;
};
// Makes the pages that are due, as a broker would whose metadata service stores records of at most
// size_max bytes. Their ids count up from `first_id`.
void broker_record_build(const struct proto_ml_info *all, size_t page_ledgers, size_t size_max,
                         uint64_t first_id, struct rt_arena *arena,
                         struct broker_built_record *built);

#endif
