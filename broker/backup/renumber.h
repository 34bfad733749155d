// Rewrites the records of one topic of a backup for a running cluster, in which its ledgers have
// new ids. Entries keep their numbers and their offsets. Whatever names a ledger is rewritten or
// left out. Pure.
#ifndef GEMINGA_BROKER_BACKUP_RENUMBER_H
#define GEMINGA_BROKER_BACKUP_RENUMBER_H

#include "broker/names/topic.h"
#include "proto/pulsar/managed_ledger.h"

#define BACKUP_SCHEMAS_ROOT "/schemas/"

// These return the metadata paths of a topic or partition. For a partition, the last two return the
// paths of its partitioned topic.
const char *backup_topic_path(const struct broker_name *name, struct rt_arena *arena);
const char *backup_partitioned_path(const struct broker_name *name, struct rt_arena *arena);
const char *backup_schema_path(const struct broker_name *name, struct rt_arena *arena);
// Returns the property's value, or "" if the topic has no such property.
const char *backup_property(const struct proto_ml_info *info, const char *key,
                            struct rt_arena *arena);

struct backup_renumbered {
    int64_t former, id, entries;
};
struct backup_renumbering {
    const struct backup_renumbered *ledgers;  // ascending by both ids
    size_t count;                             // at least 1
};

// Translates a position to the new ledger ids. A position in a trimmed ledger is unchanged if it
// also precedes the new ledgers. Any other position outside the topic's ledgers becomes the end of
// the preceding ledger.
struct proto_ml_position backup_renumber_position(const struct backup_renumbering *ids,
                                                  struct proto_ml_position position);
// Whether the positions in this ledger remain distinct and in order.
bool backup_renumber_is_exact(const struct backup_renumbering *ids, int64_t ledger);

// Returns the value that a property of a topic or partitioned topic has in the restored one; NULL:
// it is left out. The topic gets a new id, of which `nonce` is the random part.
const char *backup_renumber_setting(const char *key, const char *value, uint64_t nonce,
                                    struct rt_arena *arena);
// `info` has a row for each of `ids`, and no pages. `mark` is the value of BROKER_RESTORED_MARK.
void backup_renumber_topic(const struct backup_renumbering *ids, struct proto_ml_info *info,
                           const char *mark, uint64_t nonce, struct rt_arena *arena);
// Returns the offset in a cursor that mirrors a consumer group, or -1 if it has none or is another
// kind of cursor.
int64_t backup_mirror_offset(const struct proto_ml_acks *state);
// Moves the latest state of a cursor into its record. `compacted` is the new id of the compacted
// ledger, if the cursor names one.
void backup_renumber_cursor(const struct backup_renumbering *ids, const struct proto_ml_acks *state,
                            int64_t compacted, struct proto_ml_cursor *cursor,
                            struct rt_arena *arena);

#endif
