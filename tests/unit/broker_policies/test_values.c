#include <criterion/criterion.h>

#include "broker/catalog/policies/values.h"

// Compares the JSON text of the checked value. "" means that the value is refused.
static void expect(const struct broker_value_shape *shape, const char *given, const char *taken) {
    struct rt_why why = {{0}};
    struct rt_buf text = {0};
    json_t *value = json_loads(given, JSON_DECODE_ANY, NULL);
    json_t *result = broker_value_shape_parse(shape, value, &why);
    if (result) rt_json_print(result, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_expect_str_eq((const char *)text.data, taken, "%s: %s", given, why.text);
    cr_expect(result || why.text[0], "%s", given);
    json_decref(value);
    json_decref(result);
    rt_buf_fini(&text);
}

Test(broker_policy_values, numbers_may_be_quoted) {
    expect(&broker_value_count, "5", "5");
    expect(&broker_value_count, "\"10240\"", "10240");
    expect(&broker_value_count, "9223372036854775807", "9223372036854775807");
    expect(&broker_value_int, "\"-9223372036854775808\"", "-9223372036854775808");
    expect(&broker_value_int, "\"9223372036854775808\"", "");
    expect(&broker_value_int, "3.0", "3");
    expect(&broker_value_count, "-1", "");
    expect(&broker_value_limit, "-1", "-1");
    expect(&broker_value_int, "\"\"", "");
    expect(&broker_value_int, "\"1x\"", "");
    expect(&broker_value_int, "[]", "");
    expect(&broker_value_int, "1e300", "");
}

Test(broker_policy_values, booleans_words_and_lists_are_checked) {
    expect(&broker_value_bool, "true", "true");
    expect(&broker_value_bool, "\"false\"", "false");
    expect(&broker_value_bool, "1", "");
    expect(&broker_value_schema_strategy, "\"FULL\"", "\"FULL\"");
    expect(&broker_value_schema_strategy, "\"full\"", "");
    expect(&broker_value_texts, "[\"a\",\"b\"]", "[\"a\",\"b\"]");
    expect(&broker_value_texts, "[1]", "");
    expect(&broker_value_text_map, "{\"a\":\"b\"}", "{\"a\":\"b\"}");
    expect(&broker_value_text_map, "{\"a\":1}", "");
}

Test(broker_policy_values, missing_members_of_objects_get_defaults) {
    expect(&broker_value_publish_rate, "{\"publishThrottlingRateInMsg\":1,\"other\":2}",
           "{\"publishThrottlingRateInMsg\":1,\"publishThrottlingRateInByte\":-1}");
    expect(&broker_value_publish_rate, "{\"publishThrottlingRateInMsg\":\"x\"}", "");
    expect(&broker_value_publish_rate, "7", "");
    expect(&broker_value_any, "{\"other\":[2]}", "{\"other\":[2]}");
}
