// All partitions are checked and claimed (reserved for this restore) before the partitioned topic
// is created. All are copied before any is served. So no client finds an empty partition where the
// backup has messages.
#include "cli/backup/topic_copy.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/features/replication/replication.h"
#include "broker/names/internal_clients.h"
#include "broker/names/restored_topics.h"
#include "broker/records/partitions.h"
#include "broker/storage/backup/jump.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/topic/queue_topic.h"
#include "cli/users/users.h"
#include "proto/pulsar/schema_records.h"
#include "runtime/json/base64_text.h"
#include "runtime/text/time_text.h"

enum { RECORD_SIZE_MAX = 2 << 20 };  // fits a request, also in Base64

struct copied_cursor {
    const char *name;  // as in its path
    struct proto_ml_cursor record;
    struct proto_ml_acks state;
};

// A partition, or the topic if it has none.
struct part {
    const char *url;  // of the target
    struct proto_ml_info info;
    struct backup_renumbered *ids;  // for each row of `info`
    struct copied_cursor *cursors;
    size_t cursor_count;
    json_t *claim;           // the broker's answer
    struct rt_bytes record;  // that replaces the claim
};

struct run {
    struct topic_copy *copy;
    struct opened_backup *backup;
    struct rt_arena arena;
    struct broker_name source, target;
    const struct opened_node *whole;  // NULL: the topic has no partitions
    struct part *parts;
    size_t count;
    const char *mark;
    uint64_t nonce;
};

static rt_err refusal_error(struct run *run, const char *reason) {
    return rt_why_set(&run->backup->why, RT_EREFUSED, "%s", reason);
}

static bool has_state(const struct part *part, const char *state) {
    return strcmp(rt_json_text_of(part->claim, "state"), state) == 0;
}

static int64_t claim_response_number(const struct part *part, const char *key) {
    return json_integer_value(json_object_get(part->claim, key));
}

// READING THE BACKUP

// Leaves out the cursors of replicators, which serve other clusters, and of MQTT sessions, which
// are not restored.
static bool cursor_is_left_out(const char *name) {
    return rt_bytes_starts_with(rt_bytes_of(name), RT_BYTES_LITERAL(REPLICATION_CURSOR_PREFIX)) ||
           broker_label_is_own(rt_bytes_of(name));
}

static rt_err cursors_read(struct run *run, struct part *part, const char *path) {
    const char *folder = rt_arena_print(&run->arena, "%s/", path);
    size_t count;
    const struct opened_node *node = opened_backup_nodes(run->backup, folder, &count);
    rt_err err = RT_OK;
    part->cursors = rt_arena_zero(&run->arena, count + 1, sizeof(*part->cursors));
    for (; !err && count--; node++) {
        // MQTT's shards keep positions in this topic, which would lie before the new ledger ids.
        if (broker_label_is_own(rt_bytes_of(node->path + strlen(folder))) &&
            rt_bytes_equal(run->source.full, run->target.full))
            return refusal_error(run,
                                 "it is a data topic of MQTT. Under this name, MQTT devices would "
                                 "get all its messages again; give it another name with --as");
        if (cursor_is_left_out(node->path + strlen(folder))) continue;
        struct copied_cursor *cursor = &part->cursors[part->cursor_count++];
        struct backup_ledger compacted;
        cursor->name = node->path + strlen(folder);
        err = opened_backup_cursor(run->backup, node, &run->arena, &cursor->record, &cursor->state);
        if (!err && opened_backup_compacted(&cursor->state) >= 0)
            err = opened_backup_ledger(run->backup, opened_backup_compacted(&cursor->state), 0,
                                       &compacted);
        bool is_deleted = false;
        if (!err)
            err = opened_backup_mirror_correct(run->backup, &run->source,
                                               (int32_t)(part - run->parts), cursor->name,
                                               &cursor->state, &is_deleted, &run->arena);
        if (is_deleted) part->cursors[--part->cursor_count] = (struct copied_cursor){0};
    }
    return err;
}

// A log without ledgers gets an empty ledger with the highest id, so that all of the log's
// positions lie before it.
static rt_err ledgers_check(struct run *run, struct part *part) {
    struct proto_ml_info *info = &part->info;
    if (!info->ledger_count) {
        struct proto_ml_ledger *row = rt_arena_zero(&run->arena, 1, sizeof(*row));
        row->ledger = INT64_MAX;
        info->ledgers = row;
        info->ledger_count = 1;
    }
    part->ids = rt_arena_zero(&run->arena, info->ledger_count, sizeof(*part->ids));
    for (size_t i = 0; i < info->ledger_count; i++) {
        struct backup_ledger ledger;
        const struct proto_ml_ledger *row = &info->ledgers[i];
        rt_err err = opened_backup_ledger(run->backup, row->ledger, row->entries, &ledger);
        if (err) return err;
        part->ids[i] = (struct backup_renumbered){row->ledger, -1, backup_ledger_entries(&ledger)};
        run->copy->entries += (uint64_t)part->ids[i].entries;
        run->copy->bytes += (uint64_t)ledger.length;
    }
    return RT_OK;
}

