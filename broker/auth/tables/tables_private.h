// The state that the files of this folder share.
#ifndef GEMINGA_BROKER_AUTH_TABLES_TABLES_PRIVATE_H
#define GEMINGA_BROKER_AUTH_TABLES_TABLES_PRIVATE_H

#include "broker/auth/tables/bucket.h"

enum { TABLES_SECRET_SIZE = 64 };

struct broker_table {
    enum broker_table_kind kind;
    struct rt_bytes space;
    char id[BROKER_NAMESPACE_ID_SIZE];   // of the namespace
    bool is_damaged;                     // as a whole
    size_t count, bytes;                 // of all buckets
    unsigned damaged_count;              // of buckets
    uint64_t generation;                 // of the first copy that has it
    struct broker_table *next_outdated;  // only for the first loop
    struct bucket *buckets[];            // NULL: empty
};

// All tables at one time. It shares the tables and buckets that have not changed with the copy
// before it.
struct tables_copy {
    uint64_t generation;
    struct broker_table **tables;  // sorted by kind and namespace
    size_t count;
    uint8_t secret[TABLES_SECRET_SIZE];
    bool has_secret;
};

struct tables_loop {
    struct rt_loop *loop;
    const struct tables_copy *copy;  // NULL: none is complete
    uint64_t generation;
    struct rt_list watches;
};

struct broker_tables {
    const struct broker_table_form *const *forms;
    struct tables_loop *loops;
    unsigned loop_count;

    // Only the first loop uses the members below, except for the task that passes a copy to the
    // loops.
    struct tables_copy *published, *draft;  // `draft` NULL: nothing has changed
    struct broker_table *outdated_tables;   // are freed when all loops have the draft
    struct bucket *outdated_buckets;
    struct rt_task handing, *handed;
    unsigned handing_to;

    struct meta_records *records;
    struct tables_follower *follower;
    struct rt_list editors;
};

// tables.c. `copy` may be NULL. Also finds a table without entries.
struct broker_table *tables_lookup(const struct tables_copy *copy, enum broker_table_kind kind,
                                   struct rt_bytes space);
// Returns the index of the first table that does not sort before this kind and namespace.
size_t tables_search(const struct tables_copy *copy, enum broker_table_kind kind,
                     struct rt_bytes space);
struct tables_loop *tables_own_loop(const struct broker_tables *tables);

// draft.c, on the first loop. No changes are allowed from tables_publish until `published` runs.
const struct tables_copy *tables_latest(const struct broker_tables *tables);  // may be NULL
// Takes over `bucket`, which may be NULL. `id` is that of the namespace, or "".
void tables_put_bucket(struct broker_tables *tables, enum broker_table_kind kind,
                       struct rt_bytes space, const char *id, unsigned number,
                       struct bucket *bucket);
// Removes all tables of a namespace. With `is_damaged` they then count as unknown, not as empty.
void tables_reset(struct broker_tables *tables, struct rt_bytes space, bool is_damaged);
void tables_set_secret(struct broker_tables *tables, const uint8_t secret[TABLES_SECRET_SIZE]);
// Hands the draft to all loops, and defers `published`. The first call completes the first copy.
void tables_publish(struct broker_tables *tables, struct rt_task *published);
// Returns the budget that the tables of this namespace are charged to. The caller must drop
// `account`.
struct rt_budget *tables_budget(const struct broker_tables *tables, struct rt_bytes space,
                                struct rt_account **account);

// readings.c. Whether this user has a record below TABLES_FORMER_USERS_PATH.
bool tables_has_legacy_user(const struct broker_tables *tables, struct rt_bytes name);

#endif
