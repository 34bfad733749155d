// WebSocket frames of a client on arbitrary bytes. Input that is fed whole and input that is fed
// byte by byte must give the same events, and memory must stay within the limit.
#include <assert.h>

#include "broker/listeners/websocket/messages.h"
#include "runtime/http/websocket_frames.h"
#include "tests/fuzz/fuzz.h"

enum { MESSAGE_MAX = 300 };

static void command_check(struct rt_bytes text) {
    struct websocket_command command;
    struct websocket_publish publish;
    struct rt_arena arena = {0};
    struct rt_why why;
    RT_IGNORE(websocket_command_parse(text, &command));
    int error = websocket_publish_parse(text, &arena, &publish, &why);
    assert(error == 0 || error == 3 || error == 7);
    rt_arena_fini(&arena);
}

// Adds each event to `log`.
static void feed(struct rt_bytes in, size_t step, struct rt_buf *log) {
    struct websocket_parser parser = {.message_size_max = MESSAGE_MAX};
    struct websocket_event event = {.type = WEBSOCKET_NOTHING};
    while (in.size && event.type != WEBSOCKET_FAILED) {
        size_t size = in.size < step ? in.size : step;
        size_t used = websocket_parser_feed(&parser, RT_BYTES(in.data, size), &event);
        assert(used <= size && parser.message.size <= MESSAGE_MAX);
        assert(used == size || event.type != WEBSOCKET_NOTHING);
        in = rt_bytes_skip(in, used);
        if (event.type == WEBSOCKET_NOTHING) continue;
        rt_buf_print(log, "%d %d %d %zu:", event.type, event.opcode, event.status, event.data.size);
        rt_buf_append(log, event.data);
        if (event.type == WEBSOCKET_MESSAGE) command_check(event.data);
    }
    websocket_parser_fini(&parser);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_buf whole = {0}, single = {0};
    feed(RT_BYTES(data, size), SIZE_MAX, &whole);
    feed(RT_BYTES(data, size), 1, &single);
    assert(rt_bytes_equal(rt_buf_bytes(&whole), rt_buf_bytes(&single)));
    rt_buf_fini(&whole);
    rt_buf_fini(&single);
    return 0;
}
