// Reads the committed offsets of groups from the coordinators' logs in a backup. A mirror, the
// subscription that shows a group's offset, is updated after the commit. So it may lag behind the
// group, or be ahead after a reset.
//
// Topic ids are not compared. A mirror proves that its group has committed on this topic, so the
// group's last record for the partition cannot be from a deleted topic of the same name.
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/features/compaction/messages.h"
#include "broker/names/kafka.h"
#include "broker/names/mirrors.h"
#include "broker/names/restored_topics.h"
#include "broker/service/groups/formats.h"
#include "broker/service/groups/topics.h"
#include "broker/topic/entry.h"
#include "broker/topic/mirror.h"
#include "cli/backup/opened_backup.h"

static const char *const log_prefixes[BROKER_MIRROR_FAMILIES] = {
    [BROKER_MIRRORS_OF_KAFKA] = "/managed-ledgers/pulsar/system/persistent/__kafka_groups",
    [BROKER_MIRRORS_OF_ROCKETMQ] = "/managed-ledgers/pulsar/system/persistent/__rocketmq_groups"};

struct reading {
    struct opened_backup *backup;
    enum broker_mirror_family family;
    json_t *offsets;
    struct broker_entry_messages messages;
    struct rt_buf scratch;
    struct rt_arena arena;  // of one record
};

static rt_err unreadable_error(struct reading *self) {
    return rt_why_set(&self->backup->why, RT_ECORRUPT,
                      "the offsets of groups in the backup cannot be decoded");
}

// `topic` is "TENANT/NAMESPACE/TOPIC". The key is valid in `arena`.
static const char *key_of(enum coord_section section, struct rt_bytes topic, int32_t partition,
                          struct rt_bytes mirror, struct rt_arena *arena) {
    struct rt_buf key = {0};
    rt_buf_print(&key, "%d %d ", (int)section, partition);
    broker_name_encode(topic, &key);
    rt_buf_print(&key, " ");
    broker_name_encode(mirror, &key);
    const char *kept = rt_arena_text(arena, rt_buf_bytes(&key));
    rt_buf_fini(&key);
    return kept;
}

static rt_err record_apply(struct reading *self, const struct broker_entry_message *message) {
    struct coord_record_key key;
    struct coord_offset offset = {0};
    struct rt_bytes value = {0};
    if (message->is_removed || !coord_record_key_decode(message->key, &self->scratch, &key) ||
        (key.section != COORD_SECTION_OFFSETS && key.section != COORD_SECTION_UNMIRRORED))
        return RT_OK;
    if (!message->is_empty && !broker_entry_value(&self->messages, message, &value))
        return unreadable_error(self);
    if (value.size && !coord_offset_decode(key.section, key.name, value, &offset))
        return unreadable_error(self);
    if (!value.size) coord_offset_name_decode(key.name, &offset);
    const char *space = rt_arena_text(&self->arena, key.space);
    const char *name = rt_arena_text(&self->arena, offset.topic);
    char *topic = strchr(name, '/') ? rt_arena_print(&self->arena, "%s", name)
                                    : rt_arena_print(&self->arena, "%s/%s", space, name);
    if (self->family == BROKER_MIRRORS_OF_KAFKA) broker_kafka_name_escape(topic, strlen(topic));
    const struct rt_bytes mirror =
        coord_mirror_name(self->family, space, key.group, offset.topic, &self->arena);
    const char *at =
        key_of(key.section, rt_bytes_of(topic), offset.partition, mirror, &self->arena);
    if (value.size)
        json_object_set_new(self->offsets, at, json_integer(offset.offset));
    else
        json_object_del(self->offsets, at);
    rt_arena_clear(&self->arena);
    return RT_OK;
}

static rt_err entry_apply(void *context, struct rt_bytes entry) {
    struct reading *self = context;
    struct broker_entry_facts facts;
    if (broker_entry_facts(entry, &facts)) return unreadable_error(self);
    if (facts.is_marker) return RT_OK;
    rt_err err =
        broker_entry_messages_read(&self->messages, entry) ? unreadable_error(self) : RT_OK;
    for (uint32_t i = 0; !err && i < self->messages.count; i++)
        err = record_apply(self, &self->messages.items[i]);
    return err;
}

static rt_err offsets_load_once(struct opened_backup *backup, enum broker_mirror_family family) {
    if (backup->offsets[family]) return RT_OK;
    struct reading self = {.backup = backup, .family = family, .offsets = json_object()};
    size_t count;
    const struct opened_node *node = opened_backup_nodes(backup, log_prefixes[family], &count);
    rt_err err = RT_OK;
    for (; !err && count--; node++) {
        const bool is_cursor = strchr(node->path + strlen(log_prefixes[family]), '/') != NULL;
        if (!is_cursor) err = opened_backup_replay(backup, node->path, entry_apply, &self);
    }
    if (err)
        json_decref(self.offsets);
    else
        backup->offsets[family] = self.offsets;
    broker_entry_messages_fini(&self.messages);
    rt_buf_fini(&self.scratch);
    rt_arena_fini(&self.arena);
    return err;
}

// Sets a mirror's offset. If the mirror was itself restored from a backup, it does not prove a
// commit, so its offset may only be lowered.
static void offset_set(struct proto_ml_acks *state, int64_t offset, struct rt_arena *arena) {
    struct proto_ml_number *numbers = rt_arena_zero(arena, state->property_count, sizeof(*numbers));
    bool is_restored = false;
    for (size_t i = 0; i < state->property_count; i++) {
        numbers[i] = state->properties[i];
        is_restored |= rt_bytes_equal(numbers[i].name, RT_BYTES_LITERAL(BROKER_RESTORED_MIRROR));
        if (rt_bytes_equal(numbers[i].name, RT_BYTES_LITERAL(BROKER_MIRROR_OFFSET)))
            numbers[i].value = offset;
    }
    if (!is_restored || offset < backup_mirror_offset(state)) state->properties = numbers;
}

rt_err opened_backup_mirror_correct(struct opened_backup *backup, const struct broker_name *topic,
                                    int32_t partition, const char *cursor,
                                    struct proto_ml_acks *state, bool *is_deleted,
                                    struct rt_arena *arena) {
    struct rt_buf decoded = {0};
    rt_err err = broker_name_decode(rt_bytes_of(cursor), &decoded);
    const struct rt_bytes mirror = rt_arena_copy(arena, rt_buf_bytes(&decoded));
    const struct broker_mirror_traits *traits = broker_mirror_traits_of(mirror);
    rt_buf_fini(&decoded);
    if (err || !traits || backup_mirror_offset(state) < 0) return RT_OK;
    const enum broker_mirror_family family = traits == broker_mirror_traits(BROKER_MIRRORS_OF_KAFKA)
                                                 ? BROKER_MIRRORS_OF_KAFKA
                                                 : BROKER_MIRRORS_OF_ROCKETMQ;
    err = offsets_load_once(backup, family);
    if (err) return err;
    const struct rt_bytes name = rt_bytes_skip(topic->full, strlen("persistent://"));
    const json_t *offsets = backup->offsets[family];
    const json_t *committed =
        json_object_get(offsets, key_of(COORD_SECTION_OFFSETS, name, partition, mirror, arena));
    if (committed && json_integer_value(committed) >= 0) {
        offset_set(state, json_integer_value(committed), arena);
        return RT_OK;
    }
    const char *removal = key_of(COORD_SECTION_UNMIRRORED, name, partition, mirror, arena);
    if (committed || json_object_get(offsets, removal)) *is_deleted = true;
    return RT_OK;
}
