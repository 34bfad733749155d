#include "runtime/http/http_response.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

// VALUES

static bool is_blank(uint8_t byte) {
    return byte == ' ' || byte == '\t';
}

static struct rt_bytes without_blanks(struct rt_bytes text) {
    while (text.size && is_blank(text.data[0])) text = rt_bytes_skip(text, 1);
    while (text.size && is_blank(text.data[text.size - 1])) text.size--;
    return text;
}

static bool is_word(struct rt_bytes text, const char *word) {
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

// Accepts up to 15 digits, so that the number cannot overflow.
static bool number_parse(struct rt_bytes text, unsigned base, uint64_t *number) {
    static const char digits[] = "0123456789abcdef";
    *number = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        const char *digit = memchr(digits, byte >= 'A' ? byte | 0x20 : byte, base);
        if (!digit) return false;
        *number = *number * base + (uint64_t)(digit - digits);
    }
    return text.size > 0 && text.size <= 15;
}

struct rt_bytes rt_http_response_field(const struct rt_http_response *response, const char *name) {
    struct rt_bytes rest = rt_buf_bytes(&response->fields);
    while (rest.size) {
        const uint8_t *colon = memchr(rest.data, ':', rest.size);
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        assert(colon && end && colon < end);
        if (is_word(RT_BYTES(rest.data, (size_t)(colon - rest.data)), name))
            return without_blanks(RT_BYTES(colon + 1, (size_t)(end - colon - 1)));
        rest = rt_bytes_skip(rest, (size_t)(end + 1 - rest.data));
    }
    return RT_BYTES(NULL, 0);
}

// THE BODY

static void response_complete(struct rt_http_response *response) {
    rt_buf_append(&response->body, RT_BYTES("", 1));
    response->body.size--;
    response->state = RT_HTTP_RESPONSE_COMPLETE;
}

static bool body_has_capacity(const struct rt_http_response *response, uint64_t size) {
    size_t most = response->body_size_max ? response->body_size_max : RT_HTTP_RESPONSE_BODY_MAX;
    return size <= most - response->body.size;
}

// Decides from the head how the body ends.
static rt_err body_begin(struct rt_http_response *response) {
    struct rt_bytes coding = rt_http_response_field(response, "Transfer-Encoding");
    struct rt_bytes length = rt_http_response_field(response, "Content-Length");
    bool is_upgrade = response->status == 101 && response->may_upgrade;
    response->has_length = !coding.data && number_parse(length, 10, &response->length);
    if (response->status < 200 && !is_upgrade) {
        response->has_continued |= response->status == 100;
        rt_buf_clear(&response->fields);
        response->state = RT_HTTP_RESPONSE_STATUS;
    } else if (is_upgrade || response->answers_head || response->status == 204 ||
               response->status == 304) {
        response_complete(response);
    } else if (coding.data) {
        if (!is_word(coding, "chunked")) return RT_EPROTO;
        response->state = RT_HTTP_RESPONSE_CHUNK_SIZE;
    } else if (length.data) {
        if (!response->has_length) return RT_EPROTO;
        response->body_left = response->length;
        if (!body_has_capacity(response, response->body_left)) return RT_ETOOBIG;
        response->state = RT_HTTP_RESPONSE_SIZED_BODY;
        if (!response->body_left) response_complete(response);
    } else {
        response->state = RT_HTTP_RESPONSE_OPEN_BODY;
    }
    return RT_OK;
}

static rt_err body_feed(struct rt_http_response *response, struct rt_bytes *bytes) {
    bool is_sized = response->state != RT_HTTP_RESPONSE_OPEN_BODY;
    size_t size = is_sized && response->body_left < bytes->size ? response->body_left : bytes->size;
    if (!body_has_capacity(response, size)) return RT_ETOOBIG;
    rt_buf_append(&response->body, RT_BYTES(bytes->data, size));
    *bytes = rt_bytes_skip(*bytes, size);
    if (!is_sized) return RT_OK;
    response->body_left -= size;
    if (response->body_left) return RT_OK;
    if (response->state == RT_HTTP_RESPONSE_CHUNK_DATA)
        response->state = RT_HTTP_RESPONSE_CHUNK_END;
    else
        response_complete(response);
    return RT_OK;
}

// LINES

// "HTTP/1.1 200 OK"
static rt_err status_parse(struct rt_http_response *response, struct rt_bytes line) {
    uint64_t status = 0;
    if (line.size < 12 || line.data[8] != ' ' || (line.size > 12 && line.data[12] != ' ') ||
        !number_parse(RT_BYTES(line.data + 9, 3), 10, &status) || status < 100)
        return RT_EPROTO;
    response->status = (int)status;
    response->state = RT_HTTP_RESPONSE_FIELDS;
    return RT_OK;
}

