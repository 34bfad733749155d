#include "broker/listeners/mqtt/rules/conversion.h"

#include <assert.h>

#include "broker/listeners/mqtt/rules/value.h"
#include "proto/decimal.h"
#include "proto/mqtt/names.h"
#include "proto/mqtt/properties.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

#define OWN_PREFIX RT_BYTES_LITERAL("mqtt.")
#define USER_PREFIX RT_BYTES_LITERAL("mqtt.user.")

// A message with more text than this is not batched, since readers abandon a batch if a message in
// it has large metadata. Conversion enlarges a text less than tenfold.
enum { BATCHED_TEXT_BYTES_MAX = 32 << 10 };
enum { BYTE_ORDER_MARK = 0xfeff };

enum field {
    QOS,
    RETAIN,
    CLIENT,
    ROLE,
    EXPIRY,
    FORMAT,
    CONTENT_TYPE,
    RESPONSE_TOPIC,
    CORRELATION,
    WILL_SINCE,
    FIELDS
};
#define NAME(text) \
    { (const uint8_t *)(text), sizeof(text) - 1 }
static const struct rt_bytes field_names[FIELDS] = {
    [QOS] = NAME("mqtt.qos"),
    [RETAIN] = NAME("mqtt.retain"),
    [CLIENT] = NAME("mqtt.client"),
    [ROLE] = NAME("mqtt.role"),
    [EXPIRY] = NAME("mqtt.expiry"),
    [FORMAT] = NAME("mqtt.format"),
    [CONTENT_TYPE] = NAME("mqtt.contentType"),
    [RESPONSE_TOPIC] = NAME("mqtt.responseTopic"),
    [CORRELATION] = NAME("mqtt.correlation"),
    [WILL_SINCE] = NAME("mqtt.willSince"),
};

// Brokers act on properties with these prefixes. So if a device's property has one, USER_PREFIX is
// put in front.
static const struct rt_bytes reserved_prefixes[] = {
    NAME("mqtt."),       NAME("queue."),     NAME("geminga."),      NAME("entry.format"),
    NAME("amqp.header"), NAME("__MSG_PROP"), NAME("JMSExpiration"), NAME("JMSPriority")};

static bool is_reserved(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(reserved_prefixes) / sizeof(reserved_prefixes[0]); i++) {
        if (rt_bytes_starts_with(name, reserved_prefixes[i])) return true;
    }
    return false;
}

static void conversion_clear(struct mqtt_conversion *conversion) {
    rt_arena_clear(&conversion->arena);
    rt_buf_clear(&conversion->properties);
    rt_buf_clear(&conversion->name);
    rt_buf_clear(&conversion->base64);
}

void mqtt_conversion_fini(struct mqtt_conversion *conversion) {
    rt_arena_fini(&conversion->arena);
    rt_buf_fini(&conversion->properties);
    rt_buf_fini(&conversion->name);
    rt_buf_fini(&conversion->base64);
}

// TO A DATA TOPIC. `properties` of the conversion is an array of Pulsar's properties.

static void property_add(struct mqtt_conversion *conversion, struct rt_bytes key,
                         struct rt_bytes value) {
    const struct proto_pulsar_property property = {.key = key, .value = value};
    rt_buf_append(&conversion->properties, RT_BYTES(&property, sizeof(property)));
}

static struct rt_bytes digit_as_text(unsigned number) {
    static const char digits[] = "012";
    assert(number < strlen(digits));
    return RT_BYTES(digits + number, 1);
}

static struct rt_bytes user_name_escape(struct rt_arena *arena, struct rt_bytes name) {
    if (!is_reserved(name)) return name;
    uint8_t *escaped = rt_arena_alloc(arena, USER_PREFIX.size + name.size);
    memcpy(escaped, USER_PREFIX.data, USER_PREFIX.size);
    memcpy(escaped + USER_PREFIX.size, name.data, name.size);
    return RT_BYTES(escaped, USER_PREFIX.size + name.size);
}

