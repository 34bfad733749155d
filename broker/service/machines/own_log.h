// The log of a machine whose kind has `own_log`. Its entries are opaque, and have permanent numbers
// from 1 on. The kind appends, reads and trims them itself. If broker/names/state_topics.h lists
// the topic, nothing else adds or deletes an entry.
//
// A call's key is a big-endian number of 4 bytes. That number modulo the partition count selects
// the partition.
//
// Loop: the machine's. Once the machine stops, these functions do nothing. Only the kind's `close`
// still runs, without waiting for appends or reads.
#ifndef GEMINGA_BROKER_SERVICE_MACHINES_OWN_LOG_H
#define GEMINGA_BROKER_SERVICE_MACHINES_OWN_LOG_H

#include "broker/service/machines/machines.h"

struct broker_own_log_kind {
    // Follows `open`. The kind reads what it needs, may append, and calls broker_own_log_serve().
    void (*replay)(void *state);
    // Called when a quorum of bookies has stored the entries up to `number`.
    void (*stored)(void *state, uint64_t number);
};

void broker_own_log_serve(struct broker_machine *machine);  // calls the kind's `start`
// Stops the machine and logs `why`. It is loaded again while this broker owns the partition.
void broker_own_log_fail(struct broker_machine *machine, const char *why);

// Returns the loop time at which this machine appended its newest stored entry. No later owner had
// started by then, since a new owner fences the log before it replays.
uint64_t broker_own_log_owned_ns(const struct broker_machine *machine);

// The oldest and the newest entry that is stored. An empty log has 1 and 0.
uint64_t broker_own_log_first(const struct broker_machine *machine);
uint64_t broker_own_log_last(const struct broker_machine *machine);
// Returns false if the cluster has no recovery record (broker/records/recovery.h). Otherwise the
// entries up to `*last` are from before its cut.
bool broker_own_log_find_recovery_point(const struct broker_machine *machine, uint64_t *last);

// Copies the entry, which gets the next number. After a failure the machine stops, and its
// successor finds some of the last entries, without a gap. The kind limits how much is pending.
void broker_own_log_append(struct broker_machine *machine, struct rt_bytes entry);

// `entries` is valid during the call. An error never means that the entries are not needed.
typedef void broker_own_log_read_fn(void *context, const struct rt_bytes *entries, size_t count,
                                    rt_err err);
// Reads exactly `count` stored entries, or none. `done` runs in a later turn.
void broker_own_log_read(struct broker_machine *machine, uint64_t first, size_t count,
                         broker_own_log_read_fn *done, void *context);

// TRIMMING deletes whole ledgers.

struct broker_own_log_extent {
    uint64_t bytes, ledgers;
};
// Measures the ledgers that must be kept as long as the entry with this number is kept.
struct broker_own_log_extent broker_own_log_extent(const struct broker_machine *machine,
                                                   uint64_t number);
// Begins a new ledger, so that the entries so far can be deleted without the later ones.
void broker_own_log_roll(struct broker_machine *machine);
// Entries before this stored one may be deleted. After a failure the next call tries again.
void broker_own_log_trim(struct broker_machine *machine, uint64_t number);

// Counts a message that the machine has handled as load of its bundle. The calls of other machines
// count by themselves, but a call of this kind may carry many messages or none.
void broker_own_log_count_message(struct broker_machine *machine, size_t bytes);

#endif
