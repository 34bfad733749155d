// Shared by the files of the ledger client (ledger_*.c).
#ifndef GEMINGA_BOOKIE_CLIENT_LEDGER_INTERNAL_H
#define GEMINGA_BOOKIE_CLIENT_LEDGER_INTERNAL_H

#include "bookie/client/ledger.h"
#include "bookie/client/recovery.h"
#include "bookie/client/writer.h"

struct ledger_client {
    struct rt_loop *loop;
    struct ledger_client_options options;
    struct rt_list ledgers, recoveries;
    struct rt_list reads;      // entry reads that may still be sent to another replica
    struct rt_list creations;  // creations that wait until registry and topology are ready
    struct rt_timer tick;
    struct rt_timer lac_due;      // for explicit LACs
    struct ledger_space *spaces;  // uthash, by bookie id
    struct rt_timer space_due;
    bool space_again;  // the timer is due early because a bookie did not answer
    struct bookie_registry_listener listener;
    bool is_paused, has_completed;   // cut.h; an add has completed since the pause began
    struct rt_buf held;              // answers to adds that have arrived during the pause
    struct ledger_archive *archive;  // archive.h; may be NULL
    struct rt_list grown;  // cut.h: the ledgers that ledger_client_take_grown_ends will report
    bool has_dropped_grown;          // one of them was freed while it was open
    bool has_copies;                 // it has opened a copy for writing
    unsigned holds;
    struct rt_task *closed;
};
void ledger_client_hold(struct ledger_client *client);
void ledger_client_drop(struct ledger_client *client);

// CHANGES OF THE METADATA, by compare and set: `apply` makes the change on a copy of the current
// metadata. If another client has changed them meanwhile, they are read again and `apply` is called
// again.
struct ledger_update {
    struct ledger *ledger;
    struct ledger_store_op op;
    struct rt_arena arena;
    struct proto_ledger_metadata next;
    // Makes the change in `next`, a copy of the ledger's metadata; new memory comes from `arena`.
    // RT_EEXIST: nothing has to be written. Any other error ends the update.
    rt_err (*apply)(struct ledger_update *update);
    void (*done)(struct ledger_update *update, rt_err err);  // may free the update
};
void ledger_update_start(struct ledger_update *update, struct ledger *ledger);

// Appends a segment, after removing those that begin at first_entry or later.
void ledger_metadata_put(struct proto_ledger_metadata *metadata, struct rt_arena *arena,
                         int64_t first_entry, const struct rt_bytes *ensemble);

// Returns the value of a key of the custom metadata; NULL: it is absent.
const struct rt_bytes *ledger_custom_find(const struct proto_ledger_metadata *metadata,
                                          const char *key);
// Replaces the value of a key, which is borrowed. NULL removes the key.
void ledger_custom_set(struct proto_ledger_metadata *metadata, const char *key,
                       const struct rt_bytes *value, struct rt_arena *arena);
// The token in LEDGER_COPY_KEY (ledger_copy.h). 0: the ledger is no open copy.
uint64_t ledger_copy_token(const struct proto_ledger_metadata *metadata);
void ledger_copy_token_set(struct proto_ledger_metadata *metadata, uint64_t token,
                           struct rt_arena *arena);

// Metadata that say which bookies have the entries.
struct ledger_places {
    const struct proto_ledger_metadata *metadata;
    int32_t version;
};

// Ensemble changes of a writer.
struct ledger_changes {
    struct ledger_change change;  // the one under way, or the last one
    uint64_t started_ns;          // of that change
    struct ledger_update update;
    unsigned in_a_row;      // changes with the same first entry
    struct rt_timer pause;  // before the next one
    // The segments with bookies that a recovery has replaced. It writes them to the metadata when
    // it closes the ledger.
    struct proto_ledger_metadata tail;
    struct rt_arena tail_arena;
    char *successors[];  // the new bookie of each slot; NULL: unchanged
};

