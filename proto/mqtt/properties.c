#include "proto/mqtt/properties.h"

#include <assert.h>

#include "proto/mqtt/names.h"

enum form { UNKNOWN, FLAG, TWO_BYTES, FOUR_BYTES, VARINT, STRING, BINARY, PAIR };

enum {
    CONNECT = 1 << PROTO_MQTT_CONNECT,
    CONNACK = 1 << PROTO_MQTT_CONNACK,
    PUBLISH = 1 << PROTO_MQTT_PUBLISH,
    SUBSCRIBE = 1 << PROTO_MQTT_SUBSCRIBE,
    UNSUBSCRIBE = 1 << PROTO_MQTT_UNSUBSCRIBE,
    DISCONNECT = 1 << PROTO_MQTT_DISCONNECT,
    AUTH = 1 << PROTO_MQTT_AUTH,
    WILL = 1 << PROTO_MQTT_IN_WILL,
    FORWARDED = 1 << PROTO_MQTT_IN_FORWARDED,
    MESSAGES = PUBLISH | WILL | FORWARDED,
    WITH_CODE = CONNACK | 1 << PROTO_MQTT_PUBACK | 1 << PROTO_MQTT_PUBREC | 1 << PROTO_MQTT_PUBREL |
                1 << PROTO_MQTT_PUBCOMP | 1 << PROTO_MQTT_SUBACK | 1 << PROTO_MQTT_UNSUBACK |
                DISCONNECT | AUTH,
    KEY_COUNT = PROTO_MQTT_SHARED_AVAILABLE + 1,
};
static_assert(KEY_COUNT <= 64, "a set of keys is one word");

static const struct {
    enum form form;
    unsigned places;
    uint8_t code_for_zero;
} keys[KEY_COUNT] = {
    [PROTO_MQTT_PAYLOAD_FORMAT] = {FLAG, MESSAGES, 0},
    [PROTO_MQTT_MESSAGE_EXPIRY] = {FOUR_BYTES, PUBLISH | WILL, 0},
    [PROTO_MQTT_CONTENT_TYPE] = {STRING, MESSAGES, 0},
    [PROTO_MQTT_RESPONSE_TOPIC] = {STRING, MESSAGES, 0},
    [PROTO_MQTT_CORRELATION_DATA] = {BINARY, MESSAGES, 0},
    [PROTO_MQTT_SUBSCRIPTION_IDENTIFIER] = {VARINT, PUBLISH | SUBSCRIBE, PROTO_MQTT_PROTOCOL_ERROR},
    [PROTO_MQTT_SESSION_EXPIRY] = {FOUR_BYTES, CONNECT | CONNACK | DISCONNECT, 0},
    [PROTO_MQTT_ASSIGNED_CLIENT_ID] = {STRING, CONNACK, 0},
    [PROTO_MQTT_SERVER_KEEP_ALIVE] = {TWO_BYTES, CONNACK, 0},
    [PROTO_MQTT_AUTH_METHOD] = {STRING, CONNECT | CONNACK | AUTH, 0},
    [PROTO_MQTT_AUTH_DATA] = {BINARY, CONNECT | CONNACK | AUTH, 0},
    [PROTO_MQTT_REQUEST_PROBLEM_INFORMATION] = {FLAG, CONNECT, 0},
    [PROTO_MQTT_WILL_DELAY] = {FOUR_BYTES, WILL, 0},
    [PROTO_MQTT_REQUEST_RESPONSE_INFORMATION] = {FLAG, CONNECT, 0},
    [PROTO_MQTT_RESPONSE_INFORMATION] = {STRING, CONNACK, 0},
    [PROTO_MQTT_SERVER_REFERENCE] = {STRING, CONNACK | DISCONNECT, 0},
    [PROTO_MQTT_REASON_STRING] = {STRING, WITH_CODE, 0},
    [PROTO_MQTT_RECEIVE_MAXIMUM] = {TWO_BYTES, CONNECT | CONNACK, PROTO_MQTT_PROTOCOL_ERROR},
    [PROTO_MQTT_TOPIC_ALIAS_MAXIMUM] = {TWO_BYTES, CONNECT | CONNACK, 0},
    [PROTO_MQTT_TOPIC_ALIAS] = {TWO_BYTES, PUBLISH, PROTO_MQTT_ALIAS_INVALID},
    [PROTO_MQTT_MAXIMUM_QOS] = {FLAG, CONNACK, 0},
    [PROTO_MQTT_RETAIN_AVAILABLE] = {FLAG, CONNACK, 0},
    [PROTO_MQTT_USER_PROPERTY] = {PAIR, CONNECT | MESSAGES | SUBSCRIBE | UNSUBSCRIBE | WITH_CODE,
                                  0},
    [PROTO_MQTT_MAXIMUM_PACKET_SIZE] = {FOUR_BYTES, CONNECT | CONNACK, PROTO_MQTT_PROTOCOL_ERROR},
    [PROTO_MQTT_WILDCARDS_AVAILABLE] = {FLAG, CONNACK, 0},
    [PROTO_MQTT_IDENTIFIERS_AVAILABLE] = {FLAG, CONNACK, 0},
    [PROTO_MQTT_SHARED_AVAILABLE] = {FLAG, CONNACK, 0},
};

