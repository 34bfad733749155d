// The state that follow.c and readings.c share.
#ifndef GEMINGA_BROKER_AUTH_TABLES_FOLLOW_INTERNAL_H
#define GEMINGA_BROKER_AUTH_TABLES_FOLLOW_INTERNAL_H

#include "broker/auth/tables/tables_private.h"
#include "meta/client/records.h"
#include "runtime/hash.h"
#include "runtime/work.h"

#define POLICIES_PATH "/admin/policies/"

enum { READS_MAX = 16 };  // at a time, with the parsing of their records

enum node_type {
    NODE_ROOT,     // has the secret, the buckets of the cluster and the folders
    NODE_FORMERS,  // has the users of 0.3
    NODE_FOLDER,   // has the buckets of a namespace, whose record is read with it
    NODE_FORMER,
    NODE_BUCKET
};
enum { LEVEL_OF_ENDS = 3, LEVELS };  // The buckets of BROKER_TABLE_ENDS are read last.

struct node {
    UT_hash_handle hh;
    struct rt_list due;
    enum node_type type;
    unsigned level;
    bool has_failed;  // the last read has, which was logged
    bool is_behind;   // It is the root or a bucket of ends, and that failure can pass.
    // Set only for the root and for folders. `id` is "" if the namespace does not exist or is not
    // known.
    struct rt_buf space;
    char id[BROKER_NAMESPACE_ID_SIZE];
    bool is_listed;     // with this id
    bool has_warned;    // of records of other namespaces that are kept
    uint64_t stale_ns;  // since when it has records of other namespaces; 0: it has none
    char path[];
};

struct reading {
    struct tables_follower *follower;
    struct node *node;  // NULL: unused
    struct meta_record_op op;
    struct rt_arena arena;
    bool has_offered_secret;
    const struct rt_bytes *names;  // of the records that are being deleted
    size_t name_count;
    // Of a bucket.
    const struct node *folder;
    enum broker_table_kind kind;
    unsigned number;
    struct rt_work work;
    json_t *formers;
    struct bucket *bucket;
};

struct tables_follower {
    struct broker_tables *tables;
    struct meta_records *records;
    struct rt_loop *loop;
    bool needs_secret;
    struct node *nodes, *root, *formers_top;
    unsigned behind_count;           // of nodes
    struct meta_client_watch watch;  // for all nodes
    struct rt_list due[LEVELS];
    struct rt_list syncs;  // that wait for the next round
    struct rt_timer next_round, retry, sweep;
    json_t *formers[BUCKETS_OF_USERS];  // for each bucket the users of 0.3, by name

    // The round.
    bool is_running, has_revisited_root;
    unsigned level, reading_count;
    struct rt_list queue, served_syncs;
    struct reading readings[READS_MAX];
    void (*reading_ended)(struct tables_follower *self);
    struct rt_task published, *stopped;
};

// readings.c
struct node *follower_find(const struct tables_follower *self, struct rt_bytes path);
// Adds a node to be read. A node that is already known is read again only if `rereads` is set.
struct node *follower_add(struct tables_follower *self, enum node_type type, struct rt_bytes path,
                          bool rereads);
void follower_mark_due(struct tables_follower *self, struct node *node);  // as due; accepts NULL
void follower_forget(struct tables_follower *self, struct node *node);
void follower_schedule_round(struct tables_follower *self);
// Reads the node into the draft, and calls `reading_ended` in a later turn. Returns false and does
// nothing if the node is a bucket of a deleted namespace.
bool follower_read(struct reading *reading);

#endif
