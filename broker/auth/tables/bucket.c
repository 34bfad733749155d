#include "broker/auth/tables/bucket.h"

#include <stdlib.h>

#include "broker/names/topic.h"
#include "runtime/digest/crc32c.h"
#include "runtime/digest/siphash.h"
#include "runtime/json/json.h"
#include "runtime/text/hex.h"

enum { NUMBER_DIGITS = 3 };

// NUMBERS AND NAMES, which are part of the stored format

static const char *const kind_prefixes[BROKER_TABLE_KINDS] = {
    [BROKER_TABLE_USERS] = "users.",     [BROKER_TABLE_RULES] = "rules.",
    [BROKER_TABLE_QUOTAS] = "quotas.",   [BROKER_TABLE_ENDS] = "ends.",
    [BROKER_TABLE_ORIGINS] = "origins.", [BROKER_TABLE_OWNERS] = "owners."};

unsigned bucket_count(enum broker_table_kind kind) {
    return kind == BROKER_TABLE_USERS ? BUCKETS_OF_USERS : BUCKETS_OF_OTHERS;
}

unsigned bucket_number(enum broker_table_kind kind, struct rt_bytes key) {
    return rt_crc32c(0, key) & (bucket_count(kind) - 1);
}

bool bucket_kind_has_namespaces(enum broker_table_kind kind) {
    return kind == BROKER_TABLE_RULES || kind == BROKER_TABLE_QUOTAS ||
           kind == BROKER_TABLE_ORIGINS || kind == BROKER_TABLE_OWNERS;
}

void bucket_folder_path(struct rt_bytes space, struct rt_buf *path) {
    rt_buf_print(path, TABLES_PATH "%s", space.size ? "/" : "");
    broker_name_encode(space, path);
}

void bucket_path(enum broker_table_kind kind, struct rt_bytes space, const char *id,
                 unsigned number, struct rt_buf *path) {
    bucket_folder_path(space, path);
    rt_buf_print(path, "/%s%0*x%s%s", kind_prefixes[kind], NUMBER_DIGITS, number, *id ? "." : "",
                 id);
}

bool bucket_name_parse(struct rt_bytes name, const char *id, enum broker_table_kind *kind,
                       unsigned *number) {
    for (*kind = 0; *kind < BROKER_TABLE_KINDS; ++*kind) {
        struct rt_bytes prefix = rt_bytes_of(kind_prefixes[*kind]);
        struct rt_bytes digits = rt_bytes_skip(name, prefix.size);
        struct rt_bytes rest = rt_bytes_skip(digits, NUMBER_DIGITS);
        uint64_t value;
        if (!rt_bytes_starts_with(name, prefix) || digits.size < NUMBER_DIGITS ||
            !rt_hex_read_lower((const char *)digits.data, NUMBER_DIGITS, &value) ||
            value >= bucket_count(*kind))
            continue;
        *number = (unsigned)value;
        if (!bucket_kind_has_namespaces(*kind)) return !*id && !rest.size;
        return *id && rt_bytes_starts_with(rest, RT_BYTES_LITERAL(".")) &&
               rt_bytes_equal(rt_bytes_skip(rest, 1), rt_bytes_of(id));
    }
    return false;
}

// PARSING

uint64_t bucket_digest(struct rt_bytes record, const json_t *formers) {
    uint64_t digest = rt_siphash(0, 0, record);
    struct rt_buf text = {0};
    for (void *at = json_object_iter((json_t *)formers); at;
         at = json_object_iter_next((json_t *)formers, at)) {
        rt_buf_clear(&text);
        rt_buf_print(&text, "%s:", json_object_iter_key(at));
        rt_json_print(json_object_iter_value(at), &text);
        digest += rt_siphash(0, 1, rt_buf_bytes(&text));
    }
    rt_buf_fini(&text);
    return digest;
}