static enum form property_type_of(unsigned key) {
    return key < KEY_COUNT ? keys[key].form : UNKNOWN;
}

// READING

bool proto_mqtt_next_property(struct rt_reader *r, struct proto_mqtt_property *property) {
    if (!rt_reader_left(r)) return false;
    *property = (struct proto_mqtt_property){.key = rt_read_u8(r)};
    switch (property_type_of(property->key)) {
    case UNKNOWN: rt_reader_fail(r); break;
    case FLAG: property->number = rt_read_u8(r); break;
    case TWO_BYTES: property->number = rt_read_be16(r); break;
    case FOUR_BYTES: property->number = rt_read_be32(r); break;
    case VARINT: property->number = proto_mqtt_read_varint(r); break;
    case STRING:
    case BINARY: property->value = proto_mqtt_read_binary(r); break;
    case PAIR:
        property->name = proto_mqtt_read_binary(r);
        property->value = proto_mqtt_read_binary(r);
        break;
    }
    return !rt_reader_failed(r);
}

static bool property_find(struct rt_bytes properties, enum proto_mqtt_key key,
                          struct proto_mqtt_property *property) {
    struct rt_reader r = rt_reader_over(properties);
    while (proto_mqtt_next_property(&r, property))
        if (property->key == key) return true;
    return false;
}

bool proto_mqtt_has_property(struct rt_bytes properties, enum proto_mqtt_key key) {
    struct proto_mqtt_property property;
    return property_find(properties, key, &property);
}

uint32_t proto_mqtt_property_number(struct rt_bytes properties, enum proto_mqtt_key key,
                                    uint32_t if_absent) {
    struct proto_mqtt_property property;
    return property_find(properties, key, &property) ? property.number : if_absent;
}

struct rt_bytes proto_mqtt_property_bytes(struct rt_bytes properties, enum proto_mqtt_key key) {
    struct proto_mqtt_property property;
    return property_find(properties, key, &property) ? property.value : RT_BYTES(NULL, 0);
}

// Returns the next run of adjacent properties that a server forwards; empty if there are no more.
static struct rt_bytes next_forwarded_properties(struct rt_reader *r) {
    struct rt_bytes run = {.data = r->at};
    for (struct proto_mqtt_property property; proto_mqtt_next_property(r, &property);) {
        if (keys[property.key].places & FORWARDED)
            run.size = (size_t)(r->at - run.data);
        else if (run.size)
            break;
        else
            run.data = r->at;
    }
    return run;
}

struct rt_bytes proto_mqtt_forwarded_properties(struct rt_bytes properties,
                                                struct rt_buf *scratch) {
    struct rt_reader r = rt_reader_over(properties);
    struct rt_bytes first = next_forwarded_properties(&r);
    struct rt_bytes run = next_forwarded_properties(&r);
    if (!run.size) return first;
    rt_buf_clear(scratch);
    rt_buf_append(scratch, first);
    for (; run.size; run = next_forwarded_properties(&r)) rt_buf_append(scratch, run);
    return rt_buf_bytes(scratch);
}

