// Lines: encoded rules, role, client id, name, filter, and then MQTT's properties. A message comes
// back from its data topic unchanged, and a producer's properties always give valid ones.
#include <assert.h>

#include "broker/listeners/mqtt/rules/conversion.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "proto/mqtt/names.h"
#include "proto/mqtt/properties.h"
#include "tests/fuzz/fuzz.h"

enum { PROPERTIES_MAX = 16 };

static struct rt_bytes line_take(struct rt_bytes *rest) {
    const uint8_t *end = rest->size ? memchr(rest->data, '\n', rest->size) : NULL;
    const struct rt_bytes line =
        RT_BYTES(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = rt_bytes_skip(*rest, line.size + 1);
    return line;
}

static bool are_valid(struct rt_bytes properties) {
    const char *problem;
    return !proto_mqtt_check_properties(properties, PROTO_MQTT_IN_FORWARDED, &problem);
}

static bool is_printable(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') return false;
    }
    return true;
}

static void conversions_check(const struct mqtt_rules *rules, const struct mqtt_route *route,
                              struct rt_bytes name, struct rt_bytes rest) {
    struct mqtt_conversion there = {0}, back = {0};
    struct mqtt_message sent = {.topic = name, .qos = 2, .expires = true}, got;
    struct proto_pulsar_property properties[PROPERTIES_MAX] = {0};
    struct broker_message stored;
    if (are_valid(rest)) sent.properties = rest;
    mqtt_message_to_broker(&there, route, &sent, &stored);
    struct rt_buf device = {0};
    rt_buf_print(&device, MQTT_PRODUCER_PREFIX);
    rt_buf_append(&device, mqtt_rules_space(rules));
    rt_buf_print(&device, "/0");
    stored.producer_name = rt_buf_bytes(&device);
    bool is_delivered = mqtt_message_from_broker(&back, rules, route->topic, &stored, &got);
    assert(is_delivered);
    assert(rt_bytes_equal(got.topic, name) && rt_bytes_equal(got.properties, sent.properties));
    assert(got.qos == 2 && got.expires && !got.expiry_s && !got.retain);
    rt_buf_fini(&device);

    stored.producer_name = RT_BYTES_LITERAL("producer");
    is_delivered = mqtt_message_from_broker(&back, rules, route->topic, &stored, &got);
    if (is_printable(name)) {
        assert(is_delivered == (route->listed && route->listed->is_read));
        assert(!is_delivered || rt_bytes_equal(got.topic, name));
    }
    for (size_t i = 0; i < PROPERTIES_MAX; i++) {
        properties[i].key = line_take(&rest);
        properties[i].value = line_take(&rest);
    }
    stored.properties = properties;
    stored.properties_count = PROPERTIES_MAX;
    if (mqtt_message_from_broker(&back, rules, route->topic, &stored, &got))
        assert(are_valid(got.properties) && got.qos <= 2);
    mqtt_conversion_fini(&there);
    mqtt_conversion_fini(&back);
}

static void decisions_check(const struct mqtt_rules *rules, struct rt_bytes rest) {
    struct mqtt_actor actor = {.role = line_take(&rest)};
    struct mqtt_route route = {0};
    actor.client = line_take(&rest);
    const struct rt_bytes name = line_take(&rest), filter = line_take(&rest);
    if (!mqtt_check_connect(rules, &actor) ||
        (proto_mqtt_filter_is_valid(filter) && !mqtt_check_subscribe(rules, &actor, filter)))
        assert(mqtt_rules_space_exists(rules));
    if (!proto_mqtt_name_is_valid(name)) return;
    if (name.data[0] != '$' &&
        !mqtt_check_delivery(rules, &actor,
                             &(struct mqtt_message){.topic = name, .published_ms = UINT64_MAX}))
        assert(!mqtt_check_subscribe(rules, &actor, name));
    rt_err err = mqtt_rules_route(rules, name, &route);
    if (!mqtt_check_publish(rules, &actor, name)) assert(err != RT_EACCESS);
    if (!err) conversions_check(rules, &route, name, rest);
    mqtt_route_fini(&route);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes rest = RT_BYTES(data, size);
    struct mqtt_rules *rules = NULL, *copy = NULL;
    struct rt_buf encoded = {0};
    struct rt_why why = {{0}};
    if (mqtt_rules_decode(line_take(&rest), &rules, &why)) return 0;
    mqtt_rules_encode(rules, &encoded);
    mqtt_rules_drop(rules);
    rt_err err = mqtt_rules_decode(rt_buf_bytes(&encoded), &copy, &why);
    assert(!err);
    rt_buf_fini(&encoded);
    decisions_check(copy, rest);
    mqtt_rules_drop(copy);
    return 0;
}
