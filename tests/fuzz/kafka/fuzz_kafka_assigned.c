// The records and configs of groups that the broker assigns, and acknowledgements of share groups.
#include <assert.h>

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/conversion.h"
#include "broker/listeners/kafka/assigned/plan.h"
#include "broker/listeners/kafka/groups/classic/record.h"
#include "broker/listeners/kafka/shares/acknowledgements.h"
#include "tests/fuzz/fuzz.h"

static void check_records(struct rt_bytes value) {
    static const char *const keys[] = {"e", "ma", "mb", "tt", "ma"};
    struct kafka_roster roster = {0};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        rt_err err =
            kafka_roster_apply(&roster, &(struct broker_record){rt_bytes_of(keys[i]), value});
        assert(!err || err == RT_ECORRUPT);
    }
    struct proto_kafka_uuid id = {{0}};
    for (struct kafka_roster_topic *topic = roster.topics; topic;
         topic = topic->hh.next, id.bytes[0]++)
        kafka_roster_set_topic_metadata(&roster, topic->name, id, 3);
    kafka_plan_build(&roster);
    kafka_roster_fini(&roster);
}

// The members of a converted group have their assignments, and can be converted back.
static void check_converted(const struct broker_record *records, size_t count) {
    struct kafka_roster roster = {0};
    struct kafka_classic back = {0};
    struct rt_buf out = {0};
    for (size_t i = 0; i < count; i++) {
        rt_err err = kafka_roster_apply(&roster, &records[i]);
        assert(!err);
    }
    bool is_valid = kafka_downgrade_is_due(&roster) && kafka_downgrade_encode(&roster, &out) &&
                    kafka_classic_decode(&back, rt_buf_bytes(&out));
    assert(is_valid && back.members);
    (void)kafka_assignment_encode(roster.members, &out);
    rt_buf_fini(&out);
    kafka_classic_clear(&back);
    kafka_roster_fini(&roster);
}

// The first byte is the size of a subscription, which an assignment follows.
static void check_conversion(struct rt_bytes bytes) {
    struct rt_reader reader = rt_reader_over(bytes);
    struct kafka_member_protocol protocol = {rt_bytes_of("range"),
                                             rt_read_bytes(&reader, rt_read_u8(&reader))};
    const struct kafka_classic_profile profile = {rt_bytes_of("a"), .protocols = &protocol,
                                                  .protocol_count = 1};
    struct kafka_classic classic = {.generation = 1};
    struct rt_arena arena = {0};
    struct kafka_name_set names;
    kafka_classic_text_set(&classic.protocol_type, rt_bytes_of("consumer"));
    kafka_classic_text_set(&classic.protocol, protocol.name);
    kafka_classic_assign(&classic, kafka_classic_member_put(&classic, &profile, NULL),
                         rt_read_rest(&reader));
    if (!kafka_upgrade_list_topics(&classic, &names, &arena)) {
        struct kafka_topic *topics = rt_arena_zero(&arena, names.items_count, sizeof(*topics));
        size_t count = 0;
        for (size_t i = 0; i < names.items_count; i++)
            topics[i] = (struct kafka_topic){KAFKA_TOPIC_EXISTS, .id = {{(uint8_t)i}}};
        const struct broker_record *records =
            kafka_upgrade_records(&classic, names, topics, &count, &arena);
        assert(records);
        check_converted(records, count);
    }
    kafka_classic_clear(&classic);
    rt_arena_fini(&arena);
}

static void check_acks(struct rt_bytes bytes) {
    struct rt_reader reader = rt_reader_over(bytes);
    struct rt_arena arena = {0};
    struct rt_buf out = {0};
    void *partition;
    if (!proto_kafka_struct_decode(&proto_kafka_share_partition_table, 1, true, &reader, &arena,
                                   &partition) &&
        !kafka_share_acks_read(partition, 0, &out)) {
        const struct broker_lease_settlement *items = (const void *)out.data;
        for (size_t i = 1; i < out.size / sizeof(*items); i++)
            assert(items[i - 1].last < items[i].first);
    }
    rt_buf_fini(&out);
    rt_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    check_records(RT_BYTES(data, size));
    check_conversion(RT_BYTES(data, size));
    check_acks(RT_BYTES(data, size));
    for (unsigned setting = 0; setting < KAFKA_GROUP_SETTINGS; setting++) {
        struct rt_why why;
        int64_t value;
        if (!kafka_group_setting_parse(setting, RT_BYTES(data, size), &value, &why))
            assert(value >= KAFKA_SHARE_START_EARLIEST);
    }
    return 0;
}
