// The input as a record of retries, whose states have to survive another encoding, and as a list of
// delays.
#include <assert.h>
#include <string.h>

#include "broker/features/queues/retries/retry_record.h"
#include "broker/features/queues/retries/retry_schedule.h"
#include "tests/fuzz/fuzz.h"

static void state_check(const struct retry_state *state) {
    struct retry_record_writer writer;
    struct retry_record_reader reader;
    struct retry_state again = {0};
    retry_record_begin(&writer);
    retry_record_add(&writer, state);
    assert(writer.bytes.size <= 1 + RETRY_STATE_BYTES_MAX);
    rt_err err = retry_record_open(&reader, rt_buf_bytes(&writer.bytes));
    if (!err) err = retry_record_next(&reader, &again);
    assert(!err && memcmp(&again, state, sizeof(again)) == 0);
    rt_buf_fini(&writer.bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct retry_record_reader reader;
    struct retry_state state;
    struct retry_schedule schedule;
    rt_err err = retry_record_open(&reader, RT_BYTES(data, size));
    while (!err && !(err = retry_record_next(&reader, &state))) state_check(&state);
    if (!retry_schedule_parse(RT_BYTES(data, size), &schedule)) return 0;
    assert(schedule.count && schedule.count <= RETRY_DELAYS_MAX);
    for (uint32_t failures = 1; failures <= schedule.count + 1; failures++)
        assert(retry_schedule_delay_ms(&schedule, failures, 100, UINT64_MAX - size) <=
               2 * retry_schedule_delay_ms(&schedule, failures, 0, 0));
    return 0;
}
