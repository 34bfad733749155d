// The lines of `produce --json` on arbitrary bytes. A message that is accepted reads the same after
// it was written again.
#include <assert.h>

#include "cli/messages/message_json.h"
#include "tests/fuzz/fuzz.h"

static void assert_same(const struct client_payload *a, const struct client_payload *b) {
    assert(a->is_null == b->is_null && rt_bytes_equal(a->data, b->data));
    assert(a->has_key == b->has_key && rt_bytes_equal(a->key, b->key));
    assert(a->event_time_ms == b->event_time_ms && a->properties_count == b->properties_count);
    for (size_t i = 0; i < a->properties_count; i++)
        assert(rt_bytes_equal(a->properties[i].key, b->properties[i].key) &&
               rt_bytes_equal(a->properties[i].value, b->properties[i].value));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_arena arena = {0};
    struct rt_buf line = {0};
    struct client_payload first, second;
    if (!message_json_decode(RT_BYTES(data, size), &arena, &first, NULL)) {
        const struct client_message message = {.topic = "t",
                                               .data = first.data,
                                               .is_null = first.is_null,
                                               .key = first.key,
                                               .has_key = first.has_key,
                                               .event_time_ms = first.event_time_ms,
                                               .properties = first.properties,
                                               .properties_count = first.properties_count};
        message_json_encode(&message, 7, &line);
        rt_err err = message_json_decode(rt_buf_bytes(&line), &arena, &second, NULL);
        assert(!err);
        assert_same(&first, &second);
    }
    rt_buf_fini(&line);
    rt_arena_fini(&arena);
    return 0;
}
