#include "proto/rocketmq/frame.h"

#include "proto/decimal.h"
#include "runtime/json/strings.h"
#include "runtime/mem.h"
#include "proto/rocketmq/json_reader.h"
#include "runtime/text/decimal.h"

enum { LENGTH_BYTES = 4, KIND_SHIFT = 24, LANGUAGE_JAVA = 0 };

bool proto_rocketmq_kind_decode(struct rt_bytes bytes, size_t frame_size, bool *is_binary,
                                size_t *header_size) {
    struct rt_reader reader = rt_reader_over(bytes);
    const uint32_t word = rt_read_be32(&reader);
    *is_binary = word >> KIND_SHIFT;
    *header_size = word & ((1U << KIND_SHIFT) - 1);
    return !rt_reader_failed(&reader) && word >> KIND_SHIFT <= 1 &&
           *header_size <= PROTO_ROCKETMQ_HEADER_BYTES_MAX &&
           PROTO_ROCKETMQ_KIND_BYTES + *header_size <= frame_size;
}

// DECODING

struct decoding {
    struct rocketmq_json_reader json;
    struct proto_rocketmq_header *header;
    bool has_code;
    struct proto_rocketmq_field fields[PROTO_ROCKETMQ_FIELDS_MAX];
};

static bool field_add(struct decoding *self, struct rt_bytes name, struct rt_bytes value) {
    if (self->header->field_count == PROTO_ROCKETMQ_FIELDS_MAX) return false;
    self->fields[self->header->field_count++] = (struct proto_rocketmq_field){name, value};
    return true;
}

// Reads a string, a number or a boolean as its text. `data` NULL: it is null.
static bool scalar_read(struct rocketmq_json_reader *json, struct rt_bytes *text) {
    const int first = rocketmq_json_peek(json);
    if (first == '"') return rocketmq_json_read_string(json, text);
    *text = json->rest;
    if (first == '{' || first == '[' || !rocketmq_json_skip_value(json)) return false;
    text->size -= json->rest.size;
    *text = first == 'n' ? RT_BYTES(NULL, 0) : rt_arena_copy(json->arena, *text);
    return true;
}

static bool number_read(struct rocketmq_json_reader *json, int32_t *number) {
    struct rt_bytes text;
    int64_t value;
    if (!scalar_read(json, &text) || !proto_decimal_read(text, &value) || value < INT32_MIN ||
        value > INT32_MAX)
        return false;
    *number = (int32_t)value;
    return true;
}

static bool field_read(struct rocketmq_json_reader *json, struct rt_bytes name) {
    struct rt_bytes value;
    return scalar_read(json, &value) &&
           (!value.data || field_add(rt_container_of(json, struct decoding, json), name, value));
}

// In the order of their numbers.
static const char *const languages[] = {"JAVA",   "CPP",  "DOTNET", "PYTHON", "DELPHI",
                                        "ERLANG", "RUBY", "OTHER",  "HTTP",   "GO",
                                        "PHP",    "OMS",  "RUST"};
enum { LANGUAGES = sizeof(languages) / sizeof(languages[0]), LANGUAGE_OTHER = 7 };

static bool language_read(struct rocketmq_json_reader *json, const char **language) {
    struct rt_bytes text;
    if (!scalar_read(json, &text)) return false;
    size_t i = 0;
    while (i < LANGUAGES && !rt_bytes_equal(text, rt_bytes_of(languages[i]))) i++;
    *language = languages[i < LANGUAGES ? i : LANGUAGE_OTHER];
    return true;
}

static bool member_read(struct rocketmq_json_reader *json, struct rt_bytes name) {
    struct decoding *self = rt_container_of(json, struct decoding, json);
    struct proto_rocketmq_header *header = self->header;
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("code")))
        return self->has_code = number_read(json, &header->code);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("flag"))) return number_read(json, &header->flags);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("opaque"))) return number_read(json, &header->opaque);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("version")))
        return number_read(json, &header->version);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("language")))
        return language_read(json, &header->language);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("remark"))) return scalar_read(json, &header->remark);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("extFields")) && rocketmq_json_peek(json) == '{')
        return rocketmq_json_read_object(json, field_read);
    return rocketmq_json_skip_value(json);
}

static bool binary_decode(struct decoding *self, struct rt_bytes bytes) {
    struct proto_rocketmq_header *header = self->header;
    struct rt_reader reader = rt_reader_over(bytes);
    header->code = (int16_t)rt_read_be16(&reader);
    const uint8_t language = rt_read_u8(&reader);
    if (language < LANGUAGES) header->language = languages[language];
    header->version = (int16_t)rt_read_be16(&reader);
    header->opaque = (int32_t)rt_read_be32(&reader);
    header->flags = (int32_t)rt_read_be32(&reader);
    header->remark = rt_read_bytes(&reader, rt_read_be32(&reader));
    struct rt_reader fields = rt_reader_over(rt_read_bytes(&reader, rt_read_be32(&reader)));
    while (rt_reader_left(&fields)) {
        const struct rt_bytes name = rt_read_bytes(&fields, rt_read_be16(&fields));
        if (!field_add(self, name, rt_read_bytes(&fields, rt_read_be32(&fields)))) return false;
    }
    return rt_reader_done(&reader) && rt_reader_done(&fields);
}

