#include "broker/service/groups/formats.h"

enum { VERSION = 1 };

static const char section_letters[COORD_SECTIONS + 1] = "opufe012";

// KEYS

static bool split_at_space(struct rt_bytes bytes, struct rt_bytes *before, struct rt_bytes *after) {
    const uint8_t *space = bytes.size ? memchr(bytes.data, ' ', bytes.size) : NULL;
    if (!space) return false;
    *before = RT_BYTES(bytes.data, (size_t)(space - bytes.data));
    *after = rt_bytes_skip(bytes, before->size + 1);
    return true;
}

struct rt_bytes coord_group_key(const char *space, struct rt_bytes name, struct rt_arena *arena) {
    size_t size = strlen(space) + 1 + name.size;
    uint8_t *key = rt_arena_alloc(arena, size);
    struct rt_writer writer = rt_writer_over(key, size);
    rt_write_bytes(&writer, rt_bytes_of(space));
    rt_write_u8(&writer, ' ');
    rt_write_bytes(&writer, name);
    return RT_BYTES(key, size);
}

bool coord_group_key_split(struct rt_bytes group_key, struct rt_bytes *space,
                           struct rt_bytes *group) {
    return split_at_space(group_key, space, group) && space->size &&
           space->size <= BROKER_NAME_MAX && !memchr(space->data, 0, space->size) &&
           group->size <= COORD_GROUP_NAME_MAX;
}

// The section's letter comes first, or the keys of a tenant "geminga.x" would have the prefix that
// machines reserve.
void coord_record_key_encode(const struct coord_record_key *key, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES(&section_letters[key->section], 1));
    rt_buf_append(out, key->space);
    rt_buf_append(out, RT_BYTES_LITERAL(" "));
    broker_name_encode(key->group, out);
    rt_buf_append(out, RT_BYTES_LITERAL(" "));
    broker_name_encode(key->name, out);
}

bool coord_record_key_decode(struct rt_bytes bytes, struct rt_buf *scratch,
                             struct coord_record_key *key) {
    struct rt_bytes space, rest, group, name;
    const char *letter = bytes.size ? memchr(section_letters, bytes.data[0], COORD_SECTIONS) : NULL;
    if (!letter || !split_at_space(rt_bytes_skip(bytes, 1), &space, &rest) ||
        !split_at_space(rest, &group, &name))
        return false;
    rt_buf_clear(scratch);
    rt_buf_append(scratch, RT_BYTES(space.data, space.size + 1));
    if (broker_name_decode(group, scratch)) return false;
    size_t group_key_size = scratch->size;
    if (broker_name_decode(name, scratch)) return false;
    key->section = (enum coord_section)(letter - section_letters);
    key->name = rt_bytes_skip(rt_buf_bytes(scratch), group_key_size);
    return coord_group_key_split(RT_BYTES(scratch->data, group_key_size), &key->space, &key->group);
}

// OFFSETS

void coord_offset_name_encode(const struct coord_offset *offset, enum coord_section section,
                              struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    if (section == COORD_SECTION_PENDING) {
        rt_write_be64(&writer, offset->txn.most);
        rt_write_be64(&writer, offset->txn.least);
    }
    rt_write_be32(&writer, (uint32_t)offset->partition);
    rt_write_bytes(&writer, offset->topic);
}

void coord_offset_value_encode(const struct coord_offset *offset, enum coord_section section,
                               struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    rt_write_u8(&writer, VERSION);
    rt_write_bytes(&writer, RT_BYTES(offset->topic_id.bytes, sizeof(offset->topic_id.bytes)));
    rt_write_be64(&writer, (uint64_t)offset->offset);
    rt_write_be32(&writer, (uint32_t)offset->leader_epoch);
    rt_write_be64(&writer, offset->committed_ms);
    rt_write_be64(&writer, offset->order);
    broker_sized_write(&writer, offset->metadata);
    if (section != COORD_SECTION_PENDING) return;
    rt_write_be64(&writer, (uint64_t)offset->producer_id);
    rt_write_be16(&writer, (uint16_t)offset->producer_epoch);
    broker_sized_write(&writer, offset->transactional_id);
}

void coord_offset_name_decode(struct rt_bytes name, struct coord_offset *offset) {
    struct rt_reader reader = rt_reader_over(name);
    offset->partition = (int32_t)rt_read_be32(&reader);
    offset->topic = rt_read_rest(&reader);
}

bool coord_offset_decode(enum coord_section section, struct rt_bytes name, struct rt_bytes value,
                         struct coord_offset *offset) {
    struct rt_reader key = rt_reader_over(name), reader = rt_reader_over(value);
    *offset = (struct coord_offset){0};
    if (rt_read_u8(&reader) != VERSION) return false;
    rt_read_into(&reader, offset->topic_id.bytes, sizeof(offset->topic_id.bytes));
    offset->offset = (int64_t)rt_read_be64(&reader);
    offset->leader_epoch = (int32_t)rt_read_be32(&reader);
    offset->committed_ms = rt_read_be64(&reader);
    offset->order = rt_read_be64(&reader);
    offset->metadata = broker_sized_read(&reader);
    if (section == COORD_SECTION_PENDING) {
        offset->txn.most = rt_read_be64(&key);
        offset->txn.least = rt_read_be64(&key);
        offset->producer_id = (int64_t)rt_read_be64(&reader);
        offset->producer_epoch = (int16_t)rt_read_be16(&reader);
        offset->transactional_id = broker_sized_read(&reader);
    }
    coord_offset_name_decode(rt_read_rest(&key), offset);
    return rt_reader_done(&reader) && offset->topic.size && offset->partition >= 0;
}

// EMPTINESS

void coord_empty_since_encode(uint64_t since_ms, struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    rt_write_u8(&writer, VERSION);
    rt_write_be64(&writer, since_ms);
}

bool coord_empty_since_decode(struct rt_bytes value, uint64_t *since_ms) {
    struct rt_reader reader = rt_reader_over(value);
    if (rt_read_u8(&reader) != VERSION) return false;
    *since_ms = rt_read_be64(&reader);
    return rt_reader_done(&reader);
}