static void mqtt_property_convert(struct mqtt_conversion *conversion,
                                  const struct proto_mqtt_property *property) {
    if (property->key == PROTO_MQTT_USER_PROPERTY) {
        property_add(conversion, user_name_escape(&conversion->arena, property->name),
                     property->value);
    } else if (property->key == PROTO_MQTT_PAYLOAD_FORMAT) {
        property_add(conversion, field_names[FORMAT], digit_as_text(property->number != 0));
    } else if (property->key == PROTO_MQTT_CONTENT_TYPE) {
        property_add(conversion, field_names[CONTENT_TYPE], property->value);
    } else if (property->key == PROTO_MQTT_RESPONSE_TOPIC) {
        property_add(conversion, field_names[RESPONSE_TOPIC], property->value);
    } else if (property->key == PROTO_MQTT_CORRELATION_DATA && !conversion->base64.size) {
        rt_base64_encode(property->value, false, &conversion->base64);
        property_add(conversion, field_names[CORRELATION], rt_buf_bytes(&conversion->base64));
    }
}

bool mqtt_message_has_too_many_properties(const struct mqtt_message *message) {
    struct rt_reader r = rt_reader_over(message->properties);
    struct proto_mqtt_property property;
    size_t count = 0;
    if (message->properties.size <= MQTT_PROPERTIES_MAX) return false;
    while (count <= MQTT_PROPERTIES_MAX && proto_mqtt_next_property(&r, &property)) count++;
    return count > MQTT_PROPERTIES_MAX;
}

static bool is_small_enough_to_batch(const struct mqtt_message *message) {
    return message->topic.size + message->properties.size + message->client.size +
               message->role.size <=
           BATCHED_TEXT_BYTES_MAX;
}

void mqtt_message_to_broker(struct mqtt_conversion *conversion, const struct mqtt_route *route,
                            const struct mqtt_message *message, struct broker_message *out) {
    struct rt_reader r = rt_reader_over(message->properties);
    conversion_clear(conversion);
    property_add(conversion, field_names[QOS], digit_as_text(message->qos));
    if (message->retain) property_add(conversion, field_names[RETAIN], RT_BYTES_LITERAL("true"));
    if (message->client.size) property_add(conversion, field_names[CLIENT], message->client);
    if (message->role.size) property_add(conversion, field_names[ROLE], message->role);
    if (message->expires)
        property_add(conversion, field_names[EXPIRY],
                     rt_bytes_of(rt_arena_print(&conversion->arena, "%u", message->expiry_s)));
    if (message->will_since_ms)
        property_add(conversion, field_names[WILL_SINCE],
                     rt_bytes_of(rt_arena_print(&conversion->arena, "%llu",
                                                (unsigned long long)message->will_since_ms)));
    for (struct proto_mqtt_property property; proto_mqtt_next_property(&r, &property);)
        mqtt_property_convert(conversion, &property);
    *out = (struct broker_message){
        .payload = rt_slice_static(message->payload),
        .key = message->topic,
        .has_key = true,
        .is_single = !route->allows_batches || !is_small_enough_to_batch(message),
        .ordering_key = route->has_ordering_key ? route->ordering_key : RT_BYTES(NULL, 0),
        .has_ordering_key = route->has_ordering_key,
        .properties = (const void *)conversion->properties.data,
        .properties_count = conversion->properties.size / sizeof(struct proto_pulsar_property)};
}

// FROM A DATA TOPIC. `properties` of the conversion is encoded as in MQTT 5.

// Whether the producer is a shard of this namespace. Only superusers can use such a producer name.
static bool is_from_device(const struct mqtt_rules *rules, struct rt_bytes producer) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(MQTT_PRODUCER_PREFIX);
    const struct rt_bytes space = mqtt_rules_space(rules),
                          rest = rt_bytes_skip(producer, prefix.size);
    return rt_bytes_starts_with(producer, prefix) && rt_bytes_starts_with(rest, space) &&
           rest.size > space.size && rest.data[space.size] == '/';
}

// A client may end its connection at a control character or a noncharacter, as Mosquitto's do, and
// would get the same message again for ever. Paho for Python also fails at a byte order mark.
static bool is_safe_for_clients(struct rt_bytes text) {
    if (text.size > UINT16_MAX) return false;
    while (text.size) {
        uint32_t code = 0;
        size_t size = rt_utf8_decode(text, &code);
        bool is_control = code < ' ' || (code >= 0x7f && code <= 0x9f);
        bool is_noncharacter = (code >= 0xfdd0 && code <= 0xfdef) || (code & 0xfffe) == 0xfffe;
        if (!size || is_control || is_noncharacter || code == BYTE_ORDER_MARK) return false;
        text = rt_bytes_skip(text, size);
    }
    return true;
}

