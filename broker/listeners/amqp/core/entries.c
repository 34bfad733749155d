#include "broker/listeners/amqp/core/entries.h"

#include <assert.h>

#include "broker/forms/amqp_envelope.h"
#include "broker/listeners/amqp/core/envelope.h"
#include "proto/amqp/tables.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/exact_slab.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

#define ENVELOPE_PROPERTY RT_BYTES_LITERAL(BROKER_ENVELOPE_PROPERTY)
#define REPLICATOR_PREFIX "__MSG_PROP"
// The end of the year 9999. A larger timestamp cannot be in seconds, and clients could not parse
// it.
#define TIMESTAMP_MAX UINT64_C(253402300799)
#define NAME(text) \
    { (const uint8_t *)(text), sizeof(text) - 1 }
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum {
    // Limits on the headers that are also stored as Pulsar properties. The envelope has all
    // headers.
    SHOWN_HEADERS_MAX = 256,
    SHOWN_BYTES_MAX = 16 << 10,
    // Limit of the headers that are made from properties, so that they fit the usual frame.
    ADOPTED_BYTES_MAX = 120 << 10,
    ENTRY_HEAD_SIZE = 10,  // magic, checksum and the size of the metadata
    PROPERTY_KEY = 1,      // the field numbers of Pulsar's KeyValue
    PROPERTY_VALUE = 2
};

// The properties of AMQP that other protocols' clients can read and set.
#define MEMBER(name) offsetof(struct proto_amqp_properties, name)
static const struct shared_property {
    struct rt_bytes name;
    uint16_t flag;
    size_t offset;
} shared_properties[] = {
    {NAME("amqp.content-type"), PROTO_AMQP_HAS_CONTENT_TYPE, MEMBER(content_type)},
    {NAME("amqp.content-encoding"), PROTO_AMQP_HAS_CONTENT_ENCODING, MEMBER(content_encoding)},
    {NAME("amqp.correlation-id"), PROTO_AMQP_HAS_CORRELATION_ID, MEMBER(correlation_id)},
    {NAME("amqp.reply-to"), PROTO_AMQP_HAS_REPLY_TO, MEMBER(reply_to)},
    {NAME("amqp.message-id"), PROTO_AMQP_HAS_MESSAGE_ID, MEMBER(message_id)},
    {NAME("amqp.type"), PROTO_AMQP_HAS_TYPE, MEMBER(type)},
    {NAME("amqp.app-id"), PROTO_AMQP_HAS_APP_ID, MEMBER(app_id)},
};

static struct rt_bytes *shared_property_slot(struct proto_amqp_properties *properties,
                                             const struct shared_property *shared) {
    return (void *)((char *)properties + shared->offset);
}

// Returns whether the name has a prefix that brokers act on. A publisher's headers must not become
// such properties.
static bool is_reserved(struct rt_bytes name) {
    static const struct rt_bytes prefixes[] = {
        NAME("amqp."),        NAME("queue."),          NAME("geminga."),      NAME("mqtt."),
        NAME("entry.format"), NAME(REPLICATOR_PREFIX), NAME("JMSExpiration"), NAME("JMSPriority")};
    for (size_t i = 0; name.size && i < COUNT(prefixes); i++) {
        if (name.data[0] == prefixes[i].data[0] && rt_bytes_starts_with(name, prefixes[i]))
            return true;
    }
    return false;
}

static void converter_clear(struct amqp_converter *converter) {
    rt_arena_clear(&converter->arena);
    rt_buf_clear(&converter->header);
    rt_buf_clear(&converter->text);
    rt_buf_clear(&converter->properties);
    rt_buf_clear(&converter->metadata);
}

void amqp_converter_fini(struct amqp_converter *converter) {
    rt_slice_drop(&converter->unused);
    rt_arena_fini(&converter->arena);
    rt_buf_fini(&converter->header);
    rt_buf_fini(&converter->text);
    rt_buf_fini(&converter->properties);
    rt_buf_fini(&converter->metadata);
}

// `properties` of the converter is an array of Pulsar's properties.
static void property_add(struct amqp_converter *converter, struct rt_bytes key,
                         struct rt_bytes value) {
    const struct proto_pulsar_property property = {.key = key, .value = value};
    rt_buf_append(&converter->properties, RT_BYTES(&property, sizeof(property)));
}

