#include "broker/auth/grant_records.h"

#include <string.h>

#include "runtime/hash.h"
#include "runtime/mem.h"

// A parsed record takes about ten times the memory of its text. The newest record is kept whatever
// its size.
enum { BYTES_MAX = 4 << 20, ITEM_BYTES = 256 };

struct grant_record {
    UT_hash_handle hh;
    json_t *parsed;
    size_t bytes;
    // The version and the creation zxid and time together identify the content, because a recreated
    // record restarts at version 0.
    int32_t version;
    int64_t made_zxid, made_ms;
    char path[];
};

static struct grant_record *item_find(const struct broker_grant_records *records,
                                      const char *path) {
    struct grant_record *item = NULL;
    HASH_FIND(hh, records->items, path, strlen(path), item);
    return item;
}

static void item_append(struct broker_grant_records *records, struct grant_record *item) {
    HASH_ADD_KEYPTR(hh, records->items, item->path, strlen(item->path), item);
}

static void item_free(struct broker_grant_records *records, struct grant_record *item) {
    HASH_DEL(records->items, item);
    records->bytes -= item->bytes;
    json_decref(item->parsed);
    rt_free(item);
}

bool broker_grant_records_have(const struct broker_grant_records *records, const char *path) {
    return item_find(records, path) != NULL;
}

json_t *broker_grant_records_find(struct broker_grant_records *records, const char *path,
                                  const struct meta_record_op *op) {
    struct grant_record *item = item_find(records, path);
    if (!item || item->version != op->version || item->made_zxid != op->made_zxid ||
        item->made_ms != op->made_ms)
        return NULL;
    HASH_DEL(records->items, item);
    item_append(records, item);
    return json_incref(item->parsed);
}

void broker_grant_records_keep(struct broker_grant_records *records, const char *path,
                               const struct meta_record_op *op, json_t *record) {
    struct grant_record *item = item_find(records, path);
    size_t bytes = op->data.size + ITEM_BYTES, path_size = strlen(path) + 1;
    if (item) item_free(records, item);
    while (records->items && records->bytes + bytes > BYTES_MAX) item_free(records, records->items);
    item = rt_alloc_zero(1, sizeof(*item) + path_size);
    memcpy(item->path, path, path_size);
    item->parsed = json_incref(record);
    item->bytes = bytes;
    item->version = op->version;
    item->made_zxid = op->made_zxid;
    item->made_ms = op->made_ms;
    records->bytes += bytes;
    item_append(records, item);
}

void broker_grant_records_fini(struct broker_grant_records *records) {
    while (records->items) item_free(records, records->items);
}
