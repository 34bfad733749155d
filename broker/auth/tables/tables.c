// Reads the calling loop's copy of the tables.
#include <stdio.h>
#include <string.h>

#include "broker/auth/tables/neighbours.h"
#include "broker/auth/tables/tables_private.h"
#include "meta/client/records.h"

struct tables_loop *tables_own_loop(const struct broker_tables *tables) {
    return &tables->loops[tables->loop_count == 1 ? 0 : rt_loop_index(rt_loop_current())];
}

// TABLES

size_t tables_search(const struct tables_copy *copy, enum broker_table_kind kind,
                     struct rt_bytes space) {
    size_t low = 0, high = copy->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct broker_table *table = copy->tables[middle];
        if (table->kind == kind ? rt_bytes_compare(table->space, space) < 0 : table->kind < kind)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct broker_table *tables_lookup(const struct tables_copy *copy, enum broker_table_kind kind,
                                   struct rt_bytes space) {
    if (!copy) return NULL;
    size_t at = tables_search(copy, kind, space);
    struct broker_table *table = at < copy->count ? copy->tables[at] : NULL;
    return table && table->kind == kind && rt_bytes_equal(table->space, space) ? table : NULL;
}

rt_err broker_tables_get(const struct broker_tables *tables, enum broker_table_kind kind,
                         struct rt_bytes space, const struct broker_table **table) {
    const struct tables_copy *copy = tables_own_loop(tables)->copy;
    const struct broker_table *found = tables_lookup(copy, kind, space);
    *table = found && (found->count || found->damaged_count || found->is_damaged) ? found : NULL;
    return copy ? RT_OK : RT_EUNREACHABLE;
}

struct rt_bytes broker_tables_namespace_at(const struct broker_tables *tables,
                                           enum broker_table_kind kind, size_t number) {
    const struct tables_copy *copy = tables_own_loop(tables)->copy;
    size_t at = copy ? tables_search(copy, kind, RT_BYTES("", 0)) + number : 0;
    bool exists = copy && at < copy->count && copy->tables[at]->kind == kind;
    return exists ? copy->tables[at]->space : RT_BYTES("", 0);
}

const uint64_t *broker_tables_generation(const struct broker_tables *tables) {
    return &tables_own_loop(tables)->generation;
}

struct rt_bytes broker_tables_secret(const struct broker_tables *tables) {
    const struct tables_copy *copy = tables_own_loop(tables)->copy;
    return copy && copy->has_secret ? RT_BYTES(copy->secret, TABLES_SECRET_SIZE) : RT_BYTES("", 0);
}

// ENTRIES

static rt_err entry_get_checked(const struct bucket_entry *found,
                                const struct broker_entry **entry) {
    if (found->is_damaged) return RT_ECORRUPT;
    *entry = &found->entry;
    return RT_OK;
}

rt_err broker_table_find(const struct broker_table *table, struct rt_bytes key,
                         const struct broker_entry **entry) {
    *entry = NULL;
    if (!table) return RT_ENOTFOUND;
    const struct bucket *bucket = table->buckets[bucket_number(table->kind, key)];
    if (table->is_damaged || (bucket && bucket->is_damaged)) return RT_ECORRUPT;
    const struct bucket_entry *found = bucket_find(bucket, key);
    return found ? entry_get_checked(found, entry) : RT_ENOTFOUND;
}

rt_err broker_table_next(const struct broker_table *table, struct rt_bytes after,
                         const struct broker_entry **entry) {
    *entry = NULL;
    if (!table) return RT_ENOTFOUND;
    if (table->is_damaged) return RT_ECORRUPT;
    unsigned first = after.size ? bucket_number(table->kind, after) : 0;
    for (unsigned number = first; number < bucket_count(table->kind); number++) {
        const struct bucket *bucket = table->buckets[number];
        if (!bucket) continue;
        if (bucket->is_damaged) return RT_ECORRUPT;
        size_t at = number == first ? bucket_search(bucket, after) : 0;
        if (at < bucket->count && rt_bytes_equal(bucket->entries[at].entry.key, after)) at++;
        if (at < bucket->count) return entry_get_checked(&bucket->entries[at], entry);
    }
    return RT_ENOTFOUND;
}

static_assert((int)BROKER_SPACE_TABLE_BUCKETS == (int)BUCKETS_OF_OTHERS);

unsigned broker_table_bucket_of(enum broker_table_kind kind, struct rt_bytes key) {
    return bucket_number(kind, key);
}

rt_err broker_table_bucket_entry(const struct broker_table *table, unsigned bucket, size_t number,
                                 const struct broker_entry **entry) {
    const struct bucket *found = table ? table->buckets[bucket] : NULL;
    *entry = NULL;
    if ((table && table->is_damaged) || (found && found->is_damaged)) return RT_ECORRUPT;
    return found && number < found->count ? entry_get_checked(&found->entries[number], entry)
                                          : RT_ENOTFOUND;
}

size_t broker_table_count(const struct broker_table *table) {
    return table ? table->count : 0;
}

rt_err broker_tables_find(const struct broker_tables *tables, enum broker_table_kind kind,
                          struct rt_bytes space, struct rt_bytes key,
                          const struct broker_entry **entry) {
    const struct broker_table *table;
    rt_err err = broker_tables_get(tables, kind, space, &table);
    *entry = NULL;
    return err ? err : broker_table_find(table, key, entry);
}

// WATCHES

void broker_tables_watch(struct broker_tables *tables, struct broker_tables_watch *watch) {
    broker_tables_unwatch(watch);
    rt_list_push_back(&tables_own_loop(tables)->watches, &watch->link);
}

void broker_tables_unwatch(struct broker_tables_watch *watch) {
    if (watch->link.next) rt_list_remove(&watch->link);
}

// NAMESPACE IDS. The id is a member of the record, so it survives a copy to another metadata
// service. Without the member it is the record's creation time, so it survives when Apache's
// brokers drop unknown members.

void broker_namespace_id(const struct meta_record_op *read, const json_t *record,
                         char id[BROKER_NAMESPACE_ID_SIZE]) {
    const char *given = json_string_value(json_object_get(record, BROKER_NAMESPACE_ID));
    size_t size = given ? strlen(given) : 0;
    if (size && size < BROKER_NAMESPACE_ID_SIZE && strspn(given, "0123456789abcdef-") == size)
        memcpy(id, given, size + 1);
    else
        snprintf(id, BROKER_NAMESPACE_ID_SIZE, "%llx-%llx", (unsigned long long)read->made_ms,
                 (unsigned long long)read->made_zxid);
}