static void properties_attach_borrowed(const struct amqp_converter *converter,
                                       struct broker_message *out) {
    out->properties = (const void *)converter->properties.data;
    out->properties_count = converter->properties.size / sizeof(*out->properties);
}

// TO A TOPIC

static bool is_text(struct rt_bytes bytes) {
    return rt_utf8_valid_size(bytes) == bytes.size;
}

// Moves the content of `text` into the arena.
static struct rt_bytes text_move_to_arena(struct amqp_converter *converter) {
    const struct rt_bytes text = rt_arena_copy(&converter->arena, rt_buf_bytes(&converter->text));
    rt_buf_clear(&converter->text);
    return text;
}

static void headers_to_broker_properties(struct amqp_converter *converter,
                                         struct rt_bytes headers) {
    struct rt_reader r = rt_reader_over(headers);
    struct proto_amqp_value value;
    struct rt_bytes name;
    size_t room = SHOWN_BYTES_MAX;
    for (size_t i = 0; i < SHOWN_HEADERS_MAX && proto_amqp_table_next(&r, &name, &value); i++) {
        struct rt_bytes text = value.bytes;
        if (value.kind != PROTO_AMQP_STRING) {
            if (value.kind != PROTO_AMQP_VOID && !proto_amqp_value_print(&converter->text, &value))
                continue;
            text = text_move_to_arena(converter);
        }
        if (name.size + text.size > room || is_reserved(name) || !is_text(name)) continue;
        room -= name.size + text.size;
        if (!is_text(text)) {
            rt_buf_append(&converter->text, name);
            rt_buf_append(&converter->text, RT_BYTES_LITERAL(BROKER_BASE64_SUFFIX));
            name = text_move_to_arena(converter);
            if (is_reserved(name)) continue;
            rt_base64_encode(text, false, &converter->text);
            text = text_move_to_arena(converter);
        }
        property_add(converter, name, text);
    }
}

static void properties_to_broker(struct amqp_converter *converter,
                                 const struct amqp_message *message, struct broker_message *out) {
    struct proto_amqp_properties properties;
    proto_amqp_properties_read(message->properties, &properties);
    if (properties.timestamp <= TIMESTAMP_MAX) out->event_time_ms = properties.timestamp * 1000;
    if (message->exchange.size && is_text(message->exchange))
        property_add(converter, RT_BYTES_LITERAL("amqp.exchange"), message->exchange);
    for (size_t i = 0; i < COUNT(shared_properties); i++) {
        const struct rt_bytes value = *shared_property_slot(&properties, &shared_properties[i]);
        if (value.size && is_text(value)) property_add(converter, shared_properties[i].name, value);
    }
    headers_to_broker_properties(converter, message->headers);
}

void amqp_message_to_broker(struct amqp_converter *converter, const struct amqp_message *message,
                            struct broker_message *out) {
    converter_clear(converter);
    *out = (struct broker_message){.payload = message->body,
                                   .key = message->routing_key,
                                   .has_key = message->routing_key.size > 0,
                                   .key_is_base64 = !is_text(message->routing_key),
                                   .deliver_at_ms = message->deliver_at_ms,
                                   .is_single = true};
    if (out->key_is_base64) {
        rt_base64_encode(message->routing_key, false, &converter->text);
        out->key = text_move_to_arena(converter);
    }
    properties_to_broker(converter, message, out);

    rt_buf_reserve(&converter->header, amqp_envelope_size(message));
    struct rt_writer w = rt_writer_over(converter->header.data, converter->header.capacity);
    amqp_envelope_write(&w, message);
    rt_base64_encode(RT_BYTES(converter->header.data, w.written), false, &converter->text);
    property_add(converter, ENVELOPE_PROPERTY, rt_buf_bytes(&converter->text));
    properties_attach_borrowed(converter, out);
}

// The metadata are written field by field, which is several times faster than the table-driven
// encoder.
enum { TAG_SHIFT = 3, NUMBER_FIELD_SIZE_MAX = 12, FIXED_FIELDS_MAX = 9 };

