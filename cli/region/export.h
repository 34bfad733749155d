// The parts of `geminga region export`. All calls block.
#ifndef GEMINGA_CLI_REGION_EXPORT_H
#define GEMINGA_CLI_REGION_EXPORT_H

#include "cli/region/pair_call.h"
#include "client/consumer.h"
#include "runtime/file.h"

// Each kind has a folder.
enum export_kind {
    EXPORT_MESSAGES,
    EXPORT_UNCOMMITTED,
    EXPORT_ABORTED,
    EXPORT_DELAYED,
    EXPORT_OLDER,  // copies of messages that may well be from before the fork
    EXPORT_KINDS
};

// A file that is being written. It gets its name only when it is complete and durable.
struct export_file {
    struct rt_file *file;
    struct rt_buf pending;
    uint64_t size, lines;
};

struct export {
    struct region_run *run;
    struct pair_call call;
    const json_t *plan;                      // the answer of the route `export`
    struct export_copies *copies;            // of all topics
    uint64_t holders;                        // of copies: inboxes and retained values, so far
    struct export_file files[EXPORT_KINDS];  // of the current topic
    struct export_file spill;                // the bytes of the copies; it never gets a name
    json_t *gaps;                            // has a member for each thing that is not exported
    bool has_gap;                            // in the current topic
    bool has_failed;                         // the export cannot go on, and the reason was printed
};

// cmd_export.c
void export_line_append(struct export *self, enum export_kind kind, struct rt_bytes line);
// Returns the offset of the bytes in the spill.
uint64_t export_spill_append(struct export *self, struct rt_bytes bytes);
// Replaces the content of `out`. Returns false if the export has failed.
bool export_spill_read(struct export *self, uint64_t offset, size_t size, struct rt_buf *out);

// export_ledger.c: reads the ledgers of a log, and reports what is unreadable as a gap.
void export_gap_report(struct export *self, const char *format, ...) RT_PRINTF(2, 3);
// Returns the reason why the request has failed, or NULL with the answer in `call`.
const char *export_request_send(struct export *self, const char *route, struct rt_bytes body);

struct export_span {
    int64_t ledger, fork;  // the first entry beyond the fork; -1: none
    bool lacks_front, is_compacted;
    int64_t front, newest;  // of a compacted ledger: its topic's ledgers at the cut
};
// Returns the rows of a member of `logs` (broker/standby/export.h) by id. The caller frees them.
struct export_span *export_spans_of(const json_t *ledgers);

struct export_reading {
    struct export *export;
    const char *name, *managed;
    // Returns false to end the reading in front of this entry.
    bool (*process)(struct export_reading *reading, struct rt_bytes entry);
    int64_t ledger, entry;  // the one that is processed
};
// Reads from the entry `first` on. Returns the entry that `process` has refused, or -1.
int64_t export_ledger_read(struct export_reading *self, int64_t ledger, int64_t first);
void export_entry_gap_report(const struct export_reading *reading, const char *reason);

// A partition or a non-partitioned topic.
struct export_log {
    const char *topic;      // its full name
    const char *managed;    // its key in `logs`
    const json_t *ledgers;  // its value there
};

// export_topic.c. Returns the number of entries beyond the fork. A system topic's entries are
// counted but not written.
uint64_t export_topic(struct export *export, const struct export_log *log);
// Writes nothing, but calls export_copy_match for each message that export_topic would write.
void export_topic_match(struct export *export, const struct export_log *log,
                        struct export_copies *copies);

// export_sessions.c: the COPIES that MQTT's shards hold of the messages of data topics.
// Adds those beyond the fork to `copies` of the export, if the log is a shard's.
void export_sessions_read(struct export *export, const struct export_log *log);
// `copies` is a list with a member for each data topic.
const char *export_copies_topic(const struct export_copies *copies);
struct export_copies *export_copies_next(const struct export_copies *copies);
// Drops a copy of the message, since the topic still has it. `message->topic` outlasts the copies.
void export_copy_match(struct export_copies *self, const struct client_message *message);
void export_copies_write(struct export *export, struct export_copies *self);
void export_copies_free(struct export *export);

#endif
