// Shared by the files of this folder: machines.c routes calls, machine.c loads and stops one
// machine, and appends.c or own_log.c stores what it appends.
#ifndef GEMINGA_BROKER_SERVICE_MACHINES_INTERNAL_H
#define GEMINGA_BROKER_SERVICE_MACHINES_INTERNAL_H

#include "broker/service/fetch/topic_read.h"
#include "broker/service/machines/machines.h"
#include "broker/service/machines/partition_count.h"
#include "broker/storage/log/readers/scan.h"

struct broker_machines {
    struct broker_service *service;
    struct broker_machine_kind kind;
    void *context;
    struct broker_name name;  // of the partitioned topic
    struct broker_partition_count count;
    struct rt_list uncounted;      // routes that wait for `count`
    struct broker_machine *items;  // uthash by partition; a machine leaves when it begins to stop
    struct broker_load_observer observer;
    struct broker_service_hook hook;
    struct rt_timer patrol;
    unsigned patrols;  // calls of the patrol that are under way
    unsigned routes;   // calls from this loop that are under way
    unsigned refs;     // the service until it closes, routes, machines, and the read of `count`
};

static inline void broker_machines_unref(struct broker_machines *machines) {
    if (--machines->refs) return;
    broker_service_unref(machines->service);
    rt_free(machines);
}

// Keys with this prefix are the broker's own, and are not applied.
#define BROKER_MACHINE_RESERVED "geminga."
// The first append to a log has a record with this key, which compactions keep. A log without it
// has lost its beginning.
#define BROKER_MACHINE_ORIGIN BROKER_MACHINE_RESERVED "origin"

// A call on its way. The machine's loop has it from the post of `task` until the post back.
struct broker_machine_route {
    struct broker_machine_call *call;
    struct broker_machines *origin;
    struct broker_service *destination;
    struct rt_buf full;
    struct broker_name name;  // of the partition
    struct broker_owner_query owner;
    struct rt_list link;
    struct rt_task task;
    void (*returned)(struct rt_task *task);  // runs on the caller's loop
    struct broker_refusal refusal;
    struct rt_why why;
};

// A key with appends under way.
struct broker_busy_key {
    UT_hash_handle hh;
    unsigned appends;
    struct rt_list routes;  // that wait for these appends
    uint8_t bytes[];
};

enum broker_machine_phase {
    BROKER_MACHINE_LOADING,
    BROKER_MACHINE_SERVING,
    BROKER_MACHINE_STOPPING
};

// What a machine with its own log has.
struct broker_own_log {
    struct broker_watcher watcher;
    uint64_t base;  // the number of an entry less its ordinal
    uint64_t owned_ns;
    struct rt_list unsent;  // entries for which the managed ledger has no room yet
    struct managed_lookup last_entry;
    struct managed_op trimming;
    bool is_trimming;
};

struct broker_machine {
    uint32_t partition, partitions;
    UT_hash_handle hh;
    struct broker_machines *machines;
    enum broker_machine_phase phase;
    void *state;                 // NULL: the replay has not begun
    struct broker_topic *topic;  // held; NULL: it is not loaded yet
    struct rt_list waiting;      // routes that have not run
    struct rt_list running;      // routes that have run and have no answer
    unsigned operations;         // under way; the machine is not freed before 0
    struct rt_timer step;        // runs waiting calls, or ends the stop
    struct broker_refusal stop;  // why it stops
    struct rt_why stop_why;

    // Loading.
    struct broker_wait wait;
    struct broker_deadline deadline;
    struct broker_topic_read replay;
    int64_t replayed_ledger;  // the compacted ledger with which the replay began

    uint64_t record_ms;            // of the entry that is being applied
    bool predates_recovery;        // the same entry
    bool has_entries, has_origin;  // an entry was applied; one had BROKER_MACHINE_ORIGIN
    struct managed_op marking;     // stores the property that says so
    bool is_marking;

    // Appending.
    struct broker_producer producer;
    struct broker_busy_key *busy_keys;  // uthash by key
    size_t pending_bytes;
    uint64_t sequence;
    uint64_t uncompacted_bytes;
    bool has_failed;  // an append has an unknown outcome, so later ones are not applied

    struct broker_own_log own;
};

// machine.c
// Returns the machine of a partition of this loop, and begins to load it if there is none.
struct broker_machine *broker_machine_get(struct broker_machines *machines,
                                          const struct broker_name *partition, uint32_t partitions);
void broker_machine_enqueue(struct broker_machine *machine, struct broker_machine_route *route);
void broker_machine_wake(struct broker_machine *machine);
// The machine refuses its calls with this reason from now on, unless it stops already.
void broker_machine_stop(struct broker_machine *machine, enum broker_reason reason,
                         const char *why);
// Stops the machine because of a fault that an operator has to know of.
void broker_machine_fail(struct broker_machine *machine, const char *why);
void broker_machine_serve(struct broker_machine *machine);  // the replay has ended
// Sets the topic property that distinguishes a log that has lost all its entries from a new one.
void broker_machine_mark_used(struct broker_machine *machine);
bool broker_machine_is_marked_used(const struct broker_machine *machine);
void broker_machine_count_work(struct broker_machine *machine, double work);  // of its bundle
// Posts the route back to its caller. `refusal` may be NULL, and is copied.
void broker_machine_route_return(struct broker_machine_route *route,
                                 const struct broker_refusal *refusal);
// Applies the records of a stored entry. Returns false after stopping the machine.
bool broker_machine_apply(struct broker_machine *machine, struct rt_bytes entry);
// Counts bytes that the log has gained, and starts a compaction if it is due. Marks the topic as
// having records.
void broker_machine_on_log_grown(struct broker_machine *machine, uint64_t bytes);

// own_log.c
void broker_own_log_open(struct broker_machine *machine);   // the topic is ready
void broker_own_log_close(struct broker_machine *machine);  // also if it was not opened

#endif
