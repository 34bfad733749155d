// The two parsers of package management. Each gets every input.
#include <assert.h>

#include "broker/http/functions/multipart.h"
#include "broker/http/functions/package_metadata.h"
#include "runtime/small_file.h"
#include "tests/fuzz/fuzz.h"

// FORMS. The input is a byte for the size of pieces, a line with the content type,
// and the body. What the parser finds must not depend on how the body is cut into pieces.

// Returns the event at which the parser has stopped.
static enum multipart_event events_print(struct multipart *parser, struct rt_buf *found) {
    for (;;) {
        struct rt_bytes bytes = {0};
        enum multipart_event event = multipart_next(parser, &bytes);
        if (event != MULTIPART_PART && event != MULTIPART_DATA) return event;
        if (event == MULTIPART_PART) rt_buf_print(found, "<part %zu>", bytes.size);
        rt_buf_append(found, bytes);
    }
}

static void body_print(struct rt_bytes type, struct rt_bytes body, size_t piece_size,
                       struct rt_buf *found) {
    struct multipart parser;
    enum multipart_event event = MULTIPART_NEEDS_INPUT;
    if (!multipart_init(&parser, type)) return;
    for (; body.size && event == MULTIPART_NEEDS_INPUT; body = rt_bytes_skip(body, piece_size)) {
        assert(parser.input.size - parser.consumed <= MULTIPART_HEAD_SIZE_MAX);
        multipart_feed(&parser,
                       RT_BYTES(body.data, body.size < piece_size ? body.size : piece_size));
        event = events_print(&parser, found);
    }
    rt_buf_print(found, "<end %d>", (int)event);
    multipart_fini(&parser);
}

static void form_try(const uint8_t *data, size_t size) {
    const uint8_t *line_end = size > 1 ? memchr(data + 1, '\n', size - 1) : NULL;
    if (!line_end) return;
    struct rt_bytes type = RT_BYTES(data + 1, (size_t)(line_end - data - 1));
    struct rt_bytes body = rt_bytes_skip(RT_BYTES(data, size), type.size + 2);
    struct rt_buf whole = {0}, cut = {0};
    body_print(type, body, size, &whole);
    body_print(type, body, 1 + (size_t)data[0], &cut);
    assert(rt_bytes_equal(rt_buf_bytes(&whole), rt_buf_bytes(&cut)));
    rt_buf_fini(&whole);
    rt_buf_fini(&cut);
}

// STORED METADATA. Metadata that a client could have sent must
// fit into a file that the broker reads, and must survive the encoding.

static void round_trip_assert(json_t *metadata) {
    struct rt_buf stored = {0};
    package_metadata_encode(metadata, &stored);
    json_t *again = package_metadata_decode(rt_buf_bytes(&stored));
    assert(stored.size <= RT_SMALL_FILE_SIZE_MAX && json_equal(metadata, again));
    json_decref(again);
    rt_buf_fini(&stored);
}

static void metadata_try(const uint8_t *data, size_t size) {
    json_t *decoded = package_metadata_decode(RT_BYTES(data, size));
    if (!decoded) return;
    struct rt_buf json = {0};
    rt_json_print(decoded, &json);
    json_t *sent = package_metadata_parse(rt_buf_bytes(&json));
    if (sent) round_trip_assert(sent);
    json_decref(sent);
    json_decref(decoded);
    rt_buf_fini(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    form_try(data, size);
    metadata_try(data, size);
    return 0;
}