// CHECKING

static uint8_t refuse(const char **problem, uint8_t code, const char *text) {
    *problem = text;
    return code;
}

static uint8_t check_value(const struct proto_mqtt_property *property, const char **problem) {
    enum form form = keys[property->key].form;
    if (form != BINARY && !(proto_mqtt_string_is_valid(property->name) &&
                            proto_mqtt_string_is_valid(property->value)))
        return refuse(problem, PROTO_MQTT_MALFORMED_PACKET, "a property is not valid UTF-8");
    if (form == FLAG && property->number > 1)
        return refuse(problem, PROTO_MQTT_PROTOCOL_ERROR, "a property must be 0 or 1");
    if (keys[property->key].code_for_zero && !property->number)
        return refuse(problem, keys[property->key].code_for_zero, "a property must not be 0");
    if (property->key == PROTO_MQTT_RESPONSE_TOPIC && !proto_mqtt_name_is_valid(property->value))
        return refuse(problem, PROTO_MQTT_PROTOCOL_ERROR, "the response topic is no topic name");
    return PROTO_MQTT_SUCCESS;
}

static bool may_repeat(enum proto_mqtt_key key, unsigned place) {
    return key == PROTO_MQTT_USER_PROPERTY ||
           (key == PROTO_MQTT_SUBSCRIPTION_IDENTIFIER && place == PROTO_MQTT_PUBLISH);
}

uint8_t proto_mqtt_check_properties(struct rt_bytes properties, unsigned place,
                                    const char **problem) {
    struct rt_reader r = rt_reader_over(properties);
    uint64_t seen = 0;
    for (struct proto_mqtt_property property; proto_mqtt_next_property(&r, &property);) {
        if (!(keys[property.key].places & 1u << place))
            return refuse(problem, PROTO_MQTT_MALFORMED_PACKET, "a property is in the wrong place");
        if (seen >> property.key & 1 && !may_repeat(property.key, place))
            return refuse(problem, PROTO_MQTT_PROTOCOL_ERROR, "a property is given twice");
        seen |= UINT64_C(1) << property.key;
        uint8_t code = check_value(&property, problem);
        if (code) return code;
    }
    if (rt_reader_failed(&r))
        return refuse(problem, PROTO_MQTT_MALFORMED_PACKET, "a property is unknown or incomplete");
    if (seen >> PROTO_MQTT_AUTH_DATA & 1 && !(seen >> PROTO_MQTT_AUTH_METHOD & 1))
        return refuse(problem, PROTO_MQTT_PROTOCOL_ERROR, "authentication data needs a method");
    return PROTO_MQTT_SUCCESS;
}

// WRITING

void proto_mqtt_put_number(struct rt_writer *w, enum proto_mqtt_key key, uint32_t number) {
    enum form form = property_type_of(key);
    rt_write_u8(w, (uint8_t)key);
    if (form == FLAG) {
        assert(number <= 1);
        rt_write_u8(w, (uint8_t)number);
    } else if (form == TWO_BYTES) {
        assert(number <= UINT16_MAX);
        rt_write_be16(w, (uint16_t)number);
    } else if (form == FOUR_BYTES) {
        rt_write_be32(w, number);
    } else {
        assert(form == VARINT && number <= PROTO_MQTT_VARINT_MAX);
        rt_write_varint(w, number);
    }
}

void proto_mqtt_put_bytes(struct rt_writer *w, enum proto_mqtt_key key, struct rt_bytes value) {
    assert(property_type_of(key) == STRING || property_type_of(key) == BINARY);
    rt_write_u8(w, (uint8_t)key);
    proto_mqtt_write_binary(w, value);
}

void proto_mqtt_put_user_property(struct rt_writer *w, struct rt_bytes name,
                                  struct rt_bytes value) {
    rt_write_u8(w, PROTO_MQTT_USER_PROPERTY);
    proto_mqtt_write_binary(w, name);
    proto_mqtt_write_binary(w, value);
}
