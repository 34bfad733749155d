#include "broker/storage/log/kept/kept.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/types/pulsar_codes.h"
#include "runtime/digest/siphash.h"
#include "runtime/text/base64.h"

// NAMES: six hexadecimal numbers, each followed by a dot, and the letter of the content

uint64_t broker_kept_hash(struct rt_bytes text) {
    return rt_siphash(0, 0, text);
}

const char *broker_kept_path(const struct broker_kept_name *name, struct rt_arena *arena) {
    return rt_arena_print(arena,
                          BROKER_KEPT_ROOT "/%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64
                                           ".%" PRIx64 ".%" PRIx64 ".%c",
                          name->deleted_ms, name->id, name->path, name->space, name->bytes,
                          name->record_bytes, (char)name->content);
}

static bool name_parse(const char *text, struct broker_kept_name *name) {
    uint64_t *numbers[] = {&name->deleted_ms, &name->id,    &name->path,
                           &name->space,      &name->bytes, &name->record_bytes};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        char *end = NULL;
        *numbers[i] = strtoull(text, &end, 16);
        if (end == text || *end != '.') return false;
        text = end + 1;
    }
    if (strlen(text) != 1 || !strchr("elo", *text)) return false;
    name->content = (enum broker_kept_content)text[0];
    return true;
}

static int name_compare(const void *one, const void *other) {
    const struct broker_kept_name *a = one, *b = other;
    if (a->id != b->id) return a->id < b->id ? -1 : 1;
    if (a->deleted_ms != b->deleted_ms) return a->deleted_ms > b->deleted_ms ? -1 : 1;
    return (a->path > b->path) - (a->path < b->path);
}

struct broker_kept_names broker_kept_names_parse(const struct rt_bytes *children, size_t count,
                                                 struct rt_arena *arena) {
    struct broker_kept_names names = {rt_arena_zero(arena, count + 1, sizeof(*names.items)), 0};
    for (size_t i = 0; i < count; i++)
        names.count += name_parse(rt_arena_text(arena, children[i]), &names.items[names.count]);
    qsort(names.items, names.count, sizeof(*names.items), name_compare);
    return names;
}

struct broker_kept_topic broker_kept_topic_at(struct broker_kept_names names, size_t first) {
    struct broker_kept_topic topic = {.is_empty = true};
    for (size_t i = first; i < names.count && names.items[i].id == names.items[first].id; i++) {
        topic.logs++;
        topic.bytes += names.items[i].bytes;
        topic.record_bytes += names.items[i].record_bytes > BROKER_KEPT_RECORD_BYTES_MIN
                                  ? names.items[i].record_bytes
                                  : BROKER_KEPT_RECORD_BYTES_MIN;
        topic.is_empty &= names.items[i].content == BROKER_KEPT_EMPTY;
    }
    return topic;
}

// CONTENT

json_t *broker_kept_encode(struct rt_bytes bytes) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    json_t *value = json_stringn(text.size ? (const char *)text.data : "", text.size);
    rt_buf_fini(&text);
    return value;
}

struct rt_bytes broker_kept_decode(const json_t *value, struct rt_arena *arena) {
    struct rt_buf plain = {0};
    struct rt_bytes bytes = {0};
    if (json_is_string(value) && !rt_base64_decode(rt_bytes_of(json_string_value(value)), &plain))
        bytes = RT_BYTES(rt_arena_text(arena, rt_buf_bytes(&plain)), plain.size);
    rt_buf_fini(&plain);
    return bytes;
}

static void ledger_add(struct broker_kept_log *log, int64_t id, bool is_needed) {
    if (id >= 0) log->ledgers[log->ledger_count++] = (struct broker_kept_ledger){id, is_needed};
}

static rt_err cursor_read(const char *name, struct rt_bytes stored, struct rt_arena *arena,
                          struct broker_kept_log *log) {
    struct proto_ml_cursor cursor = {0};
    struct rt_bytes plain;
    enum proto_ml_compression compression;
    if (!stored.data || broker_record_decompress(stored, arena, &plain, &compression) ||
        proto_pb_decode(&proto_ml_cursor_message, plain, arena, &cursor))
        return RT_ECORRUPT;
    ledger_add(log, cursor.cursor_ledger, true);
    if (strcmp(name, BROKER_COMPACTION_CURSOR) != 0) return RT_OK;
    for (size_t i = 0; i < cursor.property_count; i++) {
        if (!rt_bytes_equal(cursor.properties[i].name, RT_BYTES_LITERAL(BROKER_COMPACTION_NUMBER)))
            continue;
        ledger_add(log, cursor.properties[i].value, true);
        break;
    }
    return RT_OK;
}

rt_err broker_kept_log_read(const json_t *kept, struct rt_arena *arena,
                            struct broker_kept_log *log) {
    const struct rt_bytes stored = broker_kept_decode(json_object_get(kept, "log"), arena);
    json_t *cursors = json_object_get(kept, "cursors"), *cursor;
    const char *name;
    memset(log, 0, sizeof(*log));
    if (!stored.data || broker_record_decode(stored, arena, &log->record)) return RT_ECORRUPT;
    const struct proto_ml_info *info = &log->record.info;
    log->ledgers = rt_arena_zero(arena, info->ledger_count + json_object_size(cursors) + 1,
                                 sizeof(*log->ledgers));
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *row = &info->ledgers[i];
        if (!row->offload.complete || !row->offload.bookkeeper_deleted)
            ledger_add(log, row->ledger, !row->offload.complete && row->entries > 0);
    }
    json_object_foreach(cursors, name, cursor) {
        if (cursor_read(name, broker_kept_decode(cursor, arena), arena, log)) return RT_ECORRUPT;
    }
    return RT_OK;
}

bool broker_kept_has_objects(const struct proto_ml_info *info, bool has_pages) {
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (info->ledgers[i].has_offload && info->ledgers[i].offload.has_uid_msb) return true;
    }
    return has_pages;
}
