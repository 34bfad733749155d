// The managed ledger: the append-only log of a topic, as in Pulsar, with Pulsar's records and paths
// (docs/protocols/pulsar-broker.md, "Managed ledger").
//
// Entries are written to one BookKeeper ledger after another. The list of ledgers is a record in
// the metadata service, and the broker that changed this record last owns the topic. A broker that
// has lost the topic notices at its next write that the record has changed, and stops with
// RT_ELOCKED. An appended entry is kept until every durable cursor has passed it and retention
// permits its deletion.
//
// Appends do not wait for the metadata service, except for the first ledger of the topic and after
// a ledger has failed.
//
// Clients and stored records name an entry by its position (ledger id, entry id). This interface
// uses its ordinal, a sequence number without gaps (ledger_list.h).
//
// Loop: the context's. The caller owns the struct of each operation. An operation completes exactly
// once, on the loop, and never before the call that started it has returned.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_H

#include "broker/storage/log/close_queue.h"
#include "broker/storage/log/ledger_list.h"
#include "broker/storage/log/record_codec.h"
#include "broker/storage/log/source.h"
#include "meta/client/records.h"
#include "runtime/account.h"

struct managed_ledger;
struct offload_storage;  // broker/storage/offload/storage.h

// The memory limit that the tail caches of all managed ledgers of a loop share. A tail cache has a
// log's newest entries. At the limit, a log that appends drops its own oldest cached entries.
struct managed_tails {
    size_t bytes, bytes_max;
    struct managed_tenant *tenants;  // private; uthash by account
};

// Shared by the managed ledgers of a loop; outlives them.
struct managed_context {
    struct rt_loop *loop;
    struct meta_records *records;
    struct ledger_client *ledgers;
    struct managed_tails *tails;              // NULL: each managed ledger has only its own limit
    struct managed_close_queue *close_queue;  // NULL: any number may close at once
    // Used to find out whether the bookies of a cursor's ledger are registered. NULL: unknown.
    struct ledger_store *store;
    struct bookie_registry *registry;
    size_t assumed_frame_size;  // frame limit assumed for bookies that announce none
    // The kinds of storage that ledgers are read from, NULL-terminated. NULL: managed_sources.
    const struct managed_source_kind *const *sources;
    struct offload_storage *offload;  // tiered storage; NULL: there is none
    // True if autoSkipNonRecoverableData is off. A read of an entry that seems to be lost then
    // fails with RT_EUNREACHABLE, so that the reader tries again and does not skip it. absence.h
    // has the exceptions.
    bool awaits_absent;
    // True if a broker of another kind or release could take over a topic. While the outcome of a
    // rollover is unknown, appends then wait instead of going to both ledgers (managed_mirror.c).
    bool avoids_mirrors;
    // An Apache broker is registered; it reads no frame above assumed_frame_size.
    bool has_apache_brokers;
};

struct managed_events {
    // Another broker owns the topic now, and nothing can be appended. Called once. The receiver
    // closes the managed ledger.
    void (*lost)(struct managed_events *events, rt_err err);
    // A rollover has completed: appends go to a new ledger, and the record has the length of the
    // previous one. May be NULL.
    void (*rolled)(struct managed_events *events);
    // For a shadow topic: its source topic has added or deleted ledgers or entries. May be NULL.
    void (*followed)(struct managed_events *events);
};

