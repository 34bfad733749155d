// The tables of users, rules and quotas in the metadata service, and their copy in a broker.
//
// A table maps keys to JSON values. A key's hash selects one of the table's buckets, each of which
// is a record. The first loop follows the records, and hands parsed buckets, which never change, to
// all loops. So reading needs no lock and no I/O. While the metadata service is away, the last
// state holds.
//
// Loop: reading and watching on any loop of the machine; the rest on the first.
#ifndef GEMINGA_BROKER_AUTH_TABLES_TABLES_H
#define GEMINGA_BROKER_AUTH_TABLES_TABLES_H

#include <jansson.h>

#include "runtime/arena.h"
#include "runtime/list.h"
#include "runtime/loop.h"

struct broker_tables;
struct broker_table;
struct meta_record_op;
struct meta_records;

enum broker_table_kind {
    BROKER_TABLE_USERS,   // one for the cluster, by name; values are struct broker_user (user.h)
    BROKER_TABLE_RULES,   // one for each namespace, by principal
    BROKER_TABLE_QUOTAS,  // one for each namespace: Kafka's client quotas, which are not parsed
    // One for the cluster, by namespace: {"ms": time of its last deletion}. Values are not parsed.
    BROKER_TABLE_ENDS,
    BROKER_TABLE_ORIGINS,  // one for each namespace, by topic (broker/auth/origins.h)
    BROKER_TABLE_OWNERS,   // one for each namespace, by group or id (broker/auth/owners.h)
    BROKER_TABLE_KINDS
};
enum { BROKER_TABLE_KEY_BYTES_MAX = 1024, BROKER_TABLE_VALUE_BYTES_MAX = 512 << 10 };

// How the values of a kind are parsed. Both functions are pure and run on any thread.
struct broker_table_form {
    // `key` lives as long as `arena`, `json` only for the call. All loops read the value
    // concurrently, so it must not change. On an error, an edit is refused, and a stored entry
    // counts as damaged.
    rt_err (*parse)(struct rt_bytes key, const json_t *json, struct rt_arena *arena, void **value,
                    struct rt_why *why);
    void (*release)(void *value);                // frees what is not in the arena; may be NULL
    size_t (*outside_bytes)(const void *value);  // how much that is; NULL if `release` is
};

// READING. Tables and entries are valid until the caller returns to its loop.

struct broker_entry {
    struct rt_bytes key;   // UTF-8 without NUL, with a NUL behind it
    struct rt_bytes text;  // the value as JSON
    const void *value;     // the result of the form's `parse`; NULL if the kind has no form
};

// Finds a table. `space` is "tenant/namespace", or empty for a table of the cluster. `table` is
// NULL if there are no entries. Fails with RT_EUNREACHABLE until the first copy is complete.
rt_err broker_tables_get(const struct broker_tables *tables, enum broker_table_kind kind,
                         struct rt_bytes space, const struct broker_table **table);
// `table` may be NULL in the next three functions. Fails with RT_ENOTFOUND if there is no such
// entry, and with RT_ECORRUPT if its bucket is damaged, so that nothing is known.
rt_err broker_table_find(const struct broker_table *table, struct rt_bytes key,
                         const struct broker_entry **entry);
// Finds the entry after the key `after`, which need not exist, or the first entry if `after` is
// empty. The order is that of the buckets, and the same on all brokers. Fails with RT_ENOTFOUND at
// the end of the table, and RT_ECORRUPT if a damaged bucket follows.
rt_err broker_table_next(const struct broker_table *table, struct rt_bytes after,
                         const struct broker_entry **entry);
size_t broker_table_count(const struct broker_table *table);
// broker_tables_get and broker_table_find in one.
rt_err broker_tables_find(const struct broker_tables *tables, enum broker_table_kind kind,
                          struct rt_bytes space, struct rt_bytes key,
                          const struct broker_entry **entry);
// Returns the namespace of the table with this number, in the order of the names, or an empty text
// if there are no more. The table may have lost all its entries.
struct rt_bytes broker_tables_namespace_at(const struct broker_tables *tables,
                                           enum broker_table_kind kind, size_t number);

// Returns a pointer to the calling loop's counter of changes to any table. It is 0 until the first
// copy is complete. While it stays the same, tables and entries stay valid.
const uint64_t *broker_tables_generation(const struct broker_tables *tables);
// Returns random bytes that all brokers of the cluster share and never show. They are empty if not
// known yet, or if the tables were started without `needs_secret`.
struct rt_bytes broker_tables_secret(const struct broker_tables *tables);

// WATCHING

struct broker_tables_watch {
    // Called for each entry that is new, changed or gone, when the loop sees the whole change. An
    // empty `key` stands for any number of entries. When the first copy is complete, it is called
    // once for each kind with an empty `space` and `key`. It may end any watch.
    void (*changed)(struct broker_tables_watch *watch, enum broker_table_kind kind,
                    struct rt_bytes space, struct rt_bytes key);
    struct rt_list link;  // private; zeroed at first
};
// Watches the changes that the calling loop sees. Each watch gets all of them, so a loop has few.
void broker_tables_watch(struct broker_tables *tables, struct broker_tables_watch *watch);
void broker_tables_unwatch(struct broker_tables_watch *watch);  // harmless if it does not watch

// OPENING AND CLOSING

// `forms` is static, and has a member for each kind. Without a machine there is one loop.
struct broker_tables *broker_tables_new(struct rt_machine *machine,
                                        const struct broker_table_form *const *forms);
// `records` are those of the first loop, and stay open until the tables have stopped.
void broker_tables_start(struct broker_tables *tables, struct meta_records *records,
                         bool needs_secret);
// For a server without a metadata service, and for tests: the copy is complete and empty.
void broker_tables_start_empty(struct broker_tables *tables);
// Call this when no edit is in progress. The tables stay readable.
void broker_tables_stop(struct broker_tables *tables, struct rt_task *stopped);
void broker_tables_free(struct broker_tables *tables);  // It was not started, or it has stopped.

// The id that distinguishes a namespace from earlier and later ones of the same name: the member
// BROKER_NAMESPACE_ID of its record, or else the record's creation time. `read` is the operation
// that read `record`.
#define BROKER_NAMESPACE_ID "geminga_id"
enum { BROKER_NAMESPACE_ID_SIZE = 40 };
void broker_namespace_id(const struct meta_record_op *read, const json_t *record,
                         char id[BROKER_NAMESPACE_ID_SIZE]);

#endif