static void entry_add(struct bucket *bucket, const char *key, const json_t *json, bool is_former,
                      struct rt_buf *scratch) {
    struct bucket_entry *added = &bucket->entries[bucket->count++];
    struct rt_why why = {{0}};
    void *value = NULL;
    rt_buf_clear(scratch);
    rt_json_print(json, scratch);
    added->entry.key = rt_bytes_of(rt_arena_text(&bucket->arena, rt_bytes_of(key)));
    added->entry.text = rt_arena_copy(&bucket->arena, rt_buf_bytes(scratch));
    added->is_former = is_former;
    const struct broker_table_form *form = bucket->form;
    size_t before = bucket->arena.used_bytes;
    added->is_damaged = !json_is_object(json) ||
                        (form && form->parse(added->entry.key, json, &bucket->arena, &value, &why));
    size_t parsed_bytes = bucket->arena.used_bytes - before;
    if (!added->is_damaged) added->entry.value = value;
    if (added->entry.value && form->release) parsed_bytes += form->outside_bytes(value);
    added->bytes = bucket_entry_bytes(added->entry.key, scratch->size, parsed_bytes);
    bucket->bytes += added->bytes;
}

static int entry_compare(const void *a, const void *b) {
    const struct bucket_entry *x = a, *y = b;
    return rt_bytes_compare(x->entry.key, y->entry.key);
}

// Returns whether all keys belong in this bucket. A key in the wrong bucket could not be found, and
// so would count as absent.
static bool keys_belong(enum broker_table_kind kind, unsigned number, json_t *object) {
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        struct rt_bytes key = rt_bytes_of(json_object_iter_key(at));
        if (!key.size || bucket_number(kind, key) != number) return false;
    }
    return true;
}

static void entries_add(struct bucket *bucket, json_t *object, json_t *formers) {
    struct rt_buf scratch = {0};
    const char *key;
    json_t *value;
    size_t room = json_object_size(object) + json_object_size(formers) + 1;
    bucket->entries = rt_arena_zero(&bucket->arena, room, sizeof(*bucket->entries));
    json_object_foreach(object, key, value) entry_add(bucket, key, value, false, &scratch);
    json_object_foreach(formers, key, value) {
        if (!json_object_get(object, key)) entry_add(bucket, key, value, true, &scratch);
    }
    qsort(bucket->entries, bucket->count, sizeof(*bucket->entries), entry_compare);
    rt_buf_fini(&scratch);
}

struct bucket *bucket_parse(enum broker_table_kind kind, unsigned number,
                            const struct broker_table_form *form, struct rt_bytes record,
                            json_t *formers) {
    struct bucket *bucket = RT_NEW(struct bucket);
    struct rt_why why = {{0}};
    json_t *object = NULL;
    *bucket = (struct bucket){.form = form,
                              .digest = bucket_digest(record, formers),
                              .arena.chunk_size = record.size < 1024 ? 1024 : 0,
                              .version = -1};
    bucket->is_damaged = rt_json_parse(record, &object, &why) || !json_is_object(object) ||
                         !keys_belong(kind, number, object);
    if (!bucket->is_damaged) entries_add(bucket, object, formers);
    json_decref(object);
    return bucket;
}

void bucket_free(struct bucket *bucket) {
    if (!bucket) return;
    for (size_t i = 0; bucket->form && bucket->form->release && i < bucket->count; i++) {
        if (bucket->entries[i].entry.value)
            bucket->form->release((void *)bucket->entries[i].entry.value);
    }
    rt_charge_end(&bucket->charge);
    rt_arena_fini(&bucket->arena);
    rt_free(bucket);
}

// SEARCHING AND PRINTING

size_t bucket_search(const struct bucket *bucket, struct rt_bytes key) {
    size_t low = 0, high = bucket->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (rt_bytes_compare(bucket->entries[middle].entry.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct bucket_entry *bucket_find(const struct bucket *bucket, struct rt_bytes key) {
    if (!bucket) return NULL;
    size_t at = bucket_search(bucket, key);
    bool is_found = at < bucket->count && rt_bytes_equal(bucket->entries[at].entry.key, key);
    return is_found ? &bucket->entries[at] : NULL;
}

void bucket_print_entry(struct rt_bytes key, struct rt_bytes text, struct rt_buf *record) {
    json_t *quoted = rt_json_text(key);
    rt_buf_append(record, RT_BYTES(record->size ? "," : "{", 1));
    rt_json_print(quoted, record);
    rt_buf_append(record, RT_BYTES_LITERAL(":"));
    rt_buf_append(record, text);
    json_decref(quoted);
}

void bucket_print_end(struct rt_buf *record) {
    rt_buf_append(record, rt_bytes_of(record->size ? "}" : "{}"));
}
