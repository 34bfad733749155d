// From a client's message to the stored form (../core/names.h).
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/write/append.h"
#include "broker/listeners/rocketmq/write/state.h"
#include "proto/decimal.h"
#include "runtime/compression/framing.h"
#include "runtime/text/base64.h"
#include "runtime/text/decimal.h"
#include "runtime/utf8.h"

#define NAME(text) \
    { (const uint8_t *)(text), sizeof(text) - 1 }
// The end of the year 9999. Clients of other protocols cannot parse a later time.
#define BORN_MS_MAX UINT64_C(253402300799999)

enum { CODEC_SHIFT = 8, CODEC_MASK = 7, CODEC_LZ4 = 1, CODEC_ZSTD = 2, CODEC_ZLIB = 3 };
enum {
    OWN_PROPERTIES = 3,
    EXPANDED_BYTES_MAX = PROTO_ROCKETMQ_BODY_BYTES_MAX * 3,  // a pull's answer has to hold it
    HOST_SIZE = 24
};

// BODIES

const char *rocketmq_body_expand(struct rocketmq_server *server,
                                 struct proto_rocketmq_message *message, struct rt_arena *arena) {
    struct rocketmq_writing *self = rocketmq_writing_of(server);
    const unsigned codec = (uint32_t)message->system_flags >> CODEC_SHIFT & CODEC_MASK;
    if (!(message->system_flags & PROTO_ROCKETMQ_COMPRESSED)) return NULL;
    if (codec > CODEC_ZLIB) return "The body is compressed with an unknown codec";
    const enum rt_framed_codec framing = codec == CODEC_LZ4    ? RT_FRAMING_LZ4
                                         : codec == CODEC_ZSTD ? RT_FRAMING_ZSTD
                                                               : RT_FRAMING_ZLIB;
    size_t size_max = broker_service_message_size_max(server->service);
    if (size_max > EXPANDED_BYTES_MAX) size_max = EXPANDED_BYTES_MAX;
    if (!self->expander) self->expander = rt_expander_new();
    struct rt_buf plain = {0};
    const rt_err err = rt_framing_expand(self->expander, framing, message->body, size_max, &plain);
    if (!err) message->body = rt_arena_copy(arena, rt_buf_bytes(&plain));
    rt_buf_fini(&plain);
    if (err == RT_ETOOBIG) return "The body expands to more than maxMessageSize, or 12 MiB";
    if (err) return "The compressed body is damaged";
    message->system_flags &= ~(PROTO_ROCKETMQ_COMPRESSED | CODEC_MASK << CODEC_SHIFT);
    return NULL;
}

// PROPERTIES

static bool is_reserved_property(struct rt_bytes name) {
    static const struct rt_bytes prefixes[] = {
        NAME(ROCKETMQ_OWN_PREFIX), NAME("queue."),      NAME("half."),
        NAME("geminga."),          NAME("mqtt."),       NAME("__MSG_PROP"),
        NAME("entry.format"),      NAME("amqp.header"), NAME("JMSExpiration"),
        NAME("JMSPriority")};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
        if (name.data[0] == prefixes[i].data[0] && rt_bytes_starts_with(name, prefixes[i]))
            return true;
    return false;
}

static struct rt_bytes bytes_join(struct rt_bytes first, struct rt_bytes second,
                                  struct rt_arena *arena) {
    uint8_t *both = rt_arena_alloc(arena, first.size + second.size);
    memcpy(both, first.data, first.size);
    memcpy(both + first.size, second.data, second.size);
    return RT_BYTES(both, first.size + second.size);
}

static bool is_text(struct rt_bytes bytes) {
    return rt_utf8_valid_size(bytes) == bytes.size;
}

static struct rt_bytes base64_of(struct rt_bytes bytes, struct rt_arena *arena) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    const struct rt_bytes copy = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

static void property_add(struct broker_message *stored, struct rt_bytes name,
                         struct rt_bytes value) {
    // The cast is safe, since the conversion has allocated the array.
    struct proto_pulsar_property *all = (void *)(uintptr_t)stored->properties;
    all[stored->properties_count++] = (struct proto_pulsar_property){name, value};
}

void rocketmq_message_add_property(struct broker_message *stored, const char *name,
                                   struct rt_bytes value) {
    property_add(stored, rt_bytes_of(name), value);
}

