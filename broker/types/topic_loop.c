#include "broker/types/topic_loop.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "runtime/hash.h"

unsigned broker_namespace_shard(struct rt_bytes space, unsigned shard_count) {
    return rt_hash(space.data, space.size) % shard_count;
}

// Hashing alone is uneven: one of eight loops would get about 12 of 64 topics. So names that end in
// a number go round-robin, in groups of `shard_count` consecutive numbers. Each group begins at a
// hashed loop, or numbers in steps of 8 or 100 would land on few loops.
static unsigned shard_of_name(struct rt_bytes name, unsigned shard_count) {
    enum { NUMBER_END = 1000000000 };
    uint32_t number = 0;
    size_t stem = name.size;
    for (uint32_t unit = 1; unit < NUMBER_END && stem > 0; unit *= 10, stem--) {
        uint8_t last = name.data[stem - 1];
        if (last < '0' || last > '9') break;
        number += unit * (uint32_t)(last - '0');
    }
    const uint32_t group[] = {rt_hash(name.data, stem), number / shard_count};
    uint32_t first = stem == name.size ? group[0] : rt_hash(group, sizeof(group));
    return (first % shard_count + number) % shard_count;
}

unsigned broker_topic_shard(const struct broker_name *name, unsigned shard_count) {
    struct rt_bytes space = broker_name_namespace(name);
    struct rt_bytes local = broker_name_base_local(name);
    if (shard_count == 1) return 0;
    if (!name->is_persistent) return broker_namespace_shard(space, shard_count);
    size_t size = (size_t)(local.data + local.size - name->full.data);
    uint32_t turn = name->partition < 0 ? 0 : (uint32_t)name->partition;
    return (shard_of_name(RT_BYTES(name->full.data, size), shard_count) + turn) % shard_count;
}

// Truncates the client's 64-bit coordinator id to the 31 bits of a partition number. A coordinator
// with a higher id does not exist, which any broker can answer.
void broker_coordinator_topic(uint64_t coordinator, char text[BROKER_COORDINATOR_NAME_SIZE],
                              struct broker_name *name) {
    snprintf(text, BROKER_COORDINATOR_NAME_SIZE,
             "persistent://pulsar/system/transaction_coordinator_assign-partition-%" PRIu64,
             coordinator & INT32_MAX);
    rt_err err = broker_name_parse(rt_bytes_of(text), name);
    assert(!err);
}

unsigned broker_coordinator_shard(uint64_t coordinator, unsigned shard_count) {
    char text[BROKER_COORDINATOR_NAME_SIZE];
    struct broker_name name;
    broker_coordinator_topic(coordinator, text, &name);
    return broker_topic_shard(&name, shard_count);
}
