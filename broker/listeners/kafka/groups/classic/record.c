#include "broker/listeners/kafka/groups/classic/record.h"

#include "broker/service/groups/formats.h"

enum { VERSION = 1 };

static void member_encode(const struct kafka_classic_member *member, struct rt_writer *writer) {
    const struct kafka_classic_profile *profile = &member->profile;
    broker_sized_write(writer, profile->id);
    broker_sized_write(writer, profile->instance_id);
    broker_sized_write(writer, profile->client_id);
    broker_sized_write(writer, profile->client_host);
    broker_sized_write(writer, rt_buf_bytes(&member->assignment));
    rt_write_be32(writer, profile->session_ms);
    rt_write_be32(writer, profile->rebalance_ms);
    rt_write_u8(writer, (uint8_t)profile->protocol_count);
    for (size_t i = 0; i < profile->protocol_count; i++) {
        broker_sized_write(writer, profile->protocols[i].name);
        broker_sized_write(writer, profile->protocols[i].metadata);
    }
}

static void member_decode(struct kafka_classic *group, struct rt_reader *reader) {
    struct kafka_member_protocol protocols[KAFKA_CLASSIC_PROTOCOLS_MAX];
    struct kafka_classic_profile profile = {.protocols = protocols};
    profile.id = broker_sized_read(reader);
    profile.instance_id = broker_sized_read(reader);
    profile.client_id = broker_sized_read(reader);
    profile.client_host = broker_sized_read(reader);
    const struct rt_bytes assignment = broker_sized_read(reader);
    profile.session_ms = rt_read_be32(reader);
    profile.rebalance_ms = rt_read_be32(reader);
    profile.protocol_count = rt_read_u8(reader);
    if (profile.protocol_count > KAFKA_CLASSIC_PROTOCOLS_MAX) return rt_reader_fail(reader);
    for (size_t i = 0; i < profile.protocol_count; i++) {
        protocols[i].name = broker_sized_read(reader);
        protocols[i].metadata = broker_sized_read(reader);
    }
    if (!profile.id.size || kafka_classic_member(group, profile.id) ||
        kafka_classic_member_by_instance_id(group, profile.instance_id) ||
        !kafka_classic_protocol_find(&profile, rt_buf_bytes(&group->protocol)))
        return rt_reader_fail(reader);
    kafka_classic_assign(group, kafka_classic_member_put(group, &profile, NULL), assignment);
}

void kafka_classic_encode(const struct kafka_classic *group, struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    rt_write_u8(&writer, VERSION);
    rt_write_be32(&writer, (uint32_t)group->generation);
    broker_sized_write(&writer, rt_buf_bytes(&group->protocol_type));
    broker_sized_write(&writer, rt_buf_bytes(&group->protocol));
    broker_sized_write(&writer, group->leader ? group->leader->profile.id : RT_BYTES_LITERAL(""));
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next)
        member_encode(member, &writer);
}

bool kafka_classic_decode(struct kafka_classic *group, struct rt_bytes value) {
    struct rt_reader reader = rt_reader_over(value);
    kafka_classic_clear(group);
    if (rt_read_u8(&reader) != VERSION) return false;
    group->generation = (int32_t)rt_read_be32(&reader);
    kafka_classic_text_set(&group->protocol_type, broker_sized_read(&reader));
    kafka_classic_text_set(&group->protocol, broker_sized_read(&reader));
    const struct rt_bytes leader = broker_sized_read(&reader);
    while (rt_reader_left(&reader)) member_decode(group, &reader);
    group->leader = kafka_classic_member(group, leader);
    group->state = group->members ? KAFKA_CLASSIC_STABLE : KAFKA_CLASSIC_EMPTY;
    bool is_valid = rt_reader_done(&reader) && (group->leader || (!group->members && !leader.size));
    if (!is_valid) kafka_classic_clear(group);
    return is_valid;
}

// Every version of a subscription, even a future one, begins with the version and the topics.
bool kafka_classic_subscription_decode(struct rt_bytes metadata, struct rt_buf *topics) {
    struct rt_reader reader = rt_reader_over(metadata);
    (void)rt_read_be16(&reader);
    for (uint32_t left = rt_read_be32(&reader); left && !rt_reader_failed(&reader); left--) {
        const struct rt_bytes topic = rt_read_bytes(&reader, rt_read_be16(&reader));
        if (topic.size) rt_buf_append(topics, RT_BYTES(&topic, sizeof(topic)));
    }
    return !rt_reader_failed(&reader);
}

struct kafka_classic_assignment kafka_classic_assignment_reader(struct rt_bytes bytes) {
    struct kafka_classic_assignment self = {.reader = rt_reader_over(bytes)};
    (void)rt_read_be16(&self.reader);  // all versions begin alike
    self.topics_left = rt_read_be32(&self.reader);
    return self;
}

bool kafka_classic_assignment_next(struct kafka_classic_assignment *self) {
    struct rt_reader *reader = &self->reader;
    for (; !self->partitions_left; self->topics_left--) {
        if (!self->topics_left || rt_reader_failed(reader)) return false;
        self->topic = rt_read_bytes(reader, rt_read_be16(reader));
        self->partitions_left = rt_read_be32(reader);
    }
    self->partitions_left--;
    self->partition = (int32_t)rt_read_be32(reader);
    return !rt_reader_failed(reader);
}