// A broker may have a million open ledgers, so the state of rare operations is allocated when they
// begin.
struct ledger {
    struct rt_list link;
    struct ledger_client *client;
    int64_t id;
    struct ledger_shape shape;
    struct proto_ledger_keys keys;
    struct rt_arena arena;  // of the metadata
    const struct proto_ledger_metadata *metadata;
    int32_t version;
    unsigned holds;
    struct ledger_end seen;  // of a follower: the highest LAC that a bookie has told
    // Slots that were slow or failed in any segment; only a hint for the order of replicas.
    uint64_t avoided;
    uint64_t avoided_ns;  // when a slot was last added
    bool avoids_batches;  // a batch read has failed; entries are read one by one
    uint32_t entry_size;  // estimate for reads: the largest recent entry, or the ledger's mean

    // WRITING, also by a recovery
    struct ledger_writer *writer;  // NULL: opened for reading
    struct rt_list grown;
    uint64_t copy_token;  // of the writer of a copy; 0: another ledger
    bool recovers, is_pumping;
    bool pump_is_due;
    int64_t bulk_end;  // one more than the id of the last entry of BOOKIES_BULK_BYTES
    char **ensemble;   // ids of the bookies that the writer sends to
    struct rt_task pump;
    void (*pumped)(struct ledger *ledger);  // what waits for the writer: a close or a recovery
    struct ledger_changes *changes;         // NULL: the ensemble was never changed
    // Stored metadata that a read has found to be newer. Only reads use them: the writer's own are
    // the base of its changes, and a recovery may have closed the ledger behind its last add.
    struct ledger_places moved;
    struct rt_arena moved_arena;
    // For explicit LACs: the writer's next entry when the timer last fired, and the last LAC sent.
    int64_t next_before, lac_sent;
    struct ledger_op *closing;
    struct ledger_update *closing_update;  // NULL: the end of the ledger is not being written
    struct recovery *recovery;             // NULL: none is under way
};
void ledger_hold(struct ledger *ledger);
void ledger_drop(struct ledger *ledger);
struct ledger *ledger_new(struct ledger_client *client, int64_t id);
void ledger_set_metadata(struct ledger *ledger, const struct proto_ledger_metadata *metadata,
                         int32_t version);
// The newest metadata that the handle knows. They are right for every confirmed entry, because no
// add completes while the ensemble changes.
struct ledger_places ledger_places(const struct ledger *ledger);
// Lets reads use these stored metadata, unless the handle knows newer ones.
void ledger_follow_places(struct ledger *ledger, const struct proto_ledger_metadata *metadata,
                          int32_t version);
void ledger_operation_finish(struct rt_loop *loop, struct ledger_op *op, rt_err err);

static inline void ledger_entry_size_note(struct ledger *ledger, size_t size) {
    enum { FORGET_SHARE = 16 };
    ledger->entry_size -= ledger->entry_size / FORGET_SHARE;
    if (size > ledger->entry_size) ledger->entry_size = (uint32_t)size;
}

static inline void ledger_growth_note(struct ledger *ledger) {
    if (!rt_list_is_linked(&ledger->grown))
        rt_list_push_back(&ledger->client->grown, &ledger->grown);
}

rt_err ledger_err_of(enum bookies_result result);

// OPENING (ledger_open.c)

void ledger_open_init(struct ledger_client *client, struct ledger_open *open,
                      ledger_open_done_fn *done);
void ledger_open_finish(struct ledger_open *open, rt_err err);  // frees the handle after an error
// Creates a ledger with open->metadata, which have no segment yet.
void ledger_creation_start(struct ledger_open *open);
// Lets the handle open->ledger append behind `end`.
void ledger_open_writer_start(struct ledger_open *open, struct ledger_end end);

// WRITING (ledger_write.c, ledger_change.c, ledger_close.c)