// The texts of a device must reach other devices unchanged.
static bool text_is_allowed(struct rt_bytes text, bool is_device) {
    return is_device ? proto_mqtt_string_is_valid(text) : is_safe_for_clients(text);
}

// Returns nothing if the key is not a name that a message may have.
static struct rt_bytes key_as_mqtt_topic_name(struct rt_bytes key, bool is_device) {
    bool is_name = proto_mqtt_name_is_valid(key) && !mqtt_name_is_reserved(key);
    return is_name && (is_device || is_safe_for_clients(key)) ? key : RT_BYTES(NULL, 0);
}

// Returns the MQTT name for a key. A data topic carries only the names that map to it, so its
// producers cannot impersonate another topic.
static struct rt_bytes mqtt_name_by_rules(const struct mqtt_document *document,
                                          struct rt_bytes topic, struct rt_bytes key) {
    if (key.size && mqtt_rule_reads(mqtt_document_rule(document, key), topic)) return key;
    for (const struct mqtt_rule *rule = document->rules; rule->filter.size; rule++) {
        if (rule->name.size && mqtt_rule_reads(rule, topic)) return rule->name;
    }
    return RT_BYTES(NULL, 0);
}

static bool long_parse(struct rt_bytes text, uint64_t max, uint64_t *number) {
    int64_t value;
    if (!proto_decimal_read(text, &value) || text.data[0] == '-' || (uint64_t)value > max)
        return false;
    *number = (uint64_t)value;
    return true;
}

static bool number_parse(struct rt_bytes text, uint32_t max, uint32_t *number) {
    uint64_t value = *number;
    bool is_valid = long_parse(text, max, &value);
    *number = (uint32_t)value;
    return is_valid;
}

// Returns the name of the partition's topic. `index` is left alone if the topic has no partitions.
static struct rt_bytes partition_name_split(struct rt_bytes name, uint32_t *index) {
    const struct rt_bytes mark = RT_BYTES_LITERAL("-partition-");
    size_t size = name.size;
    while (size && name.data[size - 1] >= '0' && name.data[size - 1] <= '9') size--;
    bool is_partition = size > mark.size &&
                        rt_bytes_starts_with(rt_bytes_skip(name, size - mark.size), mark) &&
                        number_parse(rt_bytes_skip(name, size), INT32_MAX, index);
    return is_partition ? RT_BYTES(name.data, size - mark.size) : name;
}

// If a message's key no longer maps to its data topic, the message keeps the name that former rules
// gave it.
static struct rt_bytes mqtt_name_by_any_rules(const struct mqtt_rules *rules, struct rt_bytes topic,
                                              uint32_t index, const struct broker_message *message,
                                              struct rt_bytes key) {
    const struct rt_bytes present = mqtt_name_by_rules(&rules->document, topic, key);
    if (key.size && present.data == key.data) return key;
    for (size_t i = 0; i < rules->former_count; i++) {
        if (!mqtt_former_rules_cover(&rules->former[i], topic, index, message)) continue;
        const struct rt_bytes name = mqtt_name_by_rules(&rules->former[i].document, topic, key);
        if (name.size) return name;
    }
    return present;
}

// An invalid value is left out.
static void field_convert(struct mqtt_conversion *conversion, enum field field,
                          struct rt_bytes value, bool is_device, struct mqtt_message *out) {
    struct rt_writer w = rt_writer_into(&conversion->properties);
    uint32_t number = 0;
    switch (field) {
    case QOS:
        if (number_parse(value, 2, &number)) out->qos = (uint8_t)number;
        break;
    case RETAIN:
        out->retain = rt_bytes_equal(value, RT_BYTES_LITERAL("true")) ||
                      rt_bytes_equal(value, digit_as_text(1));
        break;
    case CLIENT:
        if (proto_mqtt_string_is_valid(value)) out->client = value;
        break;
    case ROLE:
        if (proto_mqtt_string_is_valid(value)) out->role = value;
        break;
    case EXPIRY: out->expires = number_parse(value, UINT32_MAX, &out->expiry_s); break;
    case FORMAT:
        if (number_parse(value, 1, &number))
            proto_mqtt_put_number(&w, PROTO_MQTT_PAYLOAD_FORMAT, number);
        break;
    case CONTENT_TYPE:
        if (text_is_allowed(value, is_device))
            proto_mqtt_put_bytes(&w, PROTO_MQTT_CONTENT_TYPE, value);
        break;
    case RESPONSE_TOPIC:
        if (proto_mqtt_name_is_valid(value) && text_is_allowed(value, is_device))
            proto_mqtt_put_bytes(&w, PROTO_MQTT_RESPONSE_TOPIC, value);
        break;
    case CORRELATION:
        if (!rt_base64_decode(value, &conversion->base64) && conversion->base64.size <= UINT16_MAX)
            proto_mqtt_put_bytes(&w, PROTO_MQTT_CORRELATION_DATA,
                                 rt_buf_bytes(&conversion->base64));
        break;
    case WILL_SINCE: (void)long_parse(value, UINT64_MAX / 1000, &out->will_since_ms); break;
    case FIELDS: break;
    }
}