// A partition without a record was never used.
static rt_err partition_read(struct run *run, size_t index) {
    struct part *part = &run->parts[index];
    struct rt_arena *arena = &run->arena;
    const char *suffix = run->whole ? rt_arena_print(arena, "-partition-%zu", index) : "";
    const char *path =
        rt_arena_print(arena, "%s%s", backup_topic_path(&run->source, arena), suffix);
    const struct opened_node *node = opened_backup_node(run->backup, path);
    const struct rt_bytes space = broker_name_namespace(&run->target);
    part->url =
        rt_arena_print(arena, "persistent/%.*s/%s%s", (int)space.size, (const char *)space.data,
                       users_encode(arena, rt_arena_text(arena, run->target.local)), suffix);
    rt_err err = node ? opened_backup_topic(run->backup, node, arena, &part->info) : RT_OK;
    if (err) return err;
    if (broker_record_is_claim(&part->info) ||
        *backup_property(&part->info, MANAGED_UNFINISHED_MARK, arena))
        return refusal_error(run,
                             "it was being restored during this backup; choose another with --at");
    if (*backup_property(&part->info, BROKER_SHADOW_SOURCE, arena))
        return refusal_error(run, "it is a shadow topic; restore its source, and create it again");
    run->copy->is_queue |= *backup_property(&part->info, BROKER_QUEUE_ID_PROPERTY, arena) != '\0';
    err = ledgers_check(run, part);
    if (!err) err = opened_backup_commits_add(run->backup, &part->info, arena);
    return err ? err : cursors_read(run, part, path);
}

static rt_err partitions_read(struct run *run) {
    run->whole =
        opened_backup_node(run->backup, backup_partitioned_path(&run->source, &run->arena));
    size_t count = 1;
    if (run->whole) {
        const struct broker_partitions whole = broker_partitions_read(run->whole->data);
        struct rt_buf shadowed = {0};
        broker_partitions_shadow_source(run->whole->data, -1, &shadowed);
        const bool is_shadow = shadowed.size;
        rt_buf_fini(&shadowed);
        if (is_shadow) return refusal_error(run, "it is a shadow topic; restore its source");
        if (whole.is_deleted || !whole.count)
            return refusal_error(run,
                                 "it was being deleted in this backup; choose another with --at");
        count = whole.count;
    }
    run->parts = rt_arena_zero(&run->arena, count, sizeof(*run->parts));
    rt_err err = RT_OK;
    while (!err && run->count < count) err = partition_read(run, run->count++);
    return err;
}

// REQUESTS

// Takes ownership of `body`. `answer` may be NULL.
static rt_err partition_request_post(struct run *run, const struct part *part, const char *route,
                                     json_t *body, json_t **answer) {
    struct admin_session *session = run->copy->session;
    struct rt_buf text = {0};
    json_t *value = NULL;
    rt_json_print(body, &text);
    json_decref(body);
    const bool is_answered =
        admin_ask(session, "POST", rt_arena_print(&run->arena, "%s/%s", part->url, route),
                  rt_buf_bytes(&text));
    rt_buf_fini(&text);
    if (!is_answered) return refusal_error(run, "the broker does not answer");
    rt_err err = rt_json_parse(RT_BYTES(session->body, session->body_size), &value, NULL);
    if (err || session->status >= 300)
        err = rt_why_set(&run->backup->why, RT_EREFUSED, "%s (HTTP %d)",
                         rt_json_text_of(value, "reason"), session->status);
    if (!err && answer) {
        json_decref(*answer);
        *answer = json_incref(value);
    }
    json_decref(value);
    return err;
}

static json_t *record_request(const struct part *part, const char *kind, const char *name,
                              struct rt_bytes data) {
    return json_pack("{s:I, s:I, s:s, s:s, s:o}", "version",
                     (json_int_t)claim_response_number(part, "version"), "zxid",
                     (json_int_t)claim_response_number(part, "zxid"), "kind", kind, "name", name,
                     "data", rt_json_base64(data));
}

static rt_err record_put(struct run *run, const struct part *part, const char *kind,
                         const char *name, struct rt_bytes data) {
    return partition_request_post(run, part, "restoreRecord",
                                  record_request(part, kind, name, data), NULL);
}

