// The parts of `geminga region export`. All calls block.
#ifndef GEMINGA_CLI_REGION_EXPORT_H
#define GEMINGA_CLI_REGION_EXPORT_H

#include "cli/region/pair_call.h"
#include "runtime/file.h"

// Each kind has a folder.
enum export_kind {
    EXPORT_MESSAGES,
    EXPORT_UNCOMMITTED,
    EXPORT_ABORTED,
    EXPORT_DELAYED,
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
    struct export_file files[EXPORT_KINDS];  // of the current topic
    json_t *gaps;                            // has a member for each thing that is not exported
    bool has_gap;                            // in the current topic
    bool has_failed;                         // the export cannot go on, and the reason was printed
};

// cmd_export.c
void export_gap_report(struct export *self, const char *format, ...) RT_PRINTF(2, 3);
void export_line_append(struct export *self, enum export_kind kind, struct rt_bytes line);
// Returns the reason why the request has failed, or NULL with the answer in `call`.
const char *export_request_send(struct export *self, const char *route, struct rt_bytes body);

// export_topic.c. `topic` is the full name of a partition or a non-partitioned topic. `managed` and
// `ledgers` are its key and value in `logs` (broker/standby/export.h). Returns the number of
// entries beyond the fork. A system topic's entries are counted but not written.
uint64_t export_topic(struct export *export, const char *topic, const char *managed,
                      const json_t *ledgers);

#endif
