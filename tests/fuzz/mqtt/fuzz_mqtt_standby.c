// Any entry of the journal is refused, or adds only records that a replay accepts. Any stored
// standing or retained value is refused, or is encoded to bytes that are accepted.
#include "broker/listeners/mqtt/retained/copying.h"
#include "broker/listeners/mqtt/standby/journal.h"
#include "broker/listeners/mqtt/standby/standing.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/mqtt/session_copies.h"

static void standing_try(struct rt_bytes bytes) {
    struct mqtt_standing standing = {0};
    struct rt_buf again = {0};
    struct rt_reader r = rt_reader_over(bytes);
    struct rt_writer w = rt_writer_into(&again);
    if (!mqtt_standing_decode(&standing, &r)) {
        mqtt_standing_encode(&standing, &w);
        r = rt_reader_over(rt_buf_bytes(&again));
        rt_err err = mqtt_standing_decode(&standing, &r);
        assert(!err);
    }
    mqtt_standing_fini(&standing);
    rt_buf_fini(&again);
}

static void retained_try(struct rt_bytes bytes) {
    struct mqtt_retained_copy copy;
    struct rt_buf again = {0};
    struct rt_reader r = rt_reader_over(bytes);
    struct rt_writer w = rt_writer_into(&again);
    if (!mqtt_retained_copy_read(&r, &copy)) return;
    mqtt_retained_copy_write(&w, &copy);
    r = rt_reader_over(rt_buf_bytes(&again));
    bool is_read = mqtt_retained_copy_read(&r, &copy);
    assert(is_read && rt_reader_done(&r));
    rt_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct mqtt_journal_entry entry;
    struct session_log log;
    standing_try(RT_BYTES(data, size));
    retained_try(RT_BYTES(data, size));
    if (!mqtt_journal_entry_decode(RT_BYTES(data, size), &entry))
        entry.operations = RT_BYTES(data, size);
    log_open(&log);
    RT_IGNORE(copies_apply(&log, entry.operations));
    bool is_rebuilt = log_replays_to_its_state(&log);
    assert(is_rebuilt);
    log_close(&log);
    return 0;
}