static rt_err protobuf_record_put(struct run *run, const struct part *part, const char *kind,
                                  const char *name, const struct proto_pb_message *message,
                                  const void *value) {
    struct rt_buf record = {0};
    struct rt_writer w = rt_writer_into(&record);
    proto_pb_encode(message, value, &w);
    if (record.size > RECORD_SIZE_MAX / 2 && message == &proto_ml_cursor_message)
        broker_record_compress(&record, &(struct broker_record_codec){.compression = PROTO_ML_ZSTD},
                               PROTO_ML_NONE);
    rt_err err = record_put(run, part, kind, name, rt_buf_bytes(&record));
    rt_buf_fini(&record);
    return err;
}

// Has the broker copy the ledger `id`, and replaces `id` by that of the copy.
static rt_err ledger_copy(struct run *run, const struct part *part, const char *kind, int64_t *id) {
    struct opened_backup *backup = run->backup;
    const struct backup_manifest *manifest = &backup->restore.manifest;
    const struct backup_ledger *found = backup_manifest_find(manifest, *id);
    const struct backup_ledger ledger = found ? *found : (struct backup_ledger){.id = *id};
    const struct opened_placement placement =
        found ? backup->placements[found - manifest->ledgers] : (struct opened_placement){0};
    json_t *ids = json_array(), *answer = NULL;
    struct rt_buf note = {0};
    backup_note_write(placement.preference, &ledger, &note);
    for (size_t i = 0; strcmp(kind, "compacted") == 0 && i < part->info.ledger_count; i++) {
        json_array_append_new(ids, json_integer(part->ids[i].former));
        json_array_append_new(ids, json_integer(part->ids[i].id));
    }
    json_t *body = json_pack("{s:s, s:s, s:s, s:s*, s:I, s:I, s:I, s:o, s:o}", "kind", kind, "from",
                             backup->restore.from, "instance", manifest->instance, "isolation",
                             placement.isolation, "ledger", (json_int_t)*id, "entries",
                             (json_int_t)backup_ledger_entries(&ledger), "version",
                             (json_int_t)claim_response_number(part, "version"), "note",
                             rt_json_base64(rt_buf_bytes(&note)), "ids", ids);
    rt_buf_fini(&note);
    rt_err err = partition_request_post(run, part, "restoreLedger", body, &answer);
    *id = json_integer_value(json_object_get(answer, "ledger"));
    backup->read_bytes += (uint64_t)json_integer_value(json_object_get(answer, "readBytes"));
    json_decref(answer);
    return err;
}

// CLAIMS

// Refuses to restore over an existing topic. `mark` is that topic's restore mark. It begins with
// the backup's id, which is a time.
static rt_err topic_exists_error(struct run *run, const char *mark) {
    char time[RT_TIME_TEXT_SIZE];
    const char *rest = strchr(mark, ' ');
    if (!rest || strcmp(rest, strchr(run->mark, ' ')) != 0)
        return refusal_error(
            run, "a topic of this name exists, and is left alone; --as gives another name");
    return rt_why_set(&run->backup->why, RT_EEXIST,
                      "a topic of this name exists, and is left alone. It is from the backup of "
                      "%s; if that restore has not ended, repeat it with this time as --at",
                      rt_time_print(strtoull(mark, NULL, 10), time));
}

static rt_err partitions_claim(struct run *run, bool is_dry_run) {
    for (struct part *part = run->parts; part < run->parts + run->count; part++) {
        rt_err err =
            partition_request_post(run, part, "restoreClaim",
                                   json_pack("{s:s, s:b, s:I}", "mark", run->mark, "dryRun",
                                             is_dry_run, "logs", (json_int_t)run->count),
                                   &part->claim);
        if (err) return err;
        if (has_state(part, "exists"))
            return topic_exists_error(run, rt_json_text_of(part->claim, "mark"));
    }
    return RT_OK;
}

// Releases the claimed partitions. Without their partitioned topic they would only block the name.
static void claims_release(struct run *run) {
    const struct rt_why why = run->backup->why;
    for (struct part *part = run->parts; part < run->parts + run->count; part++) {
        if (has_state(part, "claimed"))
            run->copy->is_unfinished |=
                record_put(run, part, "none", "", RT_BYTES(NULL, 0)) != RT_OK;
    }
    run->backup->why = why;
}