bool proto_rocketmq_header_decode(struct rt_bytes bytes, bool is_binary, struct rt_arena *arena,
                                  struct proto_rocketmq_header *header) {
    struct decoding self;
    self.json = (struct rocketmq_json_reader){bytes, arena};
    self.header = header;
    self.has_code = false;
    *header = (struct proto_rocketmq_header){.is_binary = is_binary,
                                             .language = languages[LANGUAGE_OTHER]};
    const bool is_valid = is_binary ? binary_decode(&self, rt_arena_copy(arena, bytes))
                                    : rocketmq_json_read_object(&self.json, member_read) &&
                                          self.has_code && rocketmq_json_peek(&self.json) < 0;
    if (!is_valid) header->field_count = 0;
    if (!header->field_count) return is_valid;
    const size_t size = header->field_count * sizeof(self.fields[0]);
    header->fields = memcpy(rt_arena_alloc(arena, size), self.fields, size);
    return true;
}

struct rt_bytes proto_rocketmq_field(const struct proto_rocketmq_header *header, const char *name) {
    const size_t size = strlen(name);
    for (size_t i = 0; i < header->field_count; i++) {
        const struct proto_rocketmq_field *field = &header->fields[i];
        if (field->name.size == size && memcmp(field->name.data, name, size) == 0)
            return field->value;
    }
    return RT_BYTES(NULL, 0);
}

// ENCODING

static void number_encode(struct rt_bytes prefix, int32_t number, struct rt_buf *out) {
    char digits[RT_DECIMAL_SIZE];
    rt_buf_append(out, prefix);
    rt_buf_append(out, rt_decimal_print(number, digits));
}

static void json_encode(const struct proto_rocketmq_header *header, struct rt_buf *out) {
    number_encode(RT_BYTES_LITERAL("{\"code\":"), header->code, out);
    number_encode(RT_BYTES_LITERAL(",\"flag\":"), header->flags, out);
    number_encode(RT_BYTES_LITERAL(",\"opaque\":"), header->opaque, out);
    number_encode(RT_BYTES_LITERAL(",\"language\":\"JAVA\",\"version\":"), PROTO_ROCKETMQ_VERSION,
                  out);
    if (header->remark.size) {
        rt_buf_append(out, RT_BYTES_LITERAL(",\"remark\":"));
        rt_json_print_string(header->remark, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL(",\"extFields\":{"));
    for (size_t i = 0; i < header->field_count; i++) {
        if (i) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_json_print_string(header->fields[i].name, out);
        rt_buf_append(out, RT_BYTES_LITERAL(":"));
        rt_json_print_string(header->fields[i].value, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("}}"));
}

static void binary_encode(const struct proto_rocketmq_header *header, struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    size_t fields_size = 0;
    rt_write_be16(&writer, (uint16_t)header->code);
    rt_write_u8(&writer, LANGUAGE_JAVA);
    rt_write_be16(&writer, PROTO_ROCKETMQ_VERSION);
    rt_write_be32(&writer, (uint32_t)header->opaque);
    rt_write_be32(&writer, (uint32_t)header->flags);
    rt_write_be32(&writer, (uint32_t)header->remark.size);
    rt_write_bytes(&writer, header->remark);
    for (size_t i = 0; i < header->field_count; i++)
        fields_size += sizeof(uint16_t) + header->fields[i].name.size + sizeof(uint32_t) +
                       header->fields[i].value.size;
    rt_write_be32(&writer, (uint32_t)fields_size);
    for (size_t i = 0; i < header->field_count; i++) {
        rt_write_be16(&writer, (uint16_t)header->fields[i].name.size);
        rt_write_bytes(&writer, header->fields[i].name);
        rt_write_be32(&writer, (uint32_t)header->fields[i].value.size);
        rt_write_bytes(&writer, header->fields[i].value);
    }
}

void proto_rocketmq_header_encode(const struct proto_rocketmq_header *header, size_t body_size,
                                  struct rt_buf *out) {
    static const uint8_t lengths[LENGTH_BYTES + PROTO_ROCKETMQ_KIND_BYTES];
    const size_t start = out->size;
    rt_buf_append(out, RT_BYTES(lengths, sizeof(lengths)));
    (header->is_binary ? binary_encode : json_encode)(header, out);
    const size_t size = out->size - start - sizeof(lengths);
    struct rt_writer writer = rt_writer_over(out->data + start, sizeof(lengths));
    rt_write_be32(&writer, (uint32_t)(PROTO_ROCKETMQ_KIND_BYTES + size + body_size));
    rt_write_be32(&writer, (uint32_t)header->is_binary << KIND_SHIFT | (uint32_t)size);
}
