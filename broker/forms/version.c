#include "broker/forms/version.h"

#include "broker/forms/metadata.h"
#include "proto/protobuf/item_inline.h"
#include "runtime/digest/crc32c.h"

enum { CLOCK_FIELD = 1003, ESTIMATE_FIELD = 1005, SOURCE_TIME_FIELD = 1010 };

struct broker_original broker_original_read(struct rt_bytes metadata) {
    struct broker_original original = {0};
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    while (proto_pb_next_inline(&r, &item)) {
        if (item.number == PROTO_METADATA_REPLICATED_FROM && item.wire == PROTO_PB_LENGTH)
            original.cluster = item.bytes;
        if (item.wire != PROTO_PB_VARINT) continue;
        if (item.value > BROKER_ORIGINAL_NUMBER_MAX) continue;
        if (item.number == SOURCE_TIME_FIELD) original.time_us = item.value;
    }
    // Ignores these fields unless the entry has a source cluster. A republished copy, such as a
    // dead letter, still has them.
    return original.cluster.data ? original : (struct broker_original){0};
}

static struct broker_version clock_label_decode(const struct proto_pulsar_entry *entry) {
    struct rt_reader r = rt_reader_over(entry->broker_metadata);
    struct proto_pb_item item;
    while (proto_pb_next_inline(&r, &item)) {
        bool is_estimate = item.number == ESTIMATE_FIELD;
        if ((item.number != CLOCK_FIELD && !is_estimate) || item.wire != PROTO_PB_VARINT) continue;
        if (item.value > 2 * BROKER_ORIGINAL_NUMBER_MAX) break;
        return (struct broker_version){.time_us = item.value, .is_estimate = is_estimate};
    }
    return (struct broker_version){0};
}

uint64_t broker_clock_label_read(const struct proto_pulsar_entry *entry) {
    return clock_label_decode(entry).time_us;
}

void broker_clock_label_write(uint64_t time_us, bool is_estimate, struct rt_writer *fields) {
    form_write_number(fields, is_estimate ? ESTIMATE_FIELD : CLOCK_FIELD, time_us);
}

struct broker_version broker_version_of(const struct proto_pulsar_entry *entry,
                                        struct rt_bytes local) {
    const struct broker_original original = broker_original_read(entry->metadata);
    bool is_copy = original.cluster.data != NULL;
    uint32_t sum = rt_crc32c(0, is_copy ? original.cluster : local);
    struct broker_version version =
        is_copy ? (struct broker_version){.time_us = original.time_us} : clock_label_decode(entry);
    version.origin = 1 + sum % ((UINT32_C(1) << BROKER_ORIGIN_BITS) - 1);
    return version;
}