static rt_err partitioned_topic_create(struct run *run, const struct part *part) {
    json_t *former = NULL, *properties = json_object(), *value;
    struct rt_buf text = {0};
    const char *key;
    RT_IGNORE(rt_json_parse(run->whole->data, &former, NULL));  // partitions_read has parsed it
    json_object_foreach(json_object_get(former, "properties"), key, value) {
        const char *kept = json_is_string(value) ? json_string_value(value) : "";
        kept = backup_renumber_setting(key, kept, run->nonce, &run->arena);
        if (kept) json_object_set_new(properties, key, json_string(kept));
    }
    json_object_set_new(properties, BROKER_RESTORED_MARK, json_string(run->mark));
    json_t *record = json_pack("{s:I, s:b, s:o}", "partitions", (json_int_t)run->count, "deleted",
                               0, "properties", properties);
    rt_json_print(record, &text);
    rt_err err = record_put(run, part, "partitions", "", rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(record);
    json_decref(former);
    return err;
}

// WHAT ALL PARTITIONS SHARE

static rt_err schema_copy(struct run *run, const struct part *part) {
    const struct opened_node *node =
        opened_backup_node(run->backup, backup_schema_path(&run->source, &run->arena));
    struct proto_schema_locator locator = {0};
    if (!node) return RT_OK;
    if (proto_pb_decode(&proto_schema_locator_message, node->data, &run->arena, &locator) ||
        !locator.version_count)
        return refusal_error(run, "its schema is damaged in the backup");
    struct proto_schema_version *versions =
        rt_arena_zero(&run->arena, locator.version_count, sizeof(*versions));
    for (size_t i = 0; i < locator.version_count; i++) {
        struct backup_ledger ledger;
        versions[i] = locator.versions[i];
        rt_err err = opened_backup_ledger(run->backup, versions[i].position.ledger, 1, &ledger);
        if (!err) err = ledger_copy(run, part, "schema", &versions[i].position.ledger);
        if (err) return err;
    }
    locator.versions = versions;
    locator.latest = versions[locator.version_count - 1];
    return protobuf_record_put(run, part, "schema", "", &proto_schema_locator_message, &locator);
}

// Copies the policies before the messages. Otherwise a shorter retention could delete messages at
// the first load.
static rt_err policies_copy(struct run *run, const struct part *part) {
    if (!json_object_size(run->copy->policies)) return RT_OK;
    json_t *body = record_request(part, "policies", "", RT_BYTES(NULL, 0));
    json_object_set_new(body, "policies", json_deep_copy(run->copy->policies));
    return partition_request_post(run, part, "restoreRecord", body, NULL);
}

// ONE PARTITION

static rt_err cursor_copy(struct run *run, const struct part *part, struct copied_cursor *cursor) {
    const struct backup_renumbering ids = {part->ids, part->info.ledger_count};
    int64_t compacted = strcmp(cursor->name, BROKER_COMPACTION_CURSOR) == 0
                            ? opened_backup_compacted(&cursor->state)
                            : -1;
    rt_err err = compacted >= 0 ? ledger_copy(run, part, "compacted", &compacted) : RT_OK;
    if (err) return err;
    backup_renumber_cursor(&ids, &cursor->state, compacted, &cursor->record, &run->arena);
    return protobuf_record_put(run, part, "cursor", cursor->name, &proto_ml_cursor_message,
                               &cursor->record);
}

// Builds the topic's managed-ledger record, and stores the pages of its ledger list.
static rt_err managed_ledger_record_build(struct run *run, struct part *part) {
    const struct backup_renumbering ids = {part->ids, part->info.ledger_count};
    const uint64_t now_ms = rt_machine_wall_ns(run->copy->session->machine) / RT_NS_PER_MS;
    size_t size_max = (size_t)claim_response_number(part, "sizeMax");
    struct broker_built_record built;
    struct rt_buf bytes = {0};
    rt_err err = RT_OK;
    if (size_max > RECORD_SIZE_MAX) size_max = RECORD_SIZE_MAX;
    backup_renumber_topic(&ids, &part->info, run->mark, run->nonce, &run->arena);
    backup_jump_topic(RT_BYTES(NULL, 0), &part->info,
                      backup_jump_seconds(run->backup->restore.manifest.cut_ms, now_ms),
                      &run->arena);
    broker_record_build(
        &part->info, (size_t)claim_response_number(part, "pageLedgers"), size_max,
        broker_page_id((int32_t)claim_response_number(part, "version"), (uint32_t)run->nonce >> 1),
        &run->arena, &built);
    for (size_t i = 0; !err && i < built.count; i++) {
        rt_buf_clear(&bytes);
        broker_page_path(RT_BYTES_LITERAL("t"), built.pages[i].kind, built.pages[i].id, &bytes);
        const char *path = rt_arena_text(&run->arena, rt_buf_bytes(&bytes));
        err = record_put(run, part, "page", strrchr(path, '/') + 1, built.pages[i].stored);
    }
    broker_record_encode(&built.record, &(struct broker_record_codec){PROTO_ML_ZSTD, size_max / 2},
                         &bytes);
    part->record = rt_arena_copy(&run->arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return err;
}

static rt_err partition_copy(struct run *run, struct part *part) {
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < part->info.ledger_count; i++) {
        part->ids[i].id = part->ids[i].former;
        err = ledger_copy(run, part, "log", &part->ids[i].id);
        if (!err && i && part->ids[i].id <= part->ids[i - 1].id)
            err = refusal_error(run, "the cluster's ledger ids have not risen");
    }
    for (size_t i = 0; !err && i < part->cursor_count; i++)
        err = cursor_copy(run, part, &part->cursors[i]);
    return err ? err : managed_ledger_record_build(run, part);
}

// The broker ignores a cursor that is no group's mirror.
static rt_err offsets_commit(struct run *run, const struct part *part) {
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < part->cursor_count; i++) {
        const int64_t offset = backup_mirror_offset(&part->cursors[i].state);
        struct rt_buf name = {0};
        if (offset >= 0 && !broker_name_decode(rt_bytes_of(part->cursors[i].name), &name))
            err = partition_request_post(run, part, "restoreOffset",
                                         json_pack("{s:o, s:I}", "mirror",
                                                   rt_json_text(rt_buf_bytes(&name)), "offset",
                                                   (json_int_t)offset),
                                         NULL);
        rt_buf_fini(&name);
    }
    return err;
}

