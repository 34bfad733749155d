// The input is the stamp of an entry on a staging topic. A stamp that is read is written again
// with the same meaning.
#include <assert.h>

#include "broker/features/queues/halves/record.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL(HALF_PROPERTY_ID), RT_BYTES_LITERAL("x")},
        {RT_BYTES_LITERAL(HALF_PROPERTY_RECORD), RT_BYTES(data, size)}};
    const struct proto_pulsar_metadata metadata = {
        .producer_name = RT_BYTES_LITERAL("p"), .properties = properties, .properties_count = 2};
    struct rt_buf entry = {0}, again = {0};
    struct rt_writer w = rt_writer_into(&entry);
    struct broker_entry_facts facts;
    struct half_record first, second;
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    if (!broker_entry_facts(rt_buf_bytes(&entry), &facts) && half_record_read(&facts, &first)) {
        bool is_read = !half_record_stamp(&facts, &first, NULL, &again) &&
                       !broker_entry_facts(rt_buf_bytes(&again), &facts) &&
                       half_record_read(&facts, &second);
        assert(is_read && first.kind == second.kind && first.at_ms == second.at_ms);
        assert(first.due_ms == second.due_ms && first.checks == second.checks);
    }
    rt_buf_fini(&entry);
    rt_buf_fini(&again);
    return 0;
}
