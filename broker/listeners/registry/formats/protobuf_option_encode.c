// Encodes a custom option of a .proto file as protoc does. A value in braces has Protobuf's text
// format. After an error every token is the end, so all loops end.
#include "broker/listeners/registry/formats/protobuf.h"
#include "broker/listeners/registry/formats/protobuf_tokens.h"
#include "proto/decimal.h"

struct encoder {
    struct pb_tokens in;
    const json_t *types;
    struct rt_bytes scope;
    unsigned depth;
};

static bool token_accept(struct encoder *self, const char *token) {
    return pb_tokens_accept(&self->in, token);
}

static void option_require(struct encoder *self, bool condition) {
    if (!condition) pb_tokens_fail(&self->in, "the option is not valid");
}

static struct rt_bytes word_read(struct encoder *self) {
    option_require(self, self->in.kind == PB_WORD);
    const struct rt_bytes word = self->in.token;
    pb_tokens_next(&self->in);
    return word;
}

// FIELDS. These functions return NULL after an error.

// Returns a field of a message, or a value of an enum.
static const json_t *member_find(struct encoder *self, const char *type, struct rt_bytes name) {
    const json_t *names = json_object_get(json_object_get(self->types, type), "by_name");
    const json_t *member = json_object_getn(names, (const char *)name.data, name.size);
    option_require(self, json_object_get(member, "number"));
    return self->in.has_failed ? NULL : member;
}

static const json_t *extension_find(struct encoder *self, const char *message,
                                    struct rt_bytes name) {
    const json_t *field = registry_pb_extension_named(self->types, self->scope, name);
    option_require(self, field && field == registry_pb_field_numbered(self->types, message,
                                                                      pb_int(field, "number")));
    return self->in.has_failed ? NULL : field;
}

// SCALARS

static uint64_t integer_read(struct encoder *self, json_int_t type) {
    const bool is_zigzag = type == PB_SINT32 || type == PB_SINT64;
    const bool is_unsigned =
        type == PB_UINT32 || type == PB_UINT64 || type == PB_FIXED32 || type == PB_FIXED64;
    const bool is_wide = type == PB_INT64 || type == PB_UINT64 || type == PB_SINT64 ||
                         pb_wire_of(type) == PROTO_PB_FIXED64;
    const bool is_negative = !is_unsigned && token_accept(self, "-");
    const uint64_t most = (is_wide ? UINT64_MAX : UINT32_MAX) >> (is_unsigned ? 0 : 1);
    uint64_t value = 0;
    option_require(self, pb_tokens_unsigned(&self->in, &value) && value <= most + is_negative);
    if (is_negative) value = 0 - value;
    return is_zigzag ? (value << 1) ^ (0 - (value >> 63)) : value;
}

static uint64_t real_read(struct encoder *self, bool is_double) {
    double wide = 0;
    uint64_t bits = 0;
    uint32_t low = 0;
    option_require(self, pb_tokens_real(&self->in, &wide));
    const float narrow = (float)wide;
    memcpy(&bits, &wide, sizeof(bits));
    memcpy(&low, &narrow, sizeof(low));
    return is_double ? bits : low;
}

static uint64_t number_read(struct encoder *self, const json_t *field) {
    const json_int_t type = pb_int(field, "type");
    if (type == PB_DOUBLE || type == PB_FLOAT) return real_read(self, type == PB_DOUBLE);
    if (type == PB_ENUM && self->in.kind == PB_WORD)
        return (uint64_t)pb_int(
            member_find(self, rt_json_text_of(field, "type_name"), word_read(self)), "number");
    if (type != PB_BOOL) return integer_read(self, type);
    if (token_accept(self, "true") || token_accept(self, "True") || token_accept(self, "t") ||
        token_accept(self, "1"))
        return 1;
    option_require(self, token_accept(self, "false") || token_accept(self, "False") ||
                             token_accept(self, "f") || token_accept(self, "0"));
    return 0;
}

// MESSAGES

static void message_encode(struct encoder *self, const char *message, struct rt_buf *out);

// Releases the bytes.
static void bytes_write(json_int_t number, struct rt_buf *bytes, struct rt_buf *out) {
    registry_pb_item_write(&(struct proto_pb_item){.number = (uint32_t)number,
                                                   .wire = PROTO_PB_LENGTH,
                                                   .bytes = rt_buf_bytes(bytes)},
                           out);
    rt_buf_fini(bytes);
}