static rt_err field_parse(struct rt_http_response *response, struct rt_bytes line) {
    if (!line.size) return body_begin(response);
    if (!memchr(line.data, ':', line.size)) return RT_EPROTO;
    for (size_t i = 0; i < line.size; i++) {
        if (line.data[i] < ' ' && line.data[i] != '\t') return RT_EPROTO;
    }
    rt_buf_append(&response->fields, line);
    rt_buf_append(&response->fields, RT_BYTES_LITERAL("\n"));
    return RT_OK;
}

static rt_err chunk_size_parse(struct rt_http_response *response, struct rt_bytes line) {
    const uint8_t *extension = line.size ? memchr(line.data, ';', line.size) : NULL;
    if (extension) line.size = (size_t)(extension - line.data);
    if (!number_parse(without_blanks(line), 16, &response->body_left)) return RT_EPROTO;
    if (!body_has_capacity(response, response->body_left)) return RT_ETOOBIG;
    response->state = response->body_left ? RT_HTTP_RESPONSE_CHUNK_DATA : RT_HTTP_RESPONSE_TRAILERS;
    response->lines_size = 0;
    return RT_OK;
}

static rt_err line_parse(struct rt_http_response *response, struct rt_bytes line) {
    if (response->state == RT_HTTP_RESPONSE_STATUS) return status_parse(response, line);
    if (response->state == RT_HTTP_RESPONSE_FIELDS) return field_parse(response, line);
    if (response->state == RT_HTTP_RESPONSE_CHUNK_SIZE) return chunk_size_parse(response, line);
    if (response->state == RT_HTTP_RESPONSE_CHUNK_END) {
        response->state = RT_HTTP_RESPONSE_CHUNK_SIZE;
        return line.size ? RT_EPROTO : RT_OK;
    }
    assert(response->state == RT_HTTP_RESPONSE_TRAILERS);
    if (!line.size) response_complete(response);
    return RT_OK;
}

// A server of another protocol is noticed at its first bytes, because it may never end a line.
static bool may_be_status(struct rt_bytes line) {
    struct rt_bytes version = RT_BYTES_LITERAL("HTTP/1.");
    return rt_bytes_starts_with(line, version) || rt_bytes_starts_with(version, line);
}

static rt_err line_feed(struct rt_http_response *response, struct rt_bytes *bytes) {
    const uint8_t *end = memchr(bytes->data, '\n', bytes->size);
    size_t size = end ? (size_t)(end + 1 - bytes->data) : bytes->size;
    rt_buf_append(&response->line, RT_BYTES(bytes->data, size));
    *bytes = rt_bytes_skip(*bytes, size);
    struct rt_bytes line = rt_buf_bytes(&response->line);
    if (response->state == RT_HTTP_RESPONSE_STATUS && !may_be_status(line)) return RT_EPROTO;
    response->lines_size += size;
    if (response->lines_size > RT_HTTP_RESPONSE_LINES_MAX) return RT_ETOOBIG;
    if (!end) return RT_OK;
    line.size -= line.size > 1 && line.data[line.size - 2] == '\r' ? 2 : 1;
    rt_err err = line_parse(response, line);
    rt_buf_clear(&response->line);
    return err;
}

// THE RESPONSE

rt_err rt_http_response_feed(struct rt_http_response *response, struct rt_bytes bytes) {
    return rt_http_response_consume(response, &bytes);
}

rt_err rt_http_response_consume(struct rt_http_response *response, struct rt_bytes *bytes) {
    rt_err err = RT_OK;
    while (!err && bytes->size && response->state != RT_HTTP_RESPONSE_COMPLETE) {
        bool is_in_body = response->state == RT_HTTP_RESPONSE_SIZED_BODY ||
                          response->state == RT_HTTP_RESPONSE_OPEN_BODY ||
                          response->state == RT_HTTP_RESPONSE_CHUNK_DATA;
        err = is_in_body ? body_feed(response, bytes) : line_feed(response, bytes);
    }
    return err;
}

rt_err rt_http_response_end(struct rt_http_response *response) {
    if (response->state == RT_HTTP_RESPONSE_OPEN_BODY) response_complete(response);
    return response->state == RT_HTTP_RESPONSE_COMPLETE ? RT_OK : RT_ECLOSED;
}

const char *rt_http_response_text(const struct rt_http_response *response) {
    assert(response->state == RT_HTTP_RESPONSE_COMPLETE);
    return (const char *)response->body.data;
}

void rt_http_response_fini(struct rt_http_response *response) {
    rt_buf_fini(&response->body);
    rt_buf_fini(&response->fields);
    rt_buf_fini(&response->line);
    *response = (struct rt_http_response){.body_size_max = response->body_size_max,
                                          .answers_head = response->answers_head,
                                          .may_upgrade = response->may_upgrade};
}