struct managed_options {
    struct ledger_recipe recipe;  // quorums and metadata (origin.h) of new ledgers; borrowed
    uint64_t entries_max;         // [50000] per ledger
    uint64_t bytes_max;           // [2 GiB] per ledger
    uint64_t age_max_ms;          // [4 h] age at which a ledger is replaced by a new one
    uint64_t age_min_ms;  // [10 min] minimum age of a ledger before the next one; 0: no minimum
    uint64_t rollover_wait_ms;  // [100] longest wait for a new ledger; then the full one goes on
    // How long, and how many bytes of, consumed entries are kept. -1: no limit. If one of them
    // is 0, nothing is kept, as in Pulsar.
    int64_t retention_ms, retention_bytes;
    // How to reach tiered storage; valid as long as the context. NULL: the broker's settings.
    const struct offload_settings *offload;
    bool prefers_bookies;      // read offloaded ledgers from the bookies while these have them
    size_t tail_bytes;         // [1 MiB] memory for the newest entries
    size_t pending_bytes_max;  // [64 MiB] appended and not yet stored
    // managedLedgerInfoCompressionType and managedCursorInfoCompressionType, with their thresholds.
    struct broker_record_codec record, cursor_record;
    size_t page_ledgers;  // [0: no pages] ledgers per page of the list (pages/README.md)
    bool creates;         // create the topic if it does not exist
    // Creates the topic's record; NULL: meta_record_create.
    void (*record_create)(struct meta_records *records, struct meta_record_op *op,
                          struct rt_bytes path, struct rt_bytes data, meta_record_done_fn *done);
    // If true, a record with MANAGED_UNFINISHED_MARK counts as missing. Opening it would write it,
    // and the restore could then no longer fill it.
    bool spares_unfinished;
    bool is_automatic;  // if the topic is created, it gets MANAGED_AUTOMATIC_MARK
    // Name of the source topic if this is a partition of a shadow topic, valid until the topic is
    // open. Pulsar's brokers store it in the record of the partitioned topic only. NULL: none, or
    // the topic's own record has it.
    const char *shadow_source;
    // managedLedgerForceRecovery: a cursor opens even after any error of its ledger.
    bool forces_recovery;
    struct managed_events *events;
    // The tenant's account. It is charged for entries that are read, and shares the bookies fairly
    // with other accounts. Borrowed until the log has closed. NULL: none.
    struct rt_account *account;
    bool is_of_system;  // the log serves all tenants, so fair sharing never delays it
};
void managed_options_init(struct managed_options *options);  // Pulsar's defaults

// OPENING AND CLOSING

// Property of the placeholder record that a restore creates first. The restore fills the record
// only while it has version 0.
#define MANAGED_UNFINISHED_MARK "geminga.restoring"
// Property of a topic that was created because a client used its name.
#define MANAGED_AUTOMATIC_MARK "geminga.automatic"

struct managed_open;
typedef void managed_open_done_fn(struct managed_open *open, rt_err err);
struct managed_open {
    struct managed_ledger *ledger;  // the result
    struct rt_why why;
    // A caller that is about to delete the log may set this at any time before `done`. The log then
    // opens even if a ledger cannot be recovered: `unrecovered` has the error, and entries may be
    // missing.
    bool is_forced;
    rt_err unrecovered;
    managed_open_done_fn *done;  // private
};
// Opens a log, and takes it over from its previous owner. `name` is the encoded path as in Pulsar:
// "tenant/namespace/persistent/topic". A name that begins with a slash is the whole path of the
// record, for a log that is no topic. Errors: RT_ENOTFOUND; RT_ELOCKED: another broker opened the
// topic at the same time; RT_ECORRUPT: the record of the topic cannot be decoded.
void managed_ledger_open(const struct managed_context *context, struct managed_open *open,
                         const char *name, const struct managed_options *options,
                         managed_open_done_fn *done);
// Returns a managed ledger that stores nothing, for non-persistent topics. It has no records and no
// ledgers, is open at once, and nothing may be appended to it.
struct managed_ledger *managed_ledger_non_persistent(const struct managed_context *context,
                                                     const char *name);
// Closes the log. Pending operations complete first, with RT_ECLOSED if they are no longer
// possible; then `closed` runs. The caller must have ended all cursors, reads and other operations.
void managed_ledger_close(struct managed_ledger *ledger, struct rt_task *closed);

