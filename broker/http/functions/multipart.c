#include "broker/http/functions/multipart.h"

#define CRLF RT_BYTES_LITERAL("\r\n")

// HEADER FIELDS

// Returns the offset of `wanted` in `bytes`, or the size of `bytes` if it is absent.
static size_t offset_of(struct rt_bytes bytes, struct rt_bytes wanted) {
    const uint8_t *at =
        bytes.size ? memmem(bytes.data, bytes.size, wanted.data, wanted.size) : NULL;
    return at ? (size_t)(at - bytes.data) : bytes.size;
}

// Removes and returns the bytes before the separator, and removes the separator.
static struct rt_bytes take_until(struct rt_bytes *rest, struct rt_bytes separator) {
    struct rt_bytes taken = RT_BYTES(rest->data, offset_of(*rest, separator));
    *rest = rt_bytes_skip(*rest, taken.size + separator.size);
    return taken;
}

static bool is_blank(uint8_t c) {
    return c == ' ' || c == '\t';
}

static struct rt_bytes trimmed(struct rt_bytes text) {
    while (text.size && is_blank(text.data[0])) text = rt_bytes_skip(text, 1);
    while (text.size && is_blank(text.data[text.size - 1])) text.size--;
    return text;
}

static bool equals_word_ignoring_case(struct rt_bytes text, const char *word) {
    text = trimmed(text);
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

// Takes a parameter's value, with or without quotes, and the semicolon behind it.
static struct rt_bytes value_parse(struct rt_bytes *rest) {
    *rest = trimmed(*rest);
    if (!rest->size || rest->data[0] != '"')
        return trimmed(take_until(rest, RT_BYTES_LITERAL(";")));
    size_t end = 1;
    while (end < rest->size && rest->data[end] != '"')
        end += rest->data[end] == '\\' && end + 1 < rest->size ? 2 : 1;
    struct rt_bytes value = RT_BYTES(rest->data + 1, end - 1);
    *rest = rt_bytes_skip(*rest, end);
    take_until(rest, RT_BYTES_LITERAL(";"));
    return value;
}

// Finds a parameter in a value of the form `type; name=value; ...`. Returns an empty text if it is
// missing, or the value has another type.
static struct rt_bytes parameter_of(struct rt_bytes rest, const char *type, const char *name) {
    bool has_type = equals_word_ignoring_case(take_until(&rest, RT_BYTES_LITERAL(";")), type);
    while (has_type && rest.size) {
        bool is_wanted = equals_word_ignoring_case(take_until(&rest, RT_BYTES_LITERAL("=")), name);
        struct rt_bytes value = value_parse(&rest);
        if (is_wanted) return value;
    }
    return RT_BYTES("", 0);
}

// Parses the headers of a part; `head` begins after a boundary. An encoding such as base64 is
// refused, because the encoded bytes would be taken for the content.
static bool head_parse(struct rt_bytes head, struct rt_bytes *name) {
    if (trimmed(take_until(&head, CRLF)).size) return false;
    *name = RT_BYTES("", 0);
    while (head.size) {
        struct rt_bytes value = take_until(&head, CRLF);
        struct rt_bytes field = take_until(&value, RT_BYTES_LITERAL(":"));
        if (equals_word_ignoring_case(field, "Content-Disposition"))
            *name = parameter_of(value, "form-data", "name");
        if (equals_word_ignoring_case(field, "Content-Transfer-Encoding") &&
            !equals_word_ignoring_case(value, "binary") &&
            !equals_word_ignoring_case(value, "8bit") && !equals_word_ignoring_case(value, "7bit"))
            return false;
    }
    return true;
}

// THE BODY

bool multipart_init(struct multipart *parser, struct rt_bytes content_type) {
    struct rt_bytes boundary = parameter_of(content_type, "multipart/form-data", "boundary");
    *parser = (struct multipart){.delimiter = "\r\n--", .delimiter_size = 4 + boundary.size};
    if (!boundary.size || boundary.size > MULTIPART_BOUNDARY_SIZE_MAX) return false;
    memcpy(parser->delimiter + 4, boundary.data, boundary.size);
    rt_buf_append(&parser->input, CRLF);  // so the first boundary looks like all others
    return true;
}

void multipart_fini(struct multipart *parser) {
    rt_buf_fini(&parser->input);
}

void multipart_feed(struct multipart *parser, struct rt_bytes piece) {
    struct rt_buf *input = &parser->input;
    if (parser->state == MULTIPART_ENDED) return;
    input->size -= parser->consumed;
    memmove(input->data, input->data + parser->consumed, input->size);
    parser->consumed = 0;
    rt_buf_append(input, piece);
}

static struct rt_bytes unconsumed_input(const struct multipart *parser) {
    return rt_bytes_skip(rt_buf_bytes(&parser->input), parser->consumed);
}

static enum multipart_event part_head_read(struct multipart *parser, struct rt_bytes *name) {
    const struct rt_bytes end = RT_BYTES_LITERAL("\r\n\r\n");
    struct rt_bytes rest = unconsumed_input(parser);
    if (rt_bytes_starts_with(rest, RT_BYTES_LITERAL("--"))) {
        parser->state = MULTIPART_ENDED;
        return MULTIPART_END;
    }
    if (rest.size > MULTIPART_HEAD_SIZE_MAX) rest.size = MULTIPART_HEAD_SIZE_MAX;
    size_t size = offset_of(rest, end);
    if (size == rest.size)
        return size == MULTIPART_HEAD_SIZE_MAX ? MULTIPART_MALFORMED : MULTIPART_NEEDS_INPUT;
    if (!head_parse(RT_BYTES(rest.data, size), name)) return MULTIPART_MALFORMED;
    parser->consumed += size + end.size;
    parser->state = MULTIPART_IN_PART;
    return MULTIPART_PART;
}

// Consumes the bytes that cannot belong to a delimiter, and the delimiter if it is complete.
static struct rt_bytes content_take(struct multipart *parser) {
    struct rt_bytes rest = unconsumed_input(parser);
    size_t size = offset_of(rest, RT_BYTES(parser->delimiter, parser->delimiter_size));
    if (size < rest.size) {
        parser->consumed += parser->delimiter_size;
        parser->state = MULTIPART_IN_HEAD;
    } else {
        size = size < parser->delimiter_size ? 0 : size - (parser->delimiter_size - 1);
    }
    parser->consumed += size;
    return RT_BYTES(rest.data, size);
}

enum multipart_event multipart_next(struct multipart *parser, struct rt_bytes *bytes) {
    if (parser->state == MULTIPART_ENDED) return MULTIPART_END;
    if (parser->state != MULTIPART_IN_HEAD) {
        bool is_in_part = parser->state == MULTIPART_IN_PART;
        *bytes = content_take(parser);
        if (is_in_part && bytes->size) return MULTIPART_DATA;
    }
    return parser->state == MULTIPART_IN_HEAD ? part_head_read(parser, bytes)
                                              : MULTIPART_NEEDS_INPUT;
}