static void number_add(struct broker_message *stored, const char *name, int32_t number,
                       struct rt_arena *arena) {
    if (number)
        rocketmq_message_add_property(
            stored, name, rt_decimal_print(number, rt_arena_alloc(arena, RT_DECIMAL_SIZE)));
}

static struct rt_bytes host_print(struct proto_rocketmq_host host, struct rt_arena *arena) {
    char digits[RT_DECIMAL_SIZE];
    uint8_t *text = rt_arena_alloc(arena, HOST_SIZE);
    struct rt_writer writer = rt_writer_over(text, HOST_SIZE);
    for (unsigned i = sizeof(host.address); i-- > 0;) {
        rt_write_bytes(&writer, rt_decimal_print((uint8_t)(host.address >> 8 * i), digits));
        rt_write_u8(&writer, i ? '.' : ':');
    }
    rt_write_bytes(&writer, rt_decimal_print((uint16_t)host.port, digits));
    return RT_BYTES(text, writer.written);
}

// Also finds the key: the sharding key, or else the first word of KEYS.
static const char *properties_convert(struct rt_bytes rest, struct rt_arena *arena,
                                      struct broker_message *stored) {
    const bool is_all_text = is_text(rest);
    struct rt_bytes name, value, words = {0};
    while (proto_rocketmq_property_next(&rest, &name, &value)) {
        if (rt_bytes_equal(name, RT_BYTES_LITERAL("__SHARDINGKEY"))) stored->key = value;
        if (rt_bytes_equal(name, RT_BYTES_LITERAL("KEYS"))) words = value;
        if (!is_all_text && !is_text(name)) return "The name of a property is no UTF-8";
        if (!is_all_text && !is_text(value)) {
            name = bytes_join(name, RT_BYTES_LITERAL(BROKER_BASE64_SUFFIX), arena);
            value = base64_of(value, arena);
        }
        if (is_reserved_property(name))
            name = bytes_join(RT_BYTES_LITERAL(ROCKETMQ_USER_PREFIX), name, arena);
        property_add(stored, name, value);
    }
    while (!stored->key.size && words.size) stored->key = proto_text_take(&words, ' ');
    stored->has_key = stored->key.size > 0;
    stored->key_is_base64 = !is_all_text && !is_text(stored->key);
    if (stored->key_is_base64) stored->key = base64_of(stored->key, arena);
    return NULL;
}

const char *rocketmq_message_convert(struct rocketmq_server *server,
                                     const struct proto_rocketmq_message *message,
                                     size_t more_properties, struct rt_arena *arena,
                                     struct broker_message *stored) {
    struct proto_rocketmq_message plain = *message;
    struct rt_bytes rest = message->properties, name, value;
    size_t count = OWN_PROPERTIES + more_properties;
    if (rest.size > PROTO_ROCKETMQ_PROPERTIES_BYTES_MAX)
        return "The properties have more than 32,767 bytes";
    const char *why = rocketmq_body_expand(server, &plain, arena);
    if (why) return why;
    while (proto_rocketmq_property_next(&rest, &name, &value)) count++;
    *stored = (struct broker_message){
        .payload = rt_slice_static(plain.body),
        .properties = rt_arena_alloc(arena, count * sizeof(*stored->properties)),
        .event_time_ms = message->born_ms <= BORN_MS_MAX ? message->born_ms : 0};
    why = properties_convert(message->properties, arena, stored);
    if (why) return why;
    number_add(stored, ROCKETMQ_FLAG_PROPERTY, message->flag, arena);
    number_add(stored, ROCKETMQ_RETRIES_PROPERTY, message->retries, arena);
    if (message->born_host.address)
        rocketmq_message_add_property(stored, ROCKETMQ_BORN_HOST_PROPERTY,
                                      host_print(message->born_host, arena));
    return NULL;
}

void rocketmq_writing_open(struct rocketmq_server *server) {
    server->states[ROCKETMQ_WRITE] = RT_NEW(struct rocketmq_writing);
}

void rocketmq_writing_destroy(struct rocketmq_server *server) {
    rt_buf_fini(&rocketmq_writing_of(server)->gathered);
    rt_expander_free(rocketmq_writing_of(server)->expander);
}
