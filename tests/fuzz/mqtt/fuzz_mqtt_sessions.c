// Any records of sessions are refused or applied without a leak, and the images of the result
// rebuild it.
#include "tests/fuzz/fuzz.h"
#include "tests/unit/mqtt/session_log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct session_log log;
    log_open(&log);
    if (log_replay(&log, RT_BYTES(data, size))) {
        log_images(&log);
        bool is_rebuilt = log_replays_to_its_state(&log);
        assert(is_rebuilt);
    }
    log_close(&log);
    return 0;
}
