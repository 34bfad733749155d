// The damage log of a server: its latest reports of damaged and lost data. From here they reach a
// record in the metadata (meta/client/damage_record.h), and `geminga status` shows them until an
// operator acknowledges them.
//
// The log keeps its reports in the file DAMAGE, so that a restart does not lose those that have not
// reached the metadata. A worker writes the file after each report, and retries while the disk
// refuses it. Nothing else depends on the file: a damaged line is skipped.
#ifndef GEMINGA_RUNTIME_DAMAGE_DAMAGE_LOG_H
#define GEMINGA_RUNTIME_DAMAGE_DAMAGE_LOG_H

#include "runtime/damage/damage.h"
#include "runtime/machine.h"

struct rt_damage_log;

// `server` names the reporter, such as "bookie 10.0.0.7:3181". `directory` is NULL for a server
// without a disk. Both are copied. Blocks to read the file. The log belongs to `loop`.
struct rt_damage_log *rt_damage_log_open_now(struct rt_machine *machine, struct rt_loop *loop,
                                             const char *server, const char *directory);
// Called on the log's loop, when no other thread reports any more. Writes the file if it is out of
// date, frees the log, and runs `closed`.
void rt_damage_log_close(struct rt_damage_log *log, struct rt_task *closed);

// REPORTING: from any thread, without blocking. `log` may be NULL, which ignores the report. A
// report that repeats one of the last hour is ignored, too. The text says what happened, in a few
// words and without a full stop. The caller writes its own log line.

// A report about a file or a store.
RT_PRINTF(3, 4)
void rt_damage_report(struct rt_damage_log *log, enum rt_damage_kind kind, const char *format, ...);
// A report about entries of a ledger.
RT_PRINTF(4, 5)
void rt_damage_report_entries(struct rt_damage_log *log, enum rt_damage_kind kind,
                              struct rt_damage_entries entries, const char *format, ...);
// Writes the file now, if the disk allows it. For a caller that is about to remove the evidence or
// to end the process. Blocks; callable from any thread. `log` may be NULL.
void rt_damage_log_save_now(struct rt_damage_log *log);

// READING: from any thread.

// Grows with each report. 0: the log is empty.
uint64_t rt_damage_log_version(struct rt_damage_log *log);
// Appends the reports in the format of runtime/damage/damage.h, and returns their version.
uint64_t rt_damage_log_print(struct rt_damage_log *log, struct rt_buf *out);

struct rt_damage_follower {
    void (*reported)(struct rt_damage_follower *follower);  // on the log's loop, after new reports
};
// Called on the log's loop. A log has one follower; NULL removes it.
void rt_damage_log_follow(struct rt_damage_log *log, struct rt_damage_follower *follower);

#endif