static void value_encode(struct encoder *self, const json_t *field, struct rt_buf *out) {
    const json_int_t type = pb_int(field, "type"), number = pb_int(field, "number");
    struct rt_buf bytes = {0};
    if (pb_wire_of(type) != PROTO_PB_LENGTH)
        return registry_pb_item_write(&(struct proto_pb_item){.number = (uint32_t)number,
                                                              .wire = pb_wire_of(type),
                                                              .value = number_read(self, field)},
                                      out);
    if (type == PB_MESSAGE)
        message_encode(self, rt_json_text_of(field, "type_name"), &bytes);
    else
        pb_tokens_text(&self->in, &bytes);
    bytes_write(number, &bytes, out);
}

// Reads the rest of [HOST/TYPE] { ... }, which are the two fields of an Any.
static void any_encode(struct encoder *self, struct rt_bytes host, struct rt_buf *out) {
    const struct rt_bytes name = word_read(self);
    struct rt_buf url = {0}, type = {0}, value = {0};
    rt_buf_print(&type, ".%.*s", (int)name.size, (const char *)name.data);
    rt_buf_print(&url, "%.*s/%s", (int)host.size, (const char *)host.data,
                 (const char *)type.data + 1);
    option_require(self, token_accept(self, "]"));
    token_accept(self, ":");
    message_encode(self, (const char *)type.data, &value);
    bytes_write(1, &url, out);
    bytes_write(2, &value, out);
    rt_buf_fini(&type);
}

static void member_encode(struct encoder *self, const char *message, struct rt_buf *out) {
    const bool is_bracketed = token_accept(self, "[");
    const struct rt_bytes name = word_read(self);
    if (is_bracketed && strcmp(message, ".google.protobuf.Any") == 0 && token_accept(self, "/"))
        return any_encode(self, name, out);
    const json_t *field =
        is_bracketed ? extension_find(self, message, name) : member_find(self, message, name);
    option_require(self, !is_bracketed || token_accept(self, "]"));
    token_accept(self, ":");
    if (!token_accept(self, "[")) return value_encode(self, field, out);
    if (token_accept(self, "]")) return;
    do {
        value_encode(self, field, out);
    } while (token_accept(self, ","));
    option_require(self, token_accept(self, "]"));
}

static void message_encode(struct encoder *self, const char *message, struct rt_buf *out) {
    const bool is_angled = token_accept(self, "<");
    option_require(self, ++self->depth <= REGISTRY_PB_DEPTH_MAX &&
                             (is_angled || token_accept(self, "{")));
    while (!self->in.has_failed && !token_accept(self, is_angled ? ">" : "}")) {
        member_encode(self, message, out);
        if (!token_accept(self, ",")) token_accept(self, ";");
    }
    self->depth--;
}

// Reads the rest of a name such as (a.b).c.(d), and the value. `word` is what is left of a token.
static void path_encode(struct encoder *self, const char *message, struct rt_bytes word,
                        struct rt_buf *out) {
    const json_t *field = NULL;
    struct rt_buf inner = {0};
    if (!word.size && self->in.kind == PB_WORD) word = word_read(self);
    rt_bytes_strip(&word, ".");
    if (word.size) {
        field = member_find(self, message, proto_text_take(&word, '.'));
    } else if (token_accept(self, "(")) {
        field = extension_find(self, message, word_read(self));
        option_require(self, token_accept(self, ")"));
    }
    option_require(self, field && ++self->depth <= REGISTRY_PB_DEPTH_MAX);
    if (self->in.has_failed) return;
    if (!word.size && token_accept(self, "=")) return value_encode(self, field, out);
    option_require(self, pb_int(field, "type") == PB_MESSAGE);
    path_encode(self, rt_json_text_of(field, "type_name"), word, &inner);
    bytes_write(pb_int(field, "number"), &inner, out);
}

bool registry_pb_option_encode(const json_t *types, const char *message, struct rt_bytes scope,
                               struct rt_bytes text, struct rt_buf *out) {
    struct encoder self = {.types = types, .scope = scope};
    const size_t size = out->size;
    pb_tokens_start(&self.in, text, NULL);
    path_encode(&self, message, RT_BYTES_LITERAL(""), out);
    option_require(&self, self.in.kind == PB_END);
    if (self.in.has_failed) out->size = size;
    return !self.in.has_failed;
}
