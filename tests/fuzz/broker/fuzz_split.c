// A published batch. Each of its pieces has to be an intact entry with the value of its message.
#include <assert.h>

#include "broker/features/queues/split/splitter.h"
#include "broker/topic/entry.h"
#include "broker/topic/messages.h"
#include "tests/fuzz/fuzz.h"

static void piece_check(struct rt_bytes piece, uint32_t index,
                        const struct broker_entry_message *message) {
    struct broker_entry_messages single = {0};
    struct broker_entry_facts facts;
    struct rt_bytes value;
    rt_err err = broker_entry_facts(piece, &facts);
    assert(!err && !facts.is_batch && proto_pulsar_entry_is_intact(&facts.parts));
    assert(broker_piece_mark_find(facts.parts.metadata).index == index);
    err = broker_entry_messages_read(&single, piece);
    assert(!err);
    if (broker_entry_value(&single, single.items, &value))
        assert(rt_bytes_equal(value, message->value));
    broker_entry_messages_fini(&single);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct broker_entry_messages batch = {0};
    struct broker_split_batch split;
    if (!broker_split_batch_build(&split, RT_BYTES(data, size), PROTO_PULSAR_MESSAGE_SIZE_MAX))
        return 0;
    rt_err err = broker_entry_messages_read(&batch, RT_BYTES(data, size));
    assert(!err && batch.count == split.mark.count);
    for (uint32_t i = 0; i < batch.count; i++) {
        size_t begin = i ? split.ends[i - 1] : 0;
        piece_check(RT_BYTES(split.bytes.data + begin, split.ends[i] - begin), i, &batch.items[i]);
    }
    broker_entry_messages_fini(&batch);
    broker_split_batch_fini(&split);
    return 0;
}