void ledger_writer_start(struct ledger *ledger, const struct ledger_writer_options *options);
void ledger_writer_pump(struct ledger *ledger);
void ledger_answers_release(struct ledger_client *client);  // those of `held`, in their order
rt_err ledger_write_again(struct ledger *ledger, struct rt_slice payload, int64_t length);
// Replaces the bookies in the slots of `change`. If the metadata have to be written for that,
// `written` is called then, and has to call ledger_change_finish.
void ledger_change_start(struct ledger *ledger, const struct ledger_change *change,
                         void (*written)(struct ledger_update *update, rt_err err));
void ledger_change_finish(struct ledger *ledger, rt_err err);
void ledger_slow_bookies_replace(struct ledger_client *client);  // with each tick
void ledger_copies_tick(struct ledger_client *client);
void ledger_pump_later(struct ledger *ledger);
void ledger_explicit_lac_init(struct ledger_client *client);  // starts the timer of explicit LACs

// Chooses a new ensemble, or successors for the bookies in the slots `failed` of `members`. Writes
// ids to `chosen`, which borrow from registry and members. Returns the set of slots that have new
// bookies. `metadata` may name isolation groups.
uint64_t ledger_place(struct ledger_client *client, const struct proto_ledger_metadata *metadata,
                      const struct ledger_shape *shape, const struct rt_bytes *members,
                      uint64_t failed, struct rt_bytes *chosen, struct rt_why *why);
// The same, but chooses only bookies that are known to take a frame of this size.
uint64_t ledger_place_for_frame(struct ledger_client *client,
                                const struct proto_ledger_metadata *metadata,
                                const struct ledger_shape *shape, const struct rt_bytes *members,
                                uint64_t failed, size_t frame_size, struct rt_bytes *chosen,
                                struct rt_why *why);

// Chooses new bookies for as few members as possible so that the ensemble is in as many racks as
// the client's settings ask for. Writes ids to `chosen`, as ledger_place does. Returns the set of
// slots that have new bookies. 0: the racks are right, or there are no suitable bookies in other
// racks.
uint64_t ledger_place_spread(struct ledger_client *client,
                             const struct proto_ledger_metadata *metadata,
                             const struct ledger_shape *shape, const struct rt_bytes *members,
                             struct rt_bytes *chosen);
// True if the ensemble is in as many racks as the client's settings ask for.
bool ledger_is_spread(struct ledger_client *client, const struct ledger_shape *shape,
                      const struct rt_bytes *members);

// Chooses the ensemble of a ledger that has none: with the shape in `metadata`, or with as many of
// the preferred replicas as can be placed. Writes that shape to `metadata`.
bool ledger_ensemble_choose(struct ledger_client *client, struct proto_ledger_metadata *metadata,
                            struct ledger_preference preference, struct rt_bytes *bookies,
                            struct rt_why *why);

// ARCHIVED LEDGERS (archive.c)

// Replaces all segments by one with bookies that do not exist.
void ledger_archive_placeholders_put(struct proto_ledger_metadata *metadata,
                                     struct rt_arena *arena);

// The free disk space of bookies (ledger_space.c).
void ledger_spaces_init(struct ledger_client *client);
void ledger_spaces_changed(struct ledger_client *client);  // the registry has changed
void ledger_spaces_close(struct ledger_client *client);

// READING (ledger_read.c)

// Checks an entry that a bookie returned. RT_ECORRUPT is logged and counts as a failure of the
// bookie.
rt_err ledger_entry_verify(struct ledger *ledger, struct rt_bytes bookie, struct rt_slice body,
                           int64_t entry, struct proto_entry *out);
void ledger_reads_tick(struct ledger_client *client);

// RECOVERING (ledger_recover.c)

// Calls `done` with `open` when the recovery has ended. open->why explains an error.
void ledger_recover(struct ledger *ledger, struct ledger_open *open, ledger_open_done_fn *done);
void ledger_recoveries_tick(struct ledger_client *client);
void ledger_creations_go_on(struct ledger_client *client);

#endif
