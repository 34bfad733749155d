// The values are those that classes of Pulsar 4.2.4 write.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "broker/catalog/topic_policies/event.h"

static const char golden_ttl[] =
    "020402000202147374616e64616c6f6e650002021470657273697374656e74020e64656661756c7402000200"
    "00000000000000000000020000000000000000027800000000000000000000000002000200020c7075626c69"
    "6302047431";
static const char golden_retention[] =
    "020402000202147374616e64616c6f6e650002021470657273697374656e74020e64656661756c7402000200"
    "000000000000000000000200000000020a0000000278000000000002281400000000000002000200020c7075"
    "626c696302047431";
static const char golden_global[] =
    "020402000002021470657273697374656e74020e64656661756c74020002022664657374696e6174696f6e5f"
    "73746f726167650002d00f0102020000000000000000000000020100000000000000000000028092f401d00f"
    "00000000000000000002000200020c7075626c696302047431";

static struct broker_avro_schema schema;

static void schema_open(void) {
    struct rt_why why = {{0}};
    cr_assert_eq(broker_avro_parse(rt_bytes_of(topic_event_schema), &schema, &why), RT_OK, "%s",
                 why.text);
}

static void schema_close(void) {
    broker_avro_fini(&schema);
}

TestSuite(broker_topic_policies, .init = schema_open, .fini = schema_close);

// Returns the event as hexadecimal digits.
static char *encoded(const char *json, bool is_global, struct rt_buf *more) {
    struct broker_name topic;
    struct rt_buf value = {0}, hex = {0};
    json_t *policies = NULL;
    rt_err err = broker_name_parse(RT_BYTES_LITERAL("persistent://public/default/t1"), &topic);
    cr_assert_eq(err, RT_OK);
    cr_assert_eq(rt_json_parse(rt_bytes_of(json), &policies, NULL), RT_OK);
    err = topic_event_encode(&schema, &topic, "standalone", is_global, policies, &value, more);
    cr_assert_eq(err, RT_OK);
    for (size_t i = 0; i < value.size; i++) rt_buf_print(&hex, "%02x", value.data[i]);
    rt_buf_append(&hex, RT_BYTES("", 1));
    rt_buf_fini(&value);
    json_decref(policies);
    return (char *)hex.data;
}

static void encodes(const char *json, bool is_global, const char *expected) {
    struct rt_buf more = {0};
    char *hex = encoded(json, is_global, &more);
    cr_assert_str_eq(hex, expected);
    cr_assert_eq(more.size, 0);
    rt_free(hex);
}

Test(broker_topic_policies, values_are_the_bytes_of_pulsar) {
    encodes("{\"messageTTLInSeconds\":60}", false, golden_ttl);
    encodes(
        "{\"messageTTLInSeconds\":60,\"maxProducerPerTopic\":5,\"retentionPolicies\":"
        "{\"retentionTimeInMinutes\":10,\"retentionSizeInMB\":20}}",
        false, golden_retention);
    encodes(
        "{\"publishRate\":{\"publishThrottlingRateInMsg\":1000,"
        "\"publishThrottlingRateInByte\":2000000},\"backLogQuotaMap\":{\"destination_storage\":"
        "{\"limitSize\":1000,\"limitTime\":-1,\"policy\":\"producer_exception\"}}}",
        true, golden_global);
}

static void bytes_of(const char *hex, struct rt_buf *bytes) {
    for (; *hex; hex += 2) {
        const char digits[] = {hex[0], hex[1], 0};
        uint8_t byte = (uint8_t)strtoul(digits, NULL, 16);
        rt_buf_append(bytes, RT_BYTES(&byte, 1));
    }
}

static rt_err decoded(const char *key, struct rt_bytes value, struct topic_event *event) {
    return topic_event_decode(&schema, rt_bytes_of(key), value, RT_BYTES(NULL, 0), event);
}

Test(broker_topic_policies, events_of_pulsar_are_read) {
    struct topic_event event;
    struct rt_buf value = {0};
    bytes_of(golden_retention, &value);
    cr_assert_eq(decoded("persistent://public/default/t1", rt_buf_bytes(&value), &event), RT_OK);
    cr_assert_eq(event.action, TOPIC_EVENT_SET);
    cr_assert_not(event.is_global);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&event.topic),
                             RT_BYTES_LITERAL("persistent://public/default/t1")));
    const json_t *retention = json_object_get(event.policies, "retentionPolicies");
    cr_assert_eq(json_integer_value(json_object_get(retention, "retentionSizeInMB")), 20);
    cr_assert_eq(json_integer_value(json_object_get(event.policies, "maxProducerPerTopic")), 5);
    cr_assert_null(json_object_get(event.policies, "publishRate"));
    topic_event_fini(&event);
    rt_buf_fini(&value);
}

