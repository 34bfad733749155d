// The records of groups, and the subscriptions of their members. The input is a key, a newline and
// a value.
#include <assert.h>

#include "broker/listeners/kafka/groups/classic/record.h"
#include "broker/service/groups/formats.h"
#include "tests/fuzz/fuzz.h"

static void classic_try(struct rt_bytes value) {
    struct kafka_classic group = {0};
    struct rt_buf again = {0}, topics = {0};
    if (!kafka_classic_decode(&group, value)) return;
    if (group.members) (void)kafka_classic_elect_protocol(&group);
    for (struct kafka_classic_member *each = group.members; each; each = each->hh.next) {
        (void)kafka_classic_subscription_decode(kafka_classic_member_metadata(&group, each),
                                                &topics);
        struct kafka_classic_assignment has =
            kafka_classic_assignment_reader(rt_buf_bytes(&each->assignment));
        for (size_t count = 1; kafka_classic_assignment_next(&has); count++)
            assert(count * sizeof(has.partition) + has.topic.size < each->assignment.size);
    }
    size_t bytes = group.bytes;
    kafka_classic_encode(&group, &again);
    bool is_valid = kafka_classic_decode(&group, rt_buf_bytes(&again));
    assert(is_valid && group.bytes == bytes);
    kafka_classic_clear(&group);
    rt_buf_fini(&again);
    rt_buf_fini(&topics);
}

static void offset_try(const struct coord_record_key *key, struct rt_bytes value) {
    struct coord_offset offset;
    struct rt_buf name = {0};
    if (!coord_offset_decode(key->section, key->name, value, &offset)) return;
    coord_offset_name_encode(&offset, key->section, &name);
    assert(rt_bytes_equal(rt_buf_bytes(&name), key->name));
    rt_buf_fini(&name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *newline = size ? memchr(data, '\n', size) : NULL;
    size_t key_size = newline ? (size_t)(newline - data) : size;
    const struct rt_bytes value = rt_bytes_skip(RT_BYTES(data, size), key_size + 1);
    struct coord_record_key key;
    struct rt_buf scratch = {0};
    uint64_t since_ms;
    if (coord_record_key_decode(RT_BYTES(data, key_size), &scratch, &key)) offset_try(&key, value);
    (void)coord_empty_since_decode(value, &since_ms);
    classic_try(value);
    rt_buf_fini(&scratch);
    return 0;
}
