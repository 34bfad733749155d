// The snapshot of an idempotent producer: what can be loaded can be saved and loaded again.
#include <assert.h>

#include "broker/features/idempotence/table.h"
#include "runtime/text/base64.h"
#include "tests/fuzz/fuzz.h"

static void round_trip(struct broker_idempotents *table) {
    const struct broker_idempotent before = *table->by_id;
    struct broker_sequenced batch = {
        .producer_id = before.id, .epoch = before.epoch, .range = before.batches[0]};
    struct rt_arena arena = {0};
    size_t count;
    const struct proto_ml_number *saved = broker_idempotents_save(table, &arena, &count);
    broker_idempotents_clear(table);
    bool is_loaded = count == 1 && broker_idempotents_load(table, saved);
    assert(is_loaded && table->by_id->batch_count == before.batch_count);
    broker_idempotents_admit(table, &batch);
    assert(batch.verdict == BROKER_SEQUENCE_DUPLICATE);
    assert(batch.range.offset == before.batches[0].offset);
    rt_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct broker_idempotents table;
    struct rt_buf text = {0};
    broker_idempotents_init(&table);
    rt_base64_encode(RT_BYTES(data, size), false, &text);
    if (broker_idempotents_load(&table, &(struct proto_ml_number){.name = rt_buf_bytes(&text)}))
        round_trip(&table);
    broker_idempotents_clear(&table);
    rt_buf_fini(&text);
    return 0;
}
