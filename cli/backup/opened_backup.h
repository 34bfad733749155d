// A backup opened for reading single topics. Its metadata nodes are in memory, and entries are read
// on demand. It cannot be pruned while it is open. All calls block. Errors are explained in `why`.
#ifndef GEMINGA_CLI_BACKUP_OPENED_BACKUP_H
#define GEMINGA_CLI_BACKUP_OPENED_BACKUP_H

#include "broker/names/mirrors.h"
#include "broker/names/topic.h"
#include "broker/storage/backup/restore.h"
#include "proto/pulsar/managed_ledger.h"
#include "runtime/json/json.h"

struct opened_node {
    const char *path;
    struct rt_bytes data;
    int32_t version;
};

// Where the bookies had a ledger.
struct opened_placement {
    struct ledger_preference preference;
    const char *isolation;  // NULL: none
};

struct opened_backup {
    struct backup_restore restore;    // the caller sets what backup_restore_fetch needs, but `done`
    const struct opened_node *nodes;  // of topics, cursors, pages, schemas and policies; by path
    size_t node_count;
    struct opened_placement *placements;  // for each ledger of the manifest
    uint64_t read_bytes;                  // of packs
    struct rt_why why;

    struct rt_machine *machine;  // private from here
    struct backup_place place;
    struct rt_buf found;
    struct rt_buf commits;  // struct broker_txn_id
    bool has_commits;
    json_t *offsets[BROKER_MIRROR_FAMILIES];  // of group_offsets.c; NULL: not read yet
    struct rt_arena arena;
    struct rt_task task;
    struct rt_latch *ended;
    struct object_get get;
    struct object_delete release;
    rt_err err;
};

// Opens the backup. It must be closed even after an error.
rt_err opened_backup_open(struct opened_backup *self, struct rt_machine *machine);
void opened_backup_close(struct opened_backup *self);

const struct opened_node *opened_backup_node(const struct opened_backup *self, const char *path);
// Returns the nodes whose paths begin with `prefix`, and their number.
const struct opened_node *opened_backup_nodes(const struct opened_backup *self, const char *prefix,
                                              size_t *count);

// Decodes the record of a topic, with the rows of all its pages.
rt_err opened_backup_topic(struct opened_backup *self, const struct opened_node *node,
                           struct rt_arena *arena, struct proto_ml_info *info);
// Decodes the record of a cursor, and finds its latest state.
rt_err opened_backup_cursor(struct opened_backup *self, const struct opened_node *node,
                            struct rt_arena *arena, struct proto_ml_cursor *cursor,
                            struct proto_ml_acks *state);
// Returns the id of the compacted ledger that this cursor state names; -1: none.
int64_t opened_backup_compacted(const struct proto_ml_acks *state);
// Finds a complete ledger with at least `entries_min` entries. If `entries_min` is 0, a ledger that
// is missing from the backup counts as empty.
rt_err opened_backup_ledger(struct opened_backup *self, int64_t id, int64_t entries_min,
                            struct backup_ledger *ledger);
// Reads one piece (a run of entries) of the ledger into the arena.
rt_err opened_backup_piece(struct opened_backup *self, const struct backup_ledger *ledger,
                           size_t index, struct rt_arena *arena,
                           struct backup_piece_reader *reader);
// Reads the last entry of a ledger that has one.
rt_err opened_backup_last_entry(struct opened_backup *self, int64_t id, struct rt_arena *arena,
                                struct rt_bytes *entry);

// log_replay.c: gives each entry of the compacted topic with this path to `take`, until it fails.
typedef rt_err opened_entry_fn(void *context, struct rt_bytes entry);
rt_err opened_backup_replay(struct opened_backup *backup, const char *path, opened_entry_fn *take,
                            void *context);
// group_offsets.c: if the cursor mirrors a group's offset, sets the group's committed offset in
// `state`, or `*is_deleted` if the offset was deleted. `cursor` is the name as in the cursor's
// path.
rt_err opened_backup_mirror_correct(struct opened_backup *backup, const struct broker_name *topic,
                                    int32_t partition, const char *cursor,
                                    struct proto_ml_acks *state, bool *is_deleted,
                                    struct rt_arena *arena);
// topic_policies.c: adds the policies of a namespace's topics to `policies`, by their full names.
rt_err opened_backup_policies(struct opened_backup *backup, const char *space, json_t *policies);
// topic_commits.c: if the topic has used transactions, adds those that were committing during the
// backup to its record `info` (broker/features/transactions/restored_commits.h). `info` must have a
// ledger.
rt_err opened_backup_commits_add(struct opened_backup *backup, struct proto_ml_info *info,
                                 struct rt_arena *arena);

#endif
