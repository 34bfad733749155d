// A bucket of a table: its record, a JSON object of keys and values, and the parsed form, which
// does not change. Private to broker/auth/tables. Pure.
#ifndef GEMINGA_BROKER_AUTH_TABLES_BUCKET_H
#define GEMINGA_BROKER_AUTH_TABLES_BUCKET_H

#include "broker/auth/tables/tables.h"
#include "runtime/account.h"

#define TABLES_PATH "/admin/access"
#define TABLES_FORMER_USERS_PATH "/admin/scram-users"

enum {
    BUCKETS_OF_USERS = 1024,
    BUCKETS_OF_OTHERS = 256,
    BUCKET_BYTES_MAX = 900 << 10  // Apache ZooKeeper takes 1 MB by default.
};

struct bucket_entry {
    struct broker_entry entry;
    size_t bytes;  // bucket_entry_bytes
    bool is_damaged;
    bool is_former;  // a user below TABLES_FORMER_USERS_PATH, which the record does not have
};

struct bucket {
    const struct broker_table_form *form;  // NULL: values are not parsed
    struct bucket_entry *entries;          // sorted by key
    size_t count;
    bool is_damaged;  // then it has no entries
    uint64_t digest;  // of all that it was made from; the same on all brokers
    struct rt_arena arena;
    size_t bytes;  // of its entries

    // Only the first loop uses the other members.
    int32_t version;  // of the record; -1: there is none
    int64_t made_zxid;
    struct rt_charge charge;
    struct bucket *next_outdated;
};

unsigned bucket_count(enum broker_table_kind kind);
unsigned bucket_number(enum broker_table_kind kind, struct rt_bytes key);
bool bucket_kind_has_namespaces(enum broker_table_kind kind);

// Appends the path of the folder with a namespace's buckets; for an empty `space` TABLES_PATH.
void bucket_folder_path(struct rt_bytes space, struct rt_buf *path);
// `id` is that of the namespace, or "".
void bucket_path(enum broker_table_kind kind, struct rt_bytes space, const char *id,
                 unsigned number, struct rt_buf *path);
// Returns false if `name` is not that of a bucket of the namespace with this id.
bool bucket_name_parse(struct rt_bytes name, const char *id, enum broker_table_kind *kind,
                       unsigned *number);

// `formers` is NULL, or an object with legacy users. Users in the record override them.
uint64_t bucket_digest(struct rt_bytes record, const json_t *formers);
// May take some milliseconds. An empty record gives a damaged bucket.
struct bucket *bucket_parse(enum broker_table_kind kind, unsigned number,
                            const struct broker_table_form *form, struct rt_bytes record,
                            json_t *formers);
void bucket_free(struct bucket *bucket);  // accepts NULL

// Returns the memory that an entry takes, or 0 if it has no text.
static inline size_t bucket_entry_bytes(struct rt_bytes key, size_t text_size,
                                        size_t parsed_bytes) {
    return text_size ? sizeof(struct bucket_entry) + key.size + text_size + parsed_bytes : 0;
}
// Returns the index of the first entry whose key is not less than `key`.
size_t bucket_search(const struct bucket *bucket, struct rt_bytes key);
// Returns NULL if there is no such entry. `bucket` may be NULL.
const struct bucket_entry *bucket_find(const struct bucket *bucket, struct rt_bytes key);
// Appends an entry to a record that is being printed, which has to be empty at first.
void bucket_print_entry(struct rt_bytes key, struct rt_bytes text, struct rt_buf *record);
void bucket_print_end(struct rt_buf *record);

#endif