static void varint_write(struct rt_writer *w, uint64_t value) {
    if (value <= INT8_MAX)
        rt_write_u8(w, (uint8_t)value);
    else
        rt_write_varint(w, value);
}

static void number_field_write(struct rt_writer *w, unsigned field, uint64_t value) {
    varint_write(w, field << TAG_SHIFT | PROTO_PB_VARINT);
    varint_write(w, value);
}

static void field_begin(struct rt_writer *w, unsigned field, size_t size) {
    varint_write(w, field << TAG_SHIFT | PROTO_PB_LENGTH);
    varint_write(w, size);
}

static void bytes_field_write(struct rt_writer *w, unsigned field, struct rt_bytes bytes) {
    field_begin(w, field, bytes.size);
    rt_write_bytes(w, bytes);
}

static size_t property_size(const struct proto_pulsar_property *property) {
    return 2 + proto_pb_varint_size(property->key.size) + property->key.size +
           proto_pb_varint_size(property->value.size) + property->value.size;
}

static struct rt_bytes metadata_encode(struct rt_buf *memory, const struct broker_message *message,
                                       const struct amqp_entry_options *options) {
    size_t room = (FIXED_FIELDS_MAX + message->properties_count) * NUMBER_FIELD_SIZE_MAX +
                  options->producer_name.size + message->key.size;
    for (size_t i = 0; i < message->properties_count; i++)
        room += property_size(&message->properties[i]);
    rt_buf_reserve(memory, room);

    struct rt_writer w = rt_writer_over(memory->data, room);
    bytes_field_write(&w, PROTO_METADATA_PRODUCER_NAME, options->producer_name);
    number_field_write(&w, PROTO_METADATA_SEQUENCE_ID, options->sequence_id);
    number_field_write(&w, PROTO_METADATA_PUBLISH_TIME, options->publish_time_ms);
    for (size_t i = 0; i < message->properties_count; i++) {
        field_begin(&w, PROTO_METADATA_PROPERTIES, property_size(&message->properties[i]));
        bytes_field_write(&w, PROPERTY_KEY, message->properties[i].key);
        bytes_field_write(&w, PROPERTY_VALUE, message->properties[i].value);
    }
    if (message->has_key) bytes_field_write(&w, PROTO_METADATA_PARTITION_KEY, message->key);
    number_field_write(&w, PROTO_METADATA_UNCOMPRESSED_SIZE, message->payload.size);
    if (message->event_time_ms)
        number_field_write(&w, PROTO_METADATA_EVENT_TIME, message->event_time_ms);
    if (message->key_is_base64) number_field_write(&w, PROTO_METADATA_PARTITION_KEY_IS_BASE64, 1);
    if (message->deliver_at_ms)
        number_field_write(&w, PROTO_METADATA_DELIVER_AT_TIME, message->deliver_at_ms);
    if (options->is_unnumbered)
        number_field_write(&w, PROTO_METADATA_HIGHEST_SEQUENCE_ID, PROTO_METADATA_UNNUMBERED);
    assert(!rt_writer_failed(&w));
    return RT_BYTES(memory->data, w.written);
}

static struct rt_slice entry_allocate(struct amqp_converter *converter, size_t size, bool shares) {
    struct rt_slice *unused = &converter->unused;
    if (!shares || size > RT_SLAB_4K) {
        struct rt_slab *slab = rt_slab_get_exact(converter->pool, size);
        return (struct rt_slice){slab, slab->data, size};
    }
    if (unused->size < size) {
        rt_slice_drop(unused);
        struct rt_slab *slab = rt_slab_get(converter->pool, RT_SLAB_64K, NULL);
        *unused = (struct rt_slice){slab, slab->data, slab->capacity};
    }
    const struct rt_slice entry = rt_slice_sub(*unused, 0, size);
    unused->data += size;
    unused->size -= size;
    return entry;
}

