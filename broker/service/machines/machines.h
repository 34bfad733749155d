// State machines on the partitions of a system topic: state of clients that outlives connections
// and brokers, such as the members and offsets of a group.
//
// A key, such as the name of a group, belongs to one partition. The broker that owns the partition
// runs its machine, on the partition's loop. The machine changes its state only by `apply`, with
// records that a quorum of bookies has stored; the next owner rebuilds the state from the same
// records. After a failed append the machine stops, and is rebuilt before it answers again.
//
// THE LOG IS COMPACTED whenever it has grown by the size of the state. So a replay gets the last
// record of each record key, in the order of the log, and may get earlier ones too. A record has to
// give the whole value of its key; an empty value deletes the key.
//
// Partitions without an owner are taken within seconds, so that timers of machines run without
// clients.
#ifndef GEMINGA_BROKER_SERVICE_MACHINES_MACHINES_H
#define GEMINGA_BROKER_SERVICE_MACHINES_MACHINES_H

#include "broker/service/resolve.h"
#include "broker/types/refusal.h"

struct broker_machine;   // the machine of one partition
struct broker_machines;  // the machines of one kind on one loop

// `key` is UTF-8, not empty, and does not begin with "geminga.".
struct broker_record {
    struct rt_bytes key, value;
};

// Its functions run on the machine's loop.
struct broker_machine_kind {
    const char *topic;  // a full name, such as "persistent://pulsar/system/__kafka_groups"
    // The partitions with which a missing topic is created. Keys are mapped by this number for
    // ever, even if the topic grows.
    uint32_t partitions;
    uint64_t compaction_bytes_min;  // [1 MiB] a log that has grown by less is not compacted
    // The kind keeps a log of opaque entries itself (own_log.h), and has no records and no `apply`.
    const struct broker_own_log_kind *own_log;

    // Returns an empty state. `context` is that of broker_machines_open() on this loop.
    void *(*open)(struct broker_machine *machine, void *context);
    // Changes the state by a record, which is borrowed, and does nothing else. An error says that
    // the record is not understood: the machine stops rather than serve a wrong state.
    rt_err (*apply)(void *state, const struct broker_record *record);
    // Called when the replay has ended. The machine may append and start its timers. May be NULL.
    void (*start)(void *state);
    // Frees the state. All appends have completed. Calls without an answer are refused afterwards,
    // and must not be answered here.
    void (*close)(void *state);
};

// Called on every loop of the broker, such as in a listener's `open_loop`. `kind` is copied, and
// `context` is borrowed. The machines stop with their topics, and the result is freed when the
// service closes.
struct broker_machines *broker_machines_open(struct broker_service *service,
                                             const struct broker_machine_kind *kind, void *context);
// The number of partitions for keys, as it was last read. 0: it is not known.
uint32_t broker_machines_count(const struct broker_machines *machines);
const struct broker_name *broker_machines_topic(const struct broker_machines *machines);

// CALLS, from any loop

// Further calls of a loop are refused while this many are under way.
enum { BROKER_MACHINE_CALLS_MAX = 100000 };

enum broker_machine_place {
    BROKER_MACHINE_ANYWHERE,
    BROKER_MACHINE_HERE,
    BROKER_MACHINE_ELSEWHERE
};

// Owned by the caller, and borrowed with its key until `done`.
struct broker_machine_call {
    struct rt_bytes key;
    const char *listener;  // whose address `owner` gets (listener.h); NULL: "pulsar"
    // Runs on the machine's loop, in the order in which the calls of a key arrive there, and only
    // while no append for the key is under way. So it decides on a state that has all earlier
    // decisions about the key. It answers at once or later. NULL: the call only finds the machine.
    void (*run)(struct broker_machine_call *call, struct broker_machine *machine, void *state);
    // Runs once on the caller's loop, in a later turn. After a refusal it is not known whether an
    // append of the call was stored. `owner` is set, with BROKER_REASON_NOT_READY, if another
    // broker has the machine. Both are valid during the call.
    void (*done)(struct broker_machine_call *call, const struct broker_refusal *refusal,
                 const struct broker_location *owner);
    // Results; not set if the metadata service was unreachable. With `names_partition`, `partition`
    // is an input that selects the machine instead of the key.
    uint32_t partition, partitions;
    bool names_partition;
    // Any value other than ANYWHERE skips the lookup of the owner. With HERE the call is refused
    // unless this broker has the machine loaded. With ELSEWHERE the call does not run, and gets
    // only its results and an empty `owner`.
    enum broker_machine_place place;

    struct broker_machine_route *route;  // private
};
void broker_machine_call_start(struct broker_machines *machines, struct broker_machine_call *call);

// WITHIN A MACHINE, on its loop

// Completes a call that `run` was given. `refusal` may be NULL, and is copied.
void broker_machine_answer(struct broker_machine_call *call, const struct broker_refusal *refusal);

struct broker_machine_write {
    // Runs once, in a later turn, in the order of the appends. If `refusal` is NULL, the records
    // are stored and applied. Otherwise they are not applied; if the machine stops, its successor
    // may find them.
    void (*done)(struct broker_machine_write *write, const struct broker_refusal *refusal);
};
enum { BROKER_MACHINE_PENDING_BYTES_MAX = 16 << 20 };
// Copies the records for a key, stores all or none, then applies them. An append without records
// proves that this broker still owns the partition. Without an append, an answer may come from a
// former owner whose metadata session has not expired yet.
//
// After an error `done` is not called. RT_EINVAL: a record has an invalid key. RT_ETOOBIG: the
// records exceed the maximum message size. RT_EBUSY: too many bytes are being stored. RT_ECLOSED:
// the machine is not serving.
rt_err broker_machine_append(struct broker_machine *machine, struct rt_bytes key,
                             const struct broker_record *records, size_t count,
                             struct broker_machine_write *write);

// Within `apply`: when the record was appended, in milliseconds since 1970.
uint64_t broker_machine_record_ms(const struct broker_machine *machine);
// Within `apply`: whether the record is from before the cut of a recovery
// (broker/records/recovery.h), so that later records of its key may be lost.
bool broker_machine_record_predates_recovery(const struct broker_machine *machine);
// Returns the epoch, which is higher than that of each earlier machine of the partition, and is
// stored before this one serves.
uint64_t broker_machine_epoch(const struct broker_machine *machine);
uint32_t broker_machine_partition(const struct broker_machine *machine);
uint32_t broker_machine_partitions(const struct broker_machine *machine);
// Whether the calls of this key reach the machine. Not for a kind with its own log.
bool broker_machine_has_key(const struct broker_machine *machine, struct rt_bytes key);
struct rt_loop *broker_machine_loop(const struct broker_machine *machine);
struct broker_service *broker_machine_service(const struct broker_machine *machine);

#endif
