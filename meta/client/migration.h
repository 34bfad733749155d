// Guard against writes to a metadata store that Pulsar is leaving. Pulsar 4.2 can migrate a
// cluster's metadata to another store; what is written to the old store during or after the
// migration is lost.
//
// The state of the migration is the record /pulsar/migration-coordinator/migration. Before Pulsar
// copies, it waits until .../participants has no children. The guard reads and watches the record,
// and registers this server by an ephemeral node below participants. When a migration starts, the
// server stops; the end of its last session, after its last write, removes the node.
//
// Loop: that of the records.
#ifndef GEMINGA_META_CLIENT_MIGRATION_H
#define GEMINGA_META_CLIENT_MIGRATION_H

#include "meta/client/records.h"

struct meta_migration {
    // Called with NULL once it is known that no migration is running: the server may start. Called
    // a last time, with a message, if the server must stop or not start: the metadata is being or
    // has been migrated, or the state may not be read. After other errors the guard logs and
    // retries. A server that may read the state but not register starts with a warning.
    void (*told)(struct meta_migration *migration, const char *problem);

    struct meta_records *records;  // private from here
    struct rt_loop *loop;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_timer again;
    bool is_busy, looks_again, is_known, is_over;
    struct rt_task *closed;
};

// The caller sets `told` and zeroes everything else.
void meta_migration_open(struct meta_migration *migration, struct rt_loop *loop,
                         struct meta_records *records);
// Call it before the records are closed. `closed` is posted when the struct is no longer in use.
void meta_migration_close(struct meta_migration *migration, struct rt_task *closed);

#endif
