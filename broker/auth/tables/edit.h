// Changes entries of one table (tables.h). Listeners use broker/service/manage/table_edits.h.
//
// An edit waits until the copy is current, and writes each bucket that it changes with the version
// of the copy. After a conflict it repeats that for the bucket. It is atomic only within a bucket.
// A broker makes the edits of one tenant, and those of the cluster's tables, one after the other.
//
// Loop: the first, between the start and the stop of the tables.
#ifndef GEMINGA_BROKER_AUTH_TABLES_EDIT_H
#define GEMINGA_BROKER_AUTH_TABLES_EDIT_H

#include "broker/auth/tables/tables.h"

enum broker_entry_change {
    BROKER_ENTRY_UNCHANGED,
    BROKER_ENTRY_CREATED,
    BROKER_ENTRY_CHANGED,
    BROKER_ENTRY_REMOVED
};

struct broker_table_item {
    struct rt_bytes key;  // an item with an empty key is left alone
    // The results. `err` is that of `merge`, RT_EINVAL for a bad key or value, or RT_ETOOBIG if a
    // limit is reached. Then the item has changed nothing.
    enum broker_entry_change change;
    rt_err err;
    const char *why;
};

// Owned by the caller. What it points to is borrowed until `done`.
struct broker_table_edit {
    enum broker_table_kind kind;
    struct rt_bytes space;
    struct broker_table_item *items;  // those of one key act in their order
    size_t count;
    bool is_dry_run;
    struct rt_arena *arena;  // for the texts of the results
    // Changes or replaces `*value`, a copy of the entry's value; NULL: there is none, or it is to
    // be removed. It may be called for an item again, with a newer value.
    rt_err (*merge)(struct broker_table_edit *edit, size_t item, json_t **value,
                    struct rt_why *why);
    // Called once, in a later turn. With RT_OK all loops see the changes; after an error some may
    // have been made. Fails with RT_ENOTFOUND if the namespace does not exist, RT_EREADONLY if
    // policies are frozen, RT_ECORRUPT if a record is damaged, RT_EAGAIN after too many conflicts,
    // RT_ETIMEDOUT if the metadata service is unreachable, or RT_ECANCELED.
    void (*done)(struct broker_table_edit *edit, rt_err err);
    // `merge` may set this to the key of another entry that its decision relies on, at most one per
    // bucket. The edited bucket is then written only if that entry's bucket is unchanged, too.
    struct rt_bytes relied_on;
    struct table_editor *editor;  // private; NULL: the edit is not under way
};
void broker_table_edit_start(struct broker_table_edit *edit, struct broker_tables *tables);
void broker_table_edit_cancel(struct broker_table_edit *edit);  // harmless if it is not under way

// Waits until all loops see every change that was made before the call. It also waits for the first
// copy, and while the metadata service is unreachable.
struct broker_tables_sync {
    void (*done)(struct broker_tables_sync *sync);  // in a later turn; not after the stop
    struct rt_list link;                            // private; zeroed at first
};
void broker_tables_sync(struct broker_tables *tables, struct broker_tables_sync *sync);
// Cancels the sync without calling `done`. Returns whether it was waiting.
bool broker_tables_sync_cancel(struct broker_tables_sync *sync);

#endif