const char *managed_ledger_name(const struct managed_ledger *ledger);
const struct broker_ledger_list *managed_ledger_spans(const struct managed_ledger *ledger);
// Returns the topic's record, valid during this turn of the loop. It lacks the oldest ledgers if
// these were moved to pages (pages/rows.h).
const struct proto_ml_info *managed_ledger_info(const struct managed_ledger *ledger);
// Returns the value of a property of the topic. Empty: it has none.
struct rt_bytes managed_ledger_property(const struct managed_ledger *ledger, const char *key);
bool managed_ledger_is_terminated(const struct managed_ledger *ledger);

// SHADOW TOPICS read the ledgers of another topic, which their property BROKER_SHADOW_SOURCE names.
// They never write or delete one (managed_shadow.c).
bool managed_ledger_is_shadow(const struct managed_ledger *ledger);
// Returns the record that lists the ledgers with the topic's entries: of a shadow topic that of its
// source topic, otherwise managed_ledger_info. Valid during this turn.
const struct proto_ml_info *managed_ledger_stored(const struct managed_ledger *ledger);
// Returns the name of the managed ledger whose record managed_ledger_stored returns.
const char *managed_ledger_stored_name(const struct managed_ledger *ledger);

// APPENDING. Appends complete strictly in order.

struct managed_add;
typedef void managed_add_done_fn(struct managed_add *add, rt_err err);
struct managed_add {
    struct proto_ml_position position;  // results
    uint64_t ordinal;
    // The CRC32C of the payload, if the caller knows it. The caller may set it directly after
    // managed_ledger_append, which saves computing it.
    uint32_t crc32c;
    bool has_crc32c;
    managed_add_done_fn *done;  // private from here
    struct managed_ledger *ledger;
    struct rt_slice payload;
    struct rt_list link;
    struct ledger_add add;
    bool is_stored;  // in the current ledger
    uint64_t copy;   // number of its copy in the next ledger (managed_mirror.c); 0: none
};
// Returns the largest payload that all bookies accept and all brokers can read now. If the limit
// falls below the size of a pending append, and that append fails, `lost` is called with
// RT_ETOOBIG.
size_t managed_ledger_payload_max(const struct managed_ledger *ledger);
// Appends an entry, and takes its own reference to the payload. Errors that are returned, without a
// call of `done`: RT_EBUSY (pending_bytes_max is reached), RT_ETOOBIG, RT_ECLOSED (terminated or
// closing), RT_ELOCKED (another broker owns the topic). Errors that `done` gets: RT_EUNREACHABLE
// (too few bookies), RT_ELOCKED, RT_ECLOSED.
rt_err managed_ledger_append(struct managed_ledger *ledger, struct managed_add *add,
                             struct rt_slice payload, managed_add_done_fn *done);

// Tells a shadow topic that its source topic has stored an entry at `position`. That entry and all
// before it can be read when this completes. Fails with RT_EINVAL if there is no such position.
rt_err managed_ledger_append_copy(struct managed_ledger *ledger, struct managed_add *add,
                                  struct proto_ml_position position, managed_add_done_fn *done);

// READING

