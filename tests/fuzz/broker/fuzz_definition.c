// A definition as another cluster sends it, and as it is stored. What is accepted reads the same
// after it has been written.
#include <assert.h>

#include "broker/records/definition.h"
#include "broker/records/topic_identity.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct broker_definition record, again;
    json_t *json = NULL;
    if (rt_json_parse(RT_BYTES(data, size), &json, NULL)) return 0;
    if (!broker_definition_read(json, true, &record)) {
        json_t *written = broker_definition_json(&record, true);
        rt_err err = broker_definition_read(written, true, &again);
        assert(!err && again.digest == record.digest && again.here.base == record.here.base);
        assert(!broker_definition_is_newer(&record, &again));
        assert(!broker_definition_is_newer(&again, &record));
        json_t *identity = broker_topic_identity(record.value, 1, "east");
        json_t *deletion = broker_deletion_extend(record.value, identity, NULL, 2);
        (void)broker_deletion_covers(record.value, identity);
        assert(json_array_size(json_object_get(deletion, "ids")) > 0);
        json_decref(deletion);
        json_decref(identity);
        json_decref(written);
        broker_definition_fini(&again);
        broker_definition_fini(&record);
    }
    json_decref(json);
    return 0;
}