// THE STEPS

static struct part *first_in_state(const struct run *run, const char *state) {
    for (struct part *part = run->parts; part < run->parts + run->count; part++) {
        if (has_state(part, state)) return part;
    }
    return NULL;
}

static rt_err partitions_copy(struct run *run) {
    const bool needs_whole =
        run->whole && !json_is_true(json_object_get(run->parts->claim, "hasWhole"));
    rt_err err = partitions_claim(run, false);
    const struct part *first = first_in_state(run, "claimed");
    if (!first) return err;
    if (!err && needs_whole) err = partitioned_topic_create(run, first);
    if (err && needs_whole &&
        (first_in_state(run, "exists") || run->copy->session->status == 409)) {
        claims_release(run);
        return err;
    }
    if (!err) err = policies_copy(run, first);
    if (!err) err = schema_copy(run, first);
    for (struct part *part = run->parts; !err && part < run->parts + run->count; part++) {
        if (has_state(part, "claimed")) err = partition_copy(run, part);
    }
    for (struct part *part = run->parts; !err && part < run->parts + run->count; part++) {
        if (has_state(part, "claimed")) err = record_put(run, part, "log", "", part->record);
    }
    run->copy->is_unfinished = err != RT_OK;
    // If an earlier attempt left claims, it did not get as far as committing offsets.
    for (struct part *part = run->parts; !err && part < run->parts + run->count; part++) {
        if (!run->copy->lacks_commits)
            run->copy->lacks_commits = offsets_commit(run, part) != RT_OK;
    }
    return err;
}

enum topic_copy_result topic_copy_run(struct topic_copy *copy) {
    const struct backup_manifest *manifest = &copy->backup->restore.manifest;
    struct run run = {.copy = copy, .backup = copy->backup};
    run.mark = rt_arena_print(&run.arena, "%" PRIu64 " %s %s", manifest->id, manifest->instance,
                              copy->source);
    rt_machine_entropy(copy->session->machine, &run.nonce, sizeof(run.nonce));
    rt_err err = RT_OK;
    if (broker_name_parse(rt_bytes_of(copy->source), &run.source) ||
        broker_name_parse(rt_bytes_of(copy->target), &run.target) || run.target.partition >= 0 ||
        !run.target.is_persistent)
        err = refusal_error(&run,
                            "this is not the name of a persistent topic, or that of a partition");
    if (!err) err = partitions_read(&run);
    if (!err && !copy->lacks_namespace) err = partitions_claim(&run, true);
    const bool is_present = !copy->lacks_namespace && !first_in_state(&run, "free");
    if (!err && !is_present && !copy->is_dry_run) err = partitions_copy(&run);
    copy->why = run.backup->why;
    for (size_t i = 0; i < run.count; i++) json_decref(run.parts[i].claim);
    rt_arena_fini(&run.arena);
    if (err) return TOPIC_COPY_FAILED;
    return is_present ? TOPIC_COPY_PRESENT : TOPIC_COPY_RESTORED;
}