struct managed_entry {
    uint64_t ordinal;
    struct proto_ml_position position;
    struct rt_slice payload;
};
struct managed_read;
typedef void managed_read_done_fn(struct managed_read *read, rt_err err);
// Reads entries from the ordinal `first` on: at least one, at most count_max and, beyond the first
// entry, at most size_max bytes.
//
// RT_ENOTFOUND with `gone` set: the caller continues after the ordinal `gone`. The entries up to it
// were trimmed, or no storage has them and the operator permits their loss (absence.h).
// RT_ENOTFOUND with `gone` == 0: the entry has not been written yet. Any other error says nothing
// about the entry, and the caller may read again.
struct managed_read {
    uint64_t first;
    unsigned count_max;
    size_t size_max;  // 0: no limit
    bool is_shared;   // other readers need the same entries soon: reads ahead and caches
    // For searches; may be NULL. Called before the entries are fetched, with a summary of the
    // entries around `first` from the record or an index. If it returns true, the summary is
    // enough, and the read succeeds with no entries.
    bool (*suffices)(struct managed_read *read, const struct managed_outline *outline);
    struct managed_entry *entries;  // results; valid until managed_read_fini
    unsigned count;
    uint64_t gone;
    // For diagnostics: the original error and `gone`, if RT_EUNREACHABLE has replaced them (see
    // managed_context.awaits_absent).
    rt_err withheld;
    uint64_t withheld_gone;
    managed_read_done_fn *done;  // private from here
    struct managed_ledger *ledger;
    struct rt_list link;
    // With `is_shared`: the link in ledger->fetches, and the reads that wait for this read.
    struct rt_list fetch, followers;
    struct rt_task finish;
    struct ledger_read read;
    struct rt_charge charge;                   // memory for the entries being fetched
    const struct managed_source_kind *source;  // where the ledger is read from
    struct managed_handle *handle;
    bool is_second;    // this is the second source; the first one has failed
    bool is_repeated;  // this is a retry with a new handle of the same source
    rt_err doubt;      // error of a source that could not tell whether it has the entry
    rt_err err;
};
// Whether the entry is in the tail cache, so that reading it needs no I/O.
bool managed_ledger_is_in_tail(const struct managed_ledger *ledger, uint64_t ordinal);
// Starts a read; the caller has set the first five members of `read`. To read a range of entries,
// use readers/scan.h.
void managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                         managed_read_done_fn *done);
void managed_read_fini(struct managed_read *read);  // releases the payloads
// A prefetch hint: about `bytes` will be read from the ordinal `first` on. Returns whether tiered
// storage has begun to fetch them.
bool managed_ledger_expect(struct managed_ledger *ledger, uint64_t first, size_t bytes);

// UPKEEP

struct managed_op;
typedef void managed_op_done_fn(struct managed_op *op, rt_err err);

// The next version of the topic's record.
struct managed_draft {
    struct managed_ledger *owner;
    struct proto_ml_info next;
    struct proto_ml_ledger *ledgers;  // next.ledgers, for changes; has room for one more
    struct rt_arena *arena;           // memory for data that the new record points to
};
// Edits the draft. Returns whether it has changed anything.
typedef bool managed_edit_fn(struct managed_op *op, struct managed_draft *draft);

struct managed_op {
    managed_op_done_fn *done;  // private, as are all below
    struct rt_list link;
    managed_edit_fn *edit;  // NULL: deletes the record
    bool is_last;           // no entry may be appended after this operation
    uint64_t consumed, discarded;
    bool ignores_retention;
    const struct proto_ml_property *properties;  // NULL: only `property`
    size_t property_count;
    struct proto_ml_property property;
    bool removes;  // removes `property`
    rt_err err;
    struct rt_task finish;
};
// Changes the topic's record in the metadata service. Changes run one after the other. `edit` gets
// the current record, and is not called if the topic is lost before. Appends go on meanwhile.
void managed_ledger_change(struct managed_ledger *ledger, struct managed_op *op,
                           managed_edit_fn *edit, managed_op_done_fn *done);
// For a managed_edit_fn: deletes a ledger once the record is written. With `stays_offloaded` its
// copy in tiered storage stays.
void managed_draft_delete(struct managed_draft *draft, const struct proto_ml_ledger *ledger,
                          bool stays_offloaded);

// Deletes closed ledgers from the front of the list whose entries all have ordinals of at most
// `consumed` (the mark-delete position of the slowest durable cursor), as far as retention permits.
// If the current ledger is full or too old, it is replaced by a new one first.
void managed_ledger_trim(struct managed_ledger *ledger, struct managed_op *op, uint64_t consumed,
                         managed_op_done_fn *done);