struct rt_slice amqp_message_to_entry(struct amqp_converter *converter,
                                      const struct amqp_message *message,
                                      const struct amqp_entry_options *options) {
    struct broker_message converted;
    amqp_message_to_broker(converter, message, &converted);
    if (options->omits_event_time) converted.event_time_ms = 0;
    for (size_t i = 0; i < options->property_count; i++)
        property_add(converter, options->properties[i].key, options->properties[i].value);
    properties_attach_borrowed(converter, &converted);

    const struct rt_bytes metadata = metadata_encode(&converter->metadata, &converted, options);
    const size_t size = ENTRY_HEAD_SIZE + metadata.size + message->body.size;
    const struct rt_slice entry = entry_allocate(converter, size, options->shares_slab);
    struct rt_writer w = rt_writer_over(entry.slab->data + (entry.data - entry.slab->data), size);
    proto_pulsar_entry_head_encode(metadata, rt_slice_bytes(message->body), &w);
    rt_write_bytes(&w, rt_slice_bytes(message->body));
    assert(w.written == size);
    return entry;
}

// FROM A TOPIC

static bool envelope_find(struct amqp_converter *converter, const struct broker_message *source,
                          struct amqp_message *draft) {
    for (size_t i = source->properties_count; i-- > 0;) {
        if (!rt_bytes_equal(source->properties[i].key, ENVELOPE_PROPERTY)) continue;
        if (rt_base64_decode(source->properties[i].value, &converter->header)) return false;
        struct rt_reader r = rt_reader_over(rt_buf_bytes(&converter->header));
        amqp_envelope_read(&r, draft);
        return rt_reader_done(&r);
    }
    return false;
}

static struct rt_bytes properties_encode(struct amqp_converter *converter,
                                         const struct proto_amqp_properties *properties) {
    struct rt_writer w = rt_writer_into(&converter->metadata);
    proto_amqp_properties_encode(&w, properties);
    return rt_buf_bytes(&converter->metadata);
}

static void priority_from_broker(struct proto_amqp_properties *properties, struct rt_bytes text) {
    unsigned priority = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return;
        priority = priority * 10 + (unsigned)(text.data[i] - '0');
        if (priority > UINT8_MAX) priority = UINT8_MAX;
    }
    properties->priority = (uint8_t)priority;
    properties->flags |= PROTO_AMQP_HAS_PRIORITY;
}

static void property_from_broker(struct proto_amqp_properties *properties, struct rt_buf *headers,
                                 struct rt_bytes name, struct rt_bytes text) {
    for (size_t i = 0; i < COUNT(shared_properties) && text.size <= PROTO_AMQP_SHORT_STRING_MAX;
         i++) {
        if (!rt_bytes_equal(name, shared_properties[i].name)) continue;
        *shared_property_slot(properties, &shared_properties[i]) = text;
        properties->flags |= shared_properties[i].flag;
        return;
    }
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("queue.priority")))
        priority_from_broker(properties, text);
    if (name.size > PROTO_AMQP_SHORT_STRING_MAX ||
        rt_bytes_starts_with(name, RT_BYTES_LITERAL(REPLICATOR_PREFIX)) ||
        headers->size + name.size + text.size > ADOPTED_BYTES_MAX)
        return;
    // Some clients decode each string as UTF-8, so other bytes are sent as a byte array.
    const struct proto_amqp_value value = {
        .kind = PROTO_AMQP_STRING, .letter = is_text(text) ? 'S' : 'x', .bytes = text};
    proto_amqp_put(headers, name, &value);
    properties->flags |= PROTO_AMQP_HAS_HEADERS;
}

static struct rt_bytes properties_from_broker(struct amqp_converter *converter,
                                              const struct broker_message *source) {
    struct proto_amqp_properties properties = {.flags = PROTO_AMQP_HAS_DELIVERY_MODE,
                                               .delivery_mode = PROTO_AMQP_PERSISTENT,
                                               .timestamp = source->event_time_ms / 1000};
    if (source->event_time_ms) properties.flags |= PROTO_AMQP_HAS_TIMESTAMP;
    const struct rt_bytes key_name = RT_BYTES_LITERAL(BROKER_KEY_PROPERTY);
    if (source->has_key)
        property_from_broker(&properties, &converter->text, key_name,
                             broker_message_key_bytes(source, &converter->header));
    for (size_t i = 0; i < source->properties_count; i++) {
        const struct proto_pulsar_property *property = &source->properties[i];
        if (!source->has_key || !rt_bytes_equal(property->key, key_name))
            property_from_broker(&properties, &converter->text, property->key, property->value);
    }
    properties.headers = rt_buf_bytes(&converter->text);
    return properties_encode(converter, &properties);
}