Test(broker_topic_policies, a_truncated_event_is_damaged) {
    struct rt_buf value = {0};
    bytes_of(golden_global, &value);
    for (size_t size = 1; size < value.size; size++) {
        struct topic_event event;
        cr_assert_eq(decoded("", RT_BYTES(value.data, size), &event), RT_ECORRUPT, "%zu", size);
        topic_event_fini(&event);
    }
    rt_buf_fini(&value);
}

Test(broker_topic_policies, a_key_without_value_removes_the_policies_of_its_scope) {
    static const struct {
        const char *key;
        bool is_global;
    } cases[] = {{"persistent://public/default/t1", false},
                 {"persistent://public/default/t1-partition-3", false},
                 {"__G__persistent://public/default/t1", true}};
    struct topic_event event;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_assert_eq(decoded(cases[i].key, RT_BYTES(NULL, 0), &event), RT_OK);
        cr_assert_eq(event.action, TOPIC_EVENT_REMOVE);
        cr_assert_eq(event.is_global, cases[i].is_global);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&event.topic),
                                 RT_BYTES_LITERAL("persistent://public/default/t1")));
        topic_event_fini(&event);
    }
    cr_assert_eq(decoded("nonsense", RT_BYTES(NULL, 0), &event), RT_ECORRUPT);
    topic_event_fini(&event);
}

Test(broker_topic_policies, policies_unknown_to_pulsar_are_kept_beside_the_event) {
    struct topic_event event;
    struct rt_buf more = {0}, value = {0};
    char *hex = encoded("{\"maxProducerPerTopic\":5,\"resourceGroupName\":\"g\"}", false, &more);
    bytes_of(hex, &value);
    cr_assert(
        rt_bytes_equal(rt_buf_bytes(&more), RT_BYTES_LITERAL("{\"resourceGroupName\":\"g\"}")));
    cr_assert_eq(topic_event_decode(&schema, RT_BYTES("", 0), rt_buf_bytes(&value),
                                    rt_buf_bytes(&more), &event),
                 RT_OK);
    cr_assert_str_eq(json_string_value(json_object_get(event.policies, "resourceGroupName")), "g");
    cr_assert_eq(json_integer_value(json_object_get(event.policies, "maxProducerPerTopic")), 5);
    topic_event_fini(&event);
    rt_buf_fini(&more);
    rt_buf_fini(&value);
    rt_free(hex);
}

static void merges(const char *local, const char *global, const char *expected) {
    json_t *a = NULL, *b = NULL, *c = NULL;
    cr_assert(!rt_json_parse(rt_bytes_of(local), &a, NULL) &&
              !rt_json_parse(rt_bytes_of(global), &b, NULL) &&
              !rt_json_parse(rt_bytes_of(expected), &c, NULL));
    json_t *merged = topic_policies_merge(a, b);
    char *text = json_dumps(merged, JSON_COMPACT);
    cr_assert(json_equal(merged, c), "%s", text);
    free(text);
    json_decref(merged);
    json_decref(a);
    json_decref(b);
    json_decref(c);
}

Test(broker_topic_policies, policies_of_the_cluster_take_precedence_one_by_one) {
    merges("{\"messageTTLInSeconds\":0}", "{\"messageTTLInSeconds\":9,\"maxMessageSize\":7}",
           "{\"messageTTLInSeconds\":0,\"maxMessageSize\":7}");
    merges("{\"messageTTLInSeconds\":-1,\"subscriptionTypesEnabled\":[]}",
           "{\"messageTTLInSeconds\":9,\"subscriptionTypesEnabled\":[\"Shared\"]}",
           "{\"messageTTLInSeconds\":9,\"subscriptionTypesEnabled\":[\"Shared\"]}");
    merges(
        "{\"publishRate\":{\"publishThrottlingRateInMsg\":-1,\"publishThrottlingRateInByte\":0}}",
        "{\"publishRate\":{\"publishThrottlingRateInMsg\":5,\"publishThrottlingRateInByte\":0}}",
        "{\"publishRate\":{\"publishThrottlingRateInMsg\":5,\"publishThrottlingRateInByte\":0}}");
    merges("{\"subscriptionPolicies\":{\"a\":1}}", "{\"subscriptionPolicies\":{\"a\":2,\"b\":2}}",
           "{\"subscriptionPolicies\":{\"a\":1,\"b\":2}}");
}