// As managed_ledger_truncate for entries up to the ordinal `discarded`, and as managed_ledger_trim
// for later ones.
void managed_ledger_discard(struct managed_ledger *ledger, struct managed_op *op, uint64_t consumed,
                            uint64_t discarded, managed_op_done_fn *done);
// As managed_ledger_trim, but ignores retention. If the current ledger is completely consumed, it
// is replaced and deleted, too.
void managed_ledger_truncate(struct managed_ledger *ledger, struct managed_op *op,
                             uint64_t consumed, managed_op_done_fn *done);
// Sets one property of the topic and keeps the others, even if they change at the same time. An
// empty value removes the property. Borrows key and value until the operation is done.
void managed_ledger_set_property(struct managed_ledger *ledger, struct managed_op *op,
                                 struct rt_bytes key, struct rt_bytes value,
                                 managed_op_done_fn *done);
struct managed_release;
typedef void managed_release_done_fn(struct managed_release *release, rt_err err);
// Deletes ledgers from the bookies whose copy in tiered storage was completed more than lag_ms ago.
// The last entry of each one is read from that copy first. A ledger that cannot be read there stays
// on the bookies, and `err` says why; the next call tries again. The newest ledger with entries
// stays, too.
struct managed_release {
    int64_t lag_ms;                 // -1: no ledger is due by its lag
    uint64_t due_upto;              // ledgers that end by this ordinal are due whatever their lag
    uint64_t kept_from;             // ledgers with this or a later ordinal stay; 0: no such limit
    unsigned released;              // result: number of ledgers
    managed_release_done_fn *done;  // private from here
    struct managed_ledger *ledger;
    struct managed_op op;
    struct managed_source_open open;
    struct ledger_read read;
    const struct managed_source_kind *opening;  // NULL: `open` is not under way
    bool is_reading;
    int64_t checked;       // the ledger that was checked last
    bool stops;            // checks no further ledger
    int64_t readable[16];  // ledgers to delete from the bookies
    rt_err err;
};
void managed_ledger_release(struct managed_ledger *ledger, struct managed_release *release,
                            managed_release_done_fn *done);
// Ends a release without waiting for tiered storage, because the topic closes.
void managed_ledger_release_stop(struct managed_release *release);
// The topic closes: present and future reads do not wait for tiered storage. They use the bookies,
// or fail with RT_ECANCELED.
void managed_ledger_leave_tiered(struct managed_ledger *ledger);
// Changes how offloaded ledgers are reached and read (struct managed_options).
void managed_ledger_set_offload(struct managed_ledger *ledger,
                                const struct offload_settings *offload, bool prefers_bookies);
// Changes the limits of retention, from the next trim on.
void managed_ledger_set_retention(struct managed_ledger *ledger, int64_t ms, int64_t bytes);
// Changes the limits of size and age at which a ledger is replaced, to the values in `limits`.
void managed_ledger_set_roll_limits(struct managed_ledger *ledger,
                                    const struct managed_options *limits);
// As managed_ledger_set_property, for several properties at once. Their keys differ. A null value
// removes the property, and an empty one is stored. Borrows them until the operation is done.
void managed_ledger_set_properties(struct managed_ledger *ledger, struct managed_op *op,
                                   const struct proto_ml_property *properties, size_t count,
                                   managed_op_done_fn *done);
// Terminates the topic: nothing can be appended any more, ever. Pending entries are appended first.
// Fails with RT_EUNSUPPORTED for a shadow topic.
void managed_ledger_terminate(struct managed_ledger *ledger, struct managed_op *op,
                              managed_op_done_fn *done);
// Deletes the topic's record and its ledgers. The caller still has to close the managed ledger.
// Fails with RT_EBUSY if the topic has cursors.
void managed_ledger_delete(struct managed_ledger *ledger, struct managed_op *op,
                           managed_op_done_fn *done);

#endif
