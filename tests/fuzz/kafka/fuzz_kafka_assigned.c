// The records and configs of groups that the broker assigns, and acknowledgements of share groups.
#include <assert.h>

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/plan.h"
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
        kafka_roster_learn_topic(&roster, topic->name, id, 3);
    kafka_plan_make(&roster);
    kafka_roster_fini(&roster);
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
    check_acks(RT_BYTES(data, size));
    for (unsigned setting = 0; setting < KAFKA_GROUP_SETTINGS; setting++) {
        struct rt_why why;
        int64_t value;
        if (!kafka_group_setting_parse(setting, RT_BYTES(data, size), &value, &why))
            assert(value >= KAFKA_SHARE_START_EARLIEST);
    }
    return 0;
}