static const struct amqp_message *message_convert(struct amqp_converter *converter,
                                                  const struct broker_message *source,
                                                  struct rt_bytes queue) {
    struct amqp_message draft;
    if (!envelope_find(converter, source, &draft)) {
        draft = (struct amqp_message){.routing_key = queue,
                                      .properties = properties_from_broker(converter, source)};
    } else if (!rt_bytes_starts_with(source->producer_name,
                                     RT_BYTES_LITERAL(AMQP_PRODUCER_PREFIX))) {
        struct proto_amqp_properties properties;
        proto_amqp_properties_read(draft.properties, &properties);
        properties.flags &= (uint16_t)~PROTO_AMQP_HAS_USER_ID;
        draft.properties = properties_encode(converter, &properties);
    }
    draft.body = source->payload;
    draft.published_ms = source->publish_time_ms;
    draft.deliver_at_ms = source->deliver_at_ms;
    return amqp_message_new(converter->pool, &draft);
}

const struct amqp_message *amqp_message_from_broker(struct amqp_converter *converter,
                                                    const struct broker_message *source,
                                                    struct rt_bytes queue) {
    converter_clear(converter);
    return message_convert(converter, source, queue);
}

static bool property_read(struct amqp_converter *converter, struct rt_bytes encoded) {
    struct rt_reader r = rt_reader_over(encoded);
    struct rt_bytes key = {0}, value = {0};
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        if (item.wire != PROTO_PB_LENGTH) continue;
        if (item.number == PROPERTY_KEY) key = item.bytes;
        if (item.number == PROPERTY_VALUE) value = item.bytes;
    }
    property_add(converter, key, value);
    return rt_reader_done(&r);
}

// Returns false if the field shows that the entry is not one plain message.
static bool metadata_field_read(struct amqp_converter *converter, const struct proto_pb_item *item,
                                struct broker_message *out) {
    if (item->wire == PROTO_PB_LENGTH) {
        if (item->number == PROTO_METADATA_PRODUCER_NAME) out->producer_name = item->bytes;
        if (item->number == PROTO_METADATA_PARTITION_KEY) {
            out->key = item->bytes;
            out->has_key = true;
        }
        if (item->number == PROTO_METADATA_PROPERTIES) return property_read(converter, item->bytes);
        return item->number != PROTO_METADATA_ENCRYPTION_KEYS;
    }
    switch (item->number) {
    case PROTO_METADATA_PUBLISH_TIME: out->publish_time_ms = item->value; return true;
    case PROTO_METADATA_EVENT_TIME: out->event_time_ms = item->value; return true;
    case PROTO_METADATA_PARTITION_KEY_IS_BASE64: out->key_is_base64 = item->value; return true;
    case PROTO_METADATA_DELIVER_AT_TIME:
        out->deliver_at_ms = item->value <= INT64_MAX ? item->value : 0;
        return true;
    case PROTO_METADATA_COMPRESSION: return item->value == RT_CODEC_NONE;
    case PROTO_METADATA_NUM_CHUNKS: return item->value <= 1;
    case PROTO_METADATA_NUM_MESSAGES:
    case PROTO_METADATA_MARKER_TYPE: return false;
    default: return true;
    }
}

const struct amqp_message *amqp_message_from_entry(struct amqp_converter *converter,
                                                   struct rt_slice entry,
                                                   const struct proto_pulsar_entry *parts,
                                                   struct rt_bytes queue) {
    struct broker_message source = {
        .payload = {entry.slab, parts->payload.data, parts->payload.size}};
    struct rt_reader r = rt_reader_over(parts->metadata);
    converter_clear(converter);
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        if (!metadata_field_read(converter, &item, &source)) return NULL;
    }
    // Verifies the entry's checksum: AMQP has none, so this is the last place where damage can be
    // noticed.
    if (rt_reader_failed(&r) || !proto_pulsar_entry_is_intact(parts)) return NULL;
    properties_attach_borrowed(converter, &source);
    return message_convert(converter, &source, queue);
}