static void base64_property_put(struct rt_writer *w, struct rt_bytes name, struct rt_bytes value) {
    struct rt_buf text = {0};
    rt_buf_append(&text, name);
    rt_buf_append(&text, RT_BYTES_LITERAL(BROKER_BASE64_SUFFIX));
    size_t name_size = text.size;
    rt_base64_encode(value, false, &text);
    if (name_size <= UINT16_MAX && text.size - name_size <= UINT16_MAX)
        proto_mqtt_put_user_property(w, RT_BYTES(text.data, name_size),
                                     rt_bytes_skip(rt_buf_bytes(&text), name_size));
    rt_buf_fini(&text);
}

static void user_property_convert(struct mqtt_conversion *conversion, struct rt_bytes name,
                                  struct rt_bytes value, bool is_device) {
    struct rt_writer w = rt_writer_into(&conversion->properties);
    if (rt_bytes_starts_with(name, USER_PREFIX))
        name = rt_bytes_skip(name, USER_PREFIX.size);
    else if (is_reserved(name))
        return;
    if (!text_is_allowed(name, is_device) || value.size > UINT16_MAX) return;
    if (text_is_allowed(value, is_device))
        proto_mqtt_put_user_property(&w, name, value);
    else
        base64_property_put(&w, name, value);
}

// Of a field that is repeated, the first value counts.
static void properties_convert(struct mqtt_conversion *conversion,
                               const struct broker_message *message, bool is_device,
                               struct mqtt_message *out) {
    // Ignores these fields unless a device sent the message: an application that copies a device's
    // properties into its reply must not trigger No Local.
    unsigned ignored = is_device ? 0 : 1u << CLIENT | 1u << ROLE | 1u << WILL_SINCE;
    for (size_t i = 0; i < message->properties_count; i++) {
        const struct proto_pulsar_property *property = &message->properties[i];
        enum field field = rt_bytes_starts_with(property->key, OWN_PREFIX) ? QOS : FIELDS;
        while (field < FIELDS && !rt_bytes_equal(property->key, field_names[field])) field++;
        if (field == FIELDS)
            user_property_convert(conversion, property->key, property->value, is_device);
        else if (!(ignored & 1u << field))
            field_convert(conversion, field, property->value, is_device, out);
        ignored |= 1u << field;
    }
}

bool mqtt_message_from_broker(struct mqtt_conversion *conversion, const struct mqtt_rules *rules,
                              struct rt_bytes partition, const struct broker_message *message,
                              struct mqtt_message *out) {
    if (message->is_damaged || message->is_too_large) return false;
    conversion_clear(conversion);
    bool is_device = is_from_device(rules, message->producer_name);
    const struct rt_bytes key = broker_message_key_bytes(message, &conversion->name);
    struct rt_bytes name = key_as_mqtt_topic_name(key, is_device);
    uint32_t index = 0;
    const struct rt_bytes topic = partition_name_split(partition, &index);
    if (!is_device) name = mqtt_name_by_any_rules(rules, topic, index, message, name);
    if (!name.size) return false;
    const bool is_default = rt_bytes_equal(topic, mqtt_rules_default_topic(rules));
    *out = (struct mqtt_message){.topic = name,
                                 .origin = is_default ? MQTT_DEFAULT_ORIGIN : topic,
                                 .payload = rt_slice_bytes(message->payload),
                                 .published_ms = message->publish_time_ms,
                                 .qos = 1};
    properties_convert(conversion, message, is_device, out);
    if (message->has_key && !rt_bytes_equal(key, name))
        user_property_convert(conversion, RT_BYTES_LITERAL(BROKER_KEY_PROPERTY), key, is_device);
    out->properties = rt_buf_bytes(&conversion->properties);
    return true;
}
